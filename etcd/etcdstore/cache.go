package etcdstore

import (
	"bytes"
	"sync"

	"github.com/flotillakv/flotilla/internal/etcdrow"
)

// maxCacheShare keeps a large row from evicting more than this fraction of a cache.
const maxCacheShare = 16

// rowCache keeps single rows that were read from a base, including missing ones. It is shared by a
// loaded state and its successors, which have seen every change since. So it is never outdated, and
// saves only the request to a store: a read still waits for its round.
//
// Bases are identified by the index of their folded position.
type rowCache struct {
	mu     sync.Mutex
	limit  int   // in bytes
	latest int64 // the base up to which the rows are valid
	rows   map[string]cachedRow
	size   int
}

type cachedRow struct {
	value []byte
	since int64 // the first base that is known to have the value
}

func cachedSize(row string, value []byte) int { return rowOverhead + len(row) + len(value) }

func newRowCache(base checkpoint) *rowCache {
	return &rowCache{latest: base.folded.index, rows: make(map[string]cachedRow)}
}

// get returns the value that a row has at a base, which may be an earlier one.
func (c *rowCache) get(base checkpoint, row []byte) (value []byte, found bool) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if r, found := c.rows[string(row)]; found && r.since <= base.folded.index {
		return r.value, true
	}
	return nil, false
}

// add records the value that a row has from a state's base up to an index. It ignores the value if the
// latest base is beyond that index, because the row may have changed since.
//
// A slow read often ends after the next base has arrived. If the cache ignored such reads, the writer
// would repeat them one at a time for every write that has waited long, and never catch up.
func (c *rowCache) add(unchangedUpTo int64, row, value []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.latest <= unchangedUpTo {
		c.put(string(row), bytes.Clone(value)) // it may be a part of a much larger response
	}
}

// advance moves to a base that contains the given entries in addition. Their keys take any free room,
// because the next request for a key often comes to another gateway, or to the next sequencer.
func (c *rowCache) advance(base checkpoint, folded []*entry) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.latest = base.folded.index
	for _, e := range folded {
		for _, change := range e.changes {
			row := string(change.row)
			wanted := c.remove(row) || row[0] == etcdrow.Key && c.size+cachedSize(row, change.value) <= c.limit
			switch {
			case !wanted || change.value == nil:
			case e.own:
				c.put(row, change.value)
			default: // the values of a decoded entry share their memory
				c.put(row, bytes.Clone(change.value))
			}
		}
	}
}

// put makes room by evicting random rows.
func (c *rowCache) put(row string, value []byte) {
	c.remove(row)
	size := cachedSize(row, value)
	if size > c.limit/maxCacheShare {
		return
	}

	if c.size+size > c.limit {
		c.shrinkTo(c.limit - size)
	}

	c.rows[row] = cachedRow{value: value, since: c.latest}
	c.size += size
}

func (c *rowCache) setLimit(limit int) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.limit = limit
	if c.size > limit {
		c.shrinkTo(limit)
	}
}

// SetCacheBytes replaces Options.CacheBytes. A concurrent reload may keep the old limit until the
// next call.
func (s *Store) SetCacheBytes(limit int) {
	s.cacheBytes.Store(int64(limit))
	if st := s.current.Load(); st != nil {
		st.cache.setLimit(limit)
	}
}

func (c *rowCache) shrinkTo(size int) {
	for row := range c.rows {
		c.remove(row)
		if c.size <= size {
			return
		}
	}
}

func (c *rowCache) remove(row string) (found bool) {
	r, found := c.rows[row]
	if found {
		delete(c.rows, row)
		c.size -= cachedSize(row, r.value)
	}
	return found
}
