package logstore

import (
	"slices"
	"sync/atomic"

	"github.com/pingcap/kvproto/pkg/eraftpb"
)

// cache bounds the entries that regions keep in memory, and evicts the oldest first. It
// belongs to the writer.
type cache struct {
	limit int64
	bytes atomic.Int64
	queue []cacheItem // in the order of writing
}

// cacheItem records that a region cached its entries up to last in one write. Once they
// were dropped for another reason the item is stale.
type cacheItem struct {
	region *Region
	last   uint64
}

// entryOverhead is the approximate memory of an entry besides its bytes.
const entryOverhead = 128

func cachedBytes(e *eraftpb.Entry) int64 {
	return int64(len(e.Data)) + int64(len(e.Context)) + entryOverhead
}

// wrote accounts for a published record and enforces the limit.
func (c *cache) wrote(r *Region, rec *record, bytes int64) {
	c.bytes.Add(bytes)
	if rec.entries == nil || c.limit < 0 {
		return
	}
	c.queue = append(c.queue, cacheItem{region: r, last: rec.first + uint64(len(rec.places)) - 1})
	for c.bytes.Load() > c.limit && len(c.queue) > 0 {
		c.bytes.Add(-c.queue[0].region.dropCached(c.queue[0].last))
		c.queue = c.queue[1:]
	}
	if len(c.queue) == cap(c.queue) {
		c.sweep()
	}
}

// sweep drops stale items just before the queue would grow, and lets it grow only if
// most of it is left.
func (c *cache) sweep() {
	kept := c.queue[:0]
	for _, item := range c.queue {
		if item.region.caches(item.last) {
			kept = append(kept, item)
		}
	}
	clear(c.queue[len(kept):])
	c.queue = kept
	if len(kept) > cap(kept)/2 {
		c.queue = slices.Grow(kept, len(kept)+1)
	}
}

// cache keeps the entries of a record that was just appended. Earlier cached entries
// stay only if the new ones follow them.
func (r *Region) cache(rec *record) (bytes int64) {
	if r.store.cache.limit < 0 || rec.entries == nil {
		return 0
	}
	if len(r.cached.items) == 0 || r.cached.end() != rec.first {
		bytes -= r.cutCache(r.cached.base, r.cached.end())
		r.cached.reset(rec.first)
	}
	for _, e := range rec.entries {
		bytes += cachedBytes(e)
	}
	r.cached.items = append(r.cached.items, rec.entries...)
	return bytes
}

// cutCache drops the cached entries of [lo, hi), which is a prefix or a suffix of
// them, and returns their bytes.
func (r *Region) cutCache(lo, hi uint64) (bytes int64) {
	lo, hi = max(lo, r.cached.base), min(hi, r.cached.end())
	if lo >= hi {
		return 0
	}
	for _, e := range r.cached.slice(lo, hi) {
		bytes += cachedBytes(e)
	}
	if hi == r.cached.end() {
		r.cached.cutBack(lo)
	} else {
		r.cached.cutFront(hi)
	}
	return bytes
}

// dropCached drops the cached entries up to last.
func (r *Region) dropCached(last uint64) (bytes int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if last < r.cached.base {
		return 0
	}
	return r.cutCache(r.cached.base, min(last, r.cached.end()-1)+1)
}

// Forget drops all cached entries. It is for an idle region whose replicas are up to date.
func (r *Region) Forget() {
	r.mu.Lock()
	defer r.mu.Unlock()
	end := r.cached.end()
	r.store.cache.bytes.Add(-r.cutCache(r.cached.base, end))
	r.cached.reset(end)
}

func (r *Region) caches(index uint64) bool {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return index >= r.cached.base && index < r.cached.end()
}
