package raftstore

import (
	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/recovery"
	"github.com/flotillakv/flotilla/raftstore/region"
)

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
