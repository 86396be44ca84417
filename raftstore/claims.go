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

// claims are what targets of merges wait for: their sources' appliers. A source's
// peer may not exist yet, when the split that makes it is not applied here.
type claims struct {
	mu       sync.Mutex
	bySource map[uint64]*apply.Claim
	ended    map[uint64]*metapb.Region // sources that are known to be taken over, and by whom
}

// end notes by whom a source was taken over elsewhere.
func (c *claims) end(source uint64, by *metapb.Region) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ended == nil {
		c.ended = map[uint64]*metapb.Region{}
	}
	c.ended[source] = by
}

// endOf is by whom a source was taken over elsewhere, nil if that is not known.
func (c *claims) endOf(source uint64) *metapb.Region {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ended[source]
}

func (c *claims) put(claim *apply.Claim) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.bySource == nil {
		c.bySource = map[uint64]*apply.Claim{}
	}
	c.bySource[claim.Source.Id] = claim
}

func (c *claims) find(source uint64) *apply.Claim {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.bySource[source]
}

// drop ends the waiting of a target that is not here any more, and says for whom it
// has waited. They have become part of it elsewhere.
func (c *claims) drop(target uint64) (sources []uint64) {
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

// remove forgets a source that is not here any more.
func (c *claims) remove(source uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.bySource, source)
	delete(c.ended, source)
}

// claim passes on what a target's entries wait for.
func (s *Store) claim(c *apply.Claim) error {
	s.claims.put(c)
	if missed, err := s.missSource(c); missed || err != nil {
		return err
	}
	s.deliverClaim(c.Source.Id)
	return nil
}

// deliverClaim tells a source's peer, if there is one, that it is waited for.
func (s *Store) deliverClaim(source uint64) {
	if c := s.claims.find(source); c != nil {
		s.sendToPeer(source, &peer.Claim{Claim: c})
	}
}

// tell passes a message on to another region's peer on this store. For a target
// that has become part of a third region itself, its last state answers.
func (s *Store) tell(t *peer.Tell) {
	if s.router.find(t.Region) != nil {
		s.sendToPeer(t.Region, t.Msg)
		return
	}
	offer, ok := t.Msg.(*peer.MergeOffer)
	if !ok {
		return // the next offer begins anew
	}
	local, err := recovery.RegionState(s.options.Engine, t.Region)
	if err != nil {
		s.logger.Warn("the target of a merge cannot be asked", "region", t.Region, "err", err)
		return
	}
	origin, ended := apply.TakenOver(local)
	if ended && offer.Never(region.PeerOn(local.Region, s.options.StoreID).GetId(), local.Region, origin, true) {
		s.sendToPeer(offer.Source.Id, peer.MergeAnswer{Commit: offer.State.Commit, Verdict: peer.MergeNever})
	}
}
