package raftstore

import (
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/raftstore/region"
)

// Bootstrap creates this store's replica of the cluster's first region: it writes the log,
// then the engine, and then creates the peer. Every store that r names must call it. With
// campaign the peer starts an election at once. A second call is harmless.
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
