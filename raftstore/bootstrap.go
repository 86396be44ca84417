package raftstore

import (
	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/keys"
	"github.com/flotillakv/flotilla/raftstore/logstore"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// descriptorMark is the region's mark in the log store that holds the descriptor
// it began with: an apply.EncodeRegionState value.
const descriptorMark byte = 1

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

func (s *Store) bootstrap(r *metapb.Region, campaign bool) error {
	local, applied := apply.InitialState(r, keys.InitialIndex, keys.InitialTerm)
	mark, err := apply.EncodeRegionState(local)
	if err != nil {
		return errors.Wrapf(err, "region %d: encode its state", r.Id)
	}
	group := &logstore.Group{}
	group.SetState(r.Id, descriptorMark, mark)
	group.SetHardState(r.Id, &eraftpb.HardState{Term: keys.InitialTerm, Commit: keys.InitialIndex})
	group.Begin(r.Id, keys.InitialIndex, keys.InitialTerm)
	if err := s.logWriter.Write(group); err != nil {
		s.fail(err)
		return err
	}
	if err := s.writeInitialState(r); err != nil {
		s.fail(err)
		return err
	}
	var first []peer.Msg
	if campaign {
		first = []peer.Msg{peer.Campaign{}}
	}
	return s.createPeer(r, applied, created{}, first...)
}

// writeInitialState gives the engine a region to which nothing was applied yet.
func (s *Store) writeInitialState(r *metapb.Region) error {
	local, applied := apply.InitialState(r, keys.InitialIndex, keys.InitialTerm)
	regionState, err := apply.EncodeRegionState(local)
	if err != nil {
		return errors.Wrapf(err, "region %d: encode its state", r.Id)
	}
	applyState, err := apply.EncodeApplyState(applied)
	if err != nil {
		return errors.Wrapf(err, "region %d: encode its apply state", r.Id)
	}
	batch := &engine.Batch{}
	batch.Put(engine.Local, keys.RegionStateKey(r.Id), regionState)
	batch.Put(engine.Local, keys.ApplyStateKey(r.Id), applyState)
	if s.options.Events.OnBatch != nil {
		s.options.Events.OnBatch(batch)
	}
	_, err = s.options.Engine.Write(batch)
	return errors.Wrapf(err, "region %d: write its initial state", r.Id)
}
