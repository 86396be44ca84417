package client

import (
	"bytes"
	"context"
	"sync"

	"github.com/google/btree"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/env"
)

// maxLookups limits concurrent calls to the scheduler. A waiting goroutine checks the
// cache again before its call, so after a cold start or a split one response serves many.
const maxLookups = 4

// regions caches regions by key range.
//
// INVARIANT: the entries do not overlap.
type regions struct {
	locator Locator
	cluster uint64
	lookups *env.Slots

	mu   sync.RWMutex
	tree *btree.BTreeG[entry]
}

// entry is a region under its start key; a search key has no region.
type entry struct {
	start  []byte
	region *region
}

func startsBefore(a, b entry) bool { return bytes.Compare(a.start, b.start) < 0 }

func newRegions(l Locator, cluster uint64, e env.Env) *regions {
	return &regions{
		locator: l,
		cluster: cluster,
		lookups: env.NewSlots(e, maxLookups),
		tree:    btree.NewG(16, startsBefore),
	}
}

// locate returns the region that holds key.
func (c *regions) locate(ctx context.Context, key []byte) (*region, error) {
	if r := c.cached(key); r != nil {
		return r, nil
	}
	return c.lookup(ctx,
		func() *region { return c.cached(key) },
		func() (*metapb.Region, *metapb.Peer, error) { return c.locator.Region(ctx, key) })
}

// locateBefore returns the region that holds the keys just before end; an empty end is the
// end of the key space.
func (c *regions) locateBefore(ctx context.Context, end []byte) (*region, error) {
	if len(end) == 0 {
		return c.locateLast(ctx)
	}
	if r := c.cachedBefore(end); r != nil {
		return r, nil
	}
	return c.lookup(ctx,
		func() *region { return c.cachedBefore(end) },
		func() (*metapb.Region, *metapb.Peer, error) {
			for {
				meta, leader, err := c.locator.Region(ctx, end)
				if err != nil || !bytes.Equal(meta.GetStartKey(), end) {
					return meta, leader, err
				}
				meta, leader, err = c.locator.RegionBefore(ctx, end)
				if err != nil || bytes.Equal(meta.GetEndKey(), end) {
					return meta, leader, err
				}
				// The two regions merged between the calls.
			}
		})
}

// locateLast returns the last region, searching forward from a very large key.
func (c *regions) locateLast(ctx context.Context) (*region, error) {
	r, err := c.locate(ctx, farRight)
	for err == nil && len(r.meta.EndKey) > 0 {
		r, err = c.locate(ctx, r.meta.EndKey)
	}
	return r, err
}

var farRight = bytes.Repeat([]byte{0xff}, 32)

// lookup waits for a free slot and asks the scheduler, unless the region is cached by then.
func (c *regions) lookup(ctx context.Context, cached func() *region,
	ask func() (*metapb.Region, *metapb.Peer, error)) (*region, error) {
	if err := c.lookups.Acquire(ctx); err != nil {
		return nil, err
	}
	defer c.lookups.Release()
	if r := cached(); r != nil {
		return r, nil
	}
	meta, leader, err := ask()
	if err != nil {
		return nil, err
	}
	r := newRegion(c.cluster, meta, leader)
	if r == nil {
		return nil, errors.Errorf("region %d: the scheduler knows none of its peers", meta.GetId())
	}
	c.insert(r)
	return r, nil
}

func (c *regions) cached(key []byte) *region {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if r := c.atOrBefore(key); r != nil && r.contains(key) {
		return r
	}
	return nil
}

func (c *regions) cachedBefore(end []byte) *region {
	c.mu.RLock()
	defer c.mu.RUnlock()
	var found *region
	c.tree.DescendLessOrEqual(entry{start: end}, func(e entry) bool {
		if bytes.Equal(e.start, end) {
			return true // this one begins at end, the one before may reach it
		}
		found = e.region
		return false
	})
	if found != nil && found.endsAtOrAfter(end) {
		return found
	}
	return nil
}

// atOrBefore returns the entry with the largest start key not beyond key.
func (c *regions) atOrBefore(key []byte) (found *region) {
	c.tree.DescendLessOrEqual(entry{start: key}, func(e entry) bool {
		found = e.region
		return false
	})
	return found
}

// insert replaces the entries that r overlaps. It does nothing if one of them is newer.
func (c *regions) insert(r *region) {
	c.mu.Lock()
	defer c.mu.Unlock()
	overlapped := c.overlapping(r)
	for _, o := range overlapped {
		if r.olderThan(o) {
			return
		}
	}
	for _, o := range overlapped {
		c.tree.Delete(entry{start: o.meta.StartKey})
	}
	c.tree.ReplaceOrInsert(entry{r.meta.StartKey, r})
}

func (c *regions) overlapping(r *region) (found []*region) {
	if o := c.atOrBefore(r.meta.StartKey); o != nil && o.beforeEnd(r.meta.StartKey) {
		found = append(found, o)
	}
	c.tree.AscendGreaterOrEqual(entry{start: r.meta.StartKey}, func(e entry) bool {
		if !r.beforeEnd(e.start) {
			return false
		}
		if len(found) == 0 || found[0] != e.region {
			found = append(found, e.region)
		}
		return true
	})
	return found
}

// forget drops r, unless it was already replaced.
func (c *regions) forget(r *region) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.holds(r) {
		c.tree.Delete(entry{start: r.meta.StartKey})
	}
}

// forgetStore drops the regions whose requests go to the store.
func (c *regions) forgetStore(store uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var dropped []entry
	c.tree.Ascend(func(e entry) bool {
		if e.region.peer.StoreId == store {
			dropped = append(dropped, e)
		}
		return true
	})
	for _, e := range dropped {
		c.tree.Delete(e)
	}
}

// redirect sends future requests for r to peer, unless r was already replaced.
func (c *regions) redirect(r *region, peer *metapb.Peer) {
	fresh := newRegion(c.cluster, r.meta, peer)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.holds(r) {
		c.tree.ReplaceOrInsert(entry{r.meta.StartKey, fresh})
	}
}

func (c *regions) holds(r *region) bool {
	e, ok := c.tree.Get(entry{start: r.meta.StartKey})
	return ok && e.region == r
}
