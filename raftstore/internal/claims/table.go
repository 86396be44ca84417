package claims

import (
	"maps"
	"slices"
	"sync"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/raftstore/apply"
)

// Table holds the claims of one store. The zero value is empty. It is safe for concurrent use.
type Table struct {
	mu       sync.Mutex
	bySource map[uint64]*apply.Claim
	ended    map[uint64]*metapb.Region // by source: the target into which another store has merged it
}

// End records the target into which a source was merged on another store.
func (c *Table) End(source uint64, by *metapb.Region) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ended == nil {
		c.ended = map[uint64]*metapb.Region{}
	}
	c.ended[source] = by
}

// EndOf returns the target that End recorded for a source, or nil.
func (c *Table) EndOf(source uint64) *metapb.Region {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ended[source]
}

// Put records that a target waits for the source of the claim.
func (c *Table) Put(claim *apply.Claim) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.bySource == nil {
		c.bySource = map[uint64]*apply.Claim{}
	}
	c.bySource[claim.Source.Id] = claim
}

// Find returns the claim on a source, or nil.
func (c *Table) Find(source uint64) *apply.Claim {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.bySource[source]
}

// Drop removes the claims of a destroyed target and returns their sources. Other stores
// have merged these into the target.
func (c *Table) Drop(target uint64) (sources []uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(c.bySource)) {
		if c.bySource[id].Target == target {
			sources = append(sources, id)
			delete(c.bySource, id)
		}
	}
	return sources
}

// Remove forgets a source that has left this store.
func (c *Table) Remove(source uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.bySource, source)
	delete(c.ended, source)
}
