package raftstore

import (
	"bytes"
	"context"
	"maps"
	"slices"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/logstore"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/recovery"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// A recovery from a lost majority creates regions for the ranges that no remaining replica can lead.
// Such an heir gets the rows of a replica on this store (peer/dissolve.go), or begins empty.
//
// The engine must have an heir's state durably before its log begins. Unlike a split, no log entry
// would write that state again after a crash. A restart begins the log if only the state exists.

// createHeirs begins to create the regions of a plan.
func (s *Store) createHeirs(plan *pdpb.RecoveryPlan) {
	fields := extpb.RecoveryPlan(plan)
	sources := fields.Sources().All()
	bySource := make(map[uint64][]*metapb.Region)
	for i, r := range plan.GetCreates() {
		var source uint64
		if i < len(sources) {
			source = sources[i]
		}
		bySource[source] = append(bySource[source], r)
	}

	for _, source := range slices.Sorted(maps.Keys(bySource)) {
		if source != 0 {
			s.dissolve(source, bySource[source], fields.Floor())
			continue
		}
		for _, r := range bySource[source] {
			s.logStep(r.GetId(), "create an empty region").Answer(s.createEmpty(r, fields.Floor()))
		}
	}
}

// checkHeir rejects a descriptor that this store cannot create.
func (s *Store) checkHeir(r *metapb.Region) error {
	if err := region.Validate(r); err != nil {
		return err
	}
	if region.PeerOn(r, s.options.StoreID) == nil {
		return errors.Errorf("region %d: it has no peer on store %d", r.Id, s.options.StoreID)
	}
	return nil
}

// hasRegion reports whether the store has a peer or a log of a region.
func (s *Store) hasRegion(id uint64) bool {
	_, logged := s.options.Log.Region(id)
	return logged || s.router.find(id) != nil
}

// dissolve asks a replica to leave its rows to the heirs.
func (s *Store) dissolve(source uint64, heirs []*metapb.Region, floor uint64) {
	reply := s.logStep(source, "give the rows of a replica to new regions")
	for i, r := range heirs {
		err := s.checkHeir(r)
		if err == nil && i > 0 && (len(heirs[i-1].EndKey) == 0 || bytes.Compare(heirs[i-1].EndKey, r.StartKey) > 0) {
			err = errors.Errorf("region %d: it does not follow region %d", r.Id, heirs[i-1].Id)
		}
		if err == nil && s.hasRegion(r.Id) {
			err = errors.Errorf("region %d: it exists already", r.Id)
		}
		if err != nil {
			reply.Answer(err)
			return
		}
	}

	if m := s.router.find(source); m == nil || !m.send(&peer.Dissolve{Heirs: heirs, Floor: floor, Reply: reply}) {
		reply.Answer(&region.NotFound{Region: source})
	}
}

// onDissolved replaces a replica with its heirs, whose states the engine has as of sequence. It holds
// up the apply worker for a flush of the engine, which is acceptable in a recovery.
func (s *Store) onDissolved(was *metapb.Region, heirs *apply.Heirs, sequence uint64) error {
	s.lifecycle.Lock()
	defer s.lifecycle.Unlock()
	if err := s.index.Exchange([]*metapb.Region{was}, heirs.Regions...); err != nil {
		return errors.WithMessage(err, "dissolve a region")
	}

	s.forgetReplica(was.Id, sequence)
	s.logger.Info("replica dissolved", "region", was.Id, "heirs", len(heirs.Regions))
	return s.startHeirs(heirs)
}

// createEmpty creates an empty region for a range that has lost all replicas.
func (s *Store) createEmpty(r *metapb.Region, floor uint64) error {
	if err := s.checkHeir(r); err != nil {
		return err
	}

	s.lifecycle.Lock()
	defer s.lifecycle.Unlock()
	switch {
	case s.state.Load() != serving:
		return s.stopping()
	case s.hasRegion(r.Id):
		return nil // the plan was repeated
	case len(s.index.Overlapping(r)) > 0:
		return errors.Errorf("region %d: it overlaps a region on store %d", r.Id, s.options.StoreID)
	}

	heirs := &apply.Heirs{Regions: []*metapb.Region{r}, Floor: floor}
	err := s.writeHeirs(heirs)
	if err == nil {
		err = s.startHeirs(heirs)
	}
	if err != nil {
		s.fail(err)
	}
	return err
}

func (s *Store) writeHeirs(heirs *apply.Heirs) error {
	batch := &engine.Batch{}
	if err := heirs.Stage(batch); err != nil {
		return err
	}
	if trace := s.options.Events.OnBatch; trace != nil {
		trace(batch)
	}
	_, err := s.options.Engine.Write(batch)
	return errors.Wrap(err, "write the state of a new region")
}

// startHeirs makes the states of the heirs durable, begins their logs, and creates their peers.
// REQUIRES: s.lifecycle is held.
func (s *Store) startHeirs(heirs *apply.Heirs) error {
	if err := s.options.Engine.Flush(context.Background()); err != nil {
		return errors.Wrap(err, "flush the states of new regions")
	}

	logs := &logstore.Group{}
	for _, r := range heirs.Regions {
		recovery.BeginLog(s.options.Log, r, logs)
	}
	if err := s.logWriter.Write(logs); err != nil {
		return err
	}

	for _, r := range heirs.Regions {
		spec := freshPeer(r, true)
		spec.Applied.Floor, spec.Applied.ResetTime = heirs.Floor, heirs.ResetTime
		if err := s.createPeer(spec); err != nil {
			return err
		}
	}
	return nil
}
