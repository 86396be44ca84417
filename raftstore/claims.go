package raftstore

import (
	"maps"
	"slices"
	"sync"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/recovery"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// claimTable records the sources whose appliers the targets of merges wait for. A source has no
// peer until its store has applied the split that creates it. peer/merge.go describes the protocol.
//
// The zero value is empty. It is safe for concurrent use.
type claimTable struct {
	mu       sync.Mutex
	bySource map[uint64]*apply.Claim
	ended    map[uint64]*metapb.Region // by source: the target into which another store has merged it
}

// End records the target into which a source was merged on another store.
func (c *claimTable) End(source uint64, by *metapb.Region) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ended == nil {
		c.ended = map[uint64]*metapb.Region{}
	}
	c.ended[source] = by
}

// EndOf returns the target that End recorded for a source, or nil.
func (c *claimTable) EndOf(source uint64) *metapb.Region {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ended[source]
}

// Put records that a target waits for the source of the claim.
func (c *claimTable) Put(claim *apply.Claim) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.bySource == nil {
		c.bySource = map[uint64]*apply.Claim{}
	}
	c.bySource[claim.Source.Id] = claim
}

// Find returns the claim on a source, or nil.
func (c *claimTable) Find(source uint64) *apply.Claim {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.bySource[source]
}

// Drop removes the claims of a destroyed target and returns their sources. Other stores
// have merged these into the target.
func (c *claimTable) Drop(target uint64) (sources []uint64) {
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
func (c *claimTable) Remove(source uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.bySource, source)
	delete(c.ended, source)
}

// claim records that a target waits for its source, and notifies the source.
func (s *Store) claim(c *apply.Claim) error {
	s.claims.Put(c)
	if missed, err := s.missSource(c); missed || err != nil {
		return err
	}
	s.deliverClaim(c.Source.Id)
	return nil
}

// deliverClaim sends a pending claim to the source's peer, if that exists.
func (s *Store) deliverClaim(source uint64) {
	if c := s.claims.Find(source); c != nil {
		s.router.send(source, &peer.Claim{Claim: c})
	}
}

// forward sends a peer's message to another region's peer on this store. If a merge's
// target was itself merged into a third region, forward answers from the target's
// tombstone.
func (s *Store) forward(t *peer.Tell) {
	if s.router.find(t.Region) != nil {
		s.router.send(t.Region, t.Msg)
		return
	}
	offer, ok := t.Msg.(*peer.MergeOffer)
	if !ok {
		return // the next offer starts again
	}
	local, err := recovery.RegionState(s.options.Engine, t.Region)
	if err != nil {
		s.logger.Warn("cannot read the state of a merge target", "region", t.Region, "err", err)
		return
	}
	origin, ended := apply.TakenOver(local)
	if ended && offer.Never(region.PeerOn(local.Region, s.options.StoreID).GetId(), local.Region, origin, true) {
		s.router.send(offer.Source.Id, peer.MergeAnswer{Commit: offer.State.Commit, Verdict: peer.MergeNever})
	}
}
