package raftstore

import (
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/raftstore/region"
)

// Bootstrap makes the first region, on every store it names. With campaign its
// peer stands for election at once. Calling it again is harmless.
//
//  1. The log gets the descriptor, the initial hard state and an empty log, in one
//     durable group: from here on the region exists.
//  2. The engine gets the region's initial state. Open repeats this when a crash
//     came in between.
//  3. The peer is created.
func (s *Store) Bootstrap(r *metapb.Region, campaign bool) error {
	if err := region.Validate(r); err != nil {
		return err
	}
	if region.PeerOn(r, s.options.StoreID) == nil {
		return errors.Errorf("region %d: it has no peer on store %d", r.Id, s.options.StoreID)
	}
	s.lifecycle.Lock()
	defer s.lifecycle.Unlock()
	if s.state.Load() != serving {
		return s.stopping()
	}
	if held := s.index.ByID(r.Id); held != nil {
		if region.PeerOn(held, s.options.StoreID).GetId() != region.PeerOn(r, s.options.StoreID).Id {
			return errors.Errorf("region %d: store %d already has another peer of it", r.Id, s.options.StoreID)
		}
		return nil
	}
	if others := s.index.All(); len(others) > 0 {
		return errors.Errorf("region %d: store %d already has region %d", r.Id, s.options.StoreID, others[0].Id)
	}
	return s.bootstrap(r, campaign)
}

// bootstrap stores an empty region and creates its peer. REQUIRES: s.lifecycle is held.
func (s *Store) bootstrap(r *metapb.Region, campaign bool) error {
	if err := s.storage().Bootstrap(r); err != nil {
		s.fail(err)
		return err
	}
	return s.createPeer(freshPeer(r, campaign))
}
