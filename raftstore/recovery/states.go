package recovery

import (
	"fmt"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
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

// Bootstrap stores a new, empty region. The region exists once the log has it: if a crash
// loses the engine's part, Recover writes that again.
func (d *Disk) Bootstrap(r *metapb.Region) error {
	local, _ := apply.InitialState(r, keys.InitialIndex, keys.InitialTerm)
	mark, err := apply.EncodeRegionState(local)
	if err != nil {
		return errors.Wrapf(err, "region %d: encode its state", r.Id)
	}
	group := &logstore.Group{}
	group.SetState(r.Id, descriptorMark, mark)
	group.SetHardState(r.Id, &eraftpb.HardState{Term: keys.InitialTerm, Commit: keys.InitialIndex})
	group.Begin(r.Id, keys.InitialIndex, keys.InitialTerm)
	if err := d.WriteLog(group); err != nil {
		return err
	}
	return d.writeInitialState(r)
}

// writeInitialState writes the engine's records of a region that has applied no entry.
func (d *Disk) writeInitialState(r *metapb.Region) error {
	local, applied := apply.InitialState(r, keys.InitialIndex, keys.InitialTerm)
	batch := &engine.Batch{}
	if err := apply.StageStates(batch, local, applied); err != nil {
		return err
	}
	if d.OnBatch != nil {
		d.OnBatch(batch)
	}
	_, err := d.Engine.Write(batch)
	return errors.Wrapf(err, "region %d: write its initial state", r.Id)
}

// checkpoint writes the apply states for which progress rows stand, and then deletes the rows.
func (d *Disk) checkpoint(in inventory) error {
	if len(in.progress) == 0 {
		return nil
	}
	for _, r := range in.logged {
		if !r.outdated {
			continue
		}
		value, err := apply.EncodeApplyState(r.applied)
		if err == nil {
			batch := &engine.Batch{}
			batch.Put(engine.Local, keys.ApplyStateKey(r.region.Id), value)
			_, err = d.Engine.Write(batch)
		}
		if err != nil {
			return errors.Wrapf(err, "region %d: write its apply state", r.region.Id)
		}
	}
	from, to := keys.Progress()
	_, err := d.Engine.DeleteRange(engine.Local, from, to)
	return errors.Wrap(err, "delete progress rows")
}

// BeginLog adds the start of a split-off region's log to g. It leaves a log that has begun
// alone, because that may hold acknowledged entries. It keeps the term and vote of a peer
// that was here before the split. It reports whether the log store knew the region.
func BeginLog(logs *logstore.Store, r *metapb.Region, g *logstore.Group) (existed bool) {
	id := r.Id
	hard := eraftpb.HardState{Term: keys.InitialTerm, Commit: keys.InitialIndex}
	if log, ok := logs.Region(id); ok {
		if log.TruncatedIndex() >= keys.InitialIndex {
			return true
		}
		existed = true
		if left := log.HardState(); left.Term > hard.Term {
			hard.Term, hard.Vote = left.Term, left.Vote
		}
	}
	g.Begin(id, keys.InitialIndex, keys.InitialTerm)
	g.SetHardState(id, &hard)
	g.SetState(id, peer.OriginMark, peer.EncodeOrigin(region.EpochOf(r)))
	return existed
}

// Origin returns the epoch at which a replica's history begins, or zero if its log does not record it.
func Origin(log *logstore.Region) region.Epoch {
	if mark := log.State(peer.OriginMark); mark != nil {
		return peer.DecodeOrigin(mark)
	}
	if mark := log.State(descriptorMark); mark != nil {
		if local, err := apply.DecodeRegionState(mark); err == nil {
			return region.EpochOf(local.Region)
		}
	}
	return region.Epoch{}
}

// InitialRegion returns the descriptor that Bootstrap recorded in a log, or nil. It
// describes a region that has no durable state in the engine yet.
func InitialRegion(log *logstore.Region) *metapb.Region {
	local, err := apply.DecodeRegionState(log.State(descriptorMark))
	if err != nil {
		return nil
	}
	return local.Region
}

// RegionState returns a region's state in the engine, or nil if it has none.
func RegionState(e engine.Engine, id uint64) (*raft_serverpb.RegionLocalState, error) {
	view := e.Snapshot()
	defer view.Close()
	value, found, err := view.Get(engine.Local, keys.RegionStateKey(id))
	if err != nil || !found {
		return nil, errors.Wrapf(err, "region %d: read its state", id)
	}
	local, err := apply.DecodeRegionState(value)
	if err != nil {
		return nil, &Corrupt{id, err.Error()}
	}
	return local, nil
}

// readStates returns a region's two records in the engine. Both are nil if there are none,
// or if there is a tombstone.
func readStates(view engine.Snapshot, id uint64) (*raft_serverpb.RegionLocalState, *apply.State, error) {
	regionState, hasRegion, err := view.Get(engine.Local, keys.RegionStateKey(id))
	if err != nil {
		return nil, nil, errors.Wrapf(err, "region %d: read its state", id)
	}
	applyState, hasApply, err := view.Get(engine.Local, keys.ApplyStateKey(id))
	if err != nil {
		return nil, nil, errors.Wrapf(err, "region %d: read its apply state", id)
	}
	var local *raft_serverpb.RegionLocalState
	if hasRegion {
		if local, err = apply.DecodeRegionState(regionState); err != nil {
			return nil, nil, &Corrupt{id, err.Error()}
		}
	}
	switch {
	case local.GetState() == raft_serverpb.PeerState_Tombstone:
		return nil, nil, nil // of an earlier peer
	case hasRegion != hasApply:
		return nil, nil, &Corrupt{id, "the engine has only one of its region state and its apply state"}
	case !hasRegion:
		return nil, nil, nil
	}
	applied, err := apply.DecodeApplyState(applyState)
	if err != nil {
		return nil, nil, &Corrupt{id, err.Error()}
	}
	return local, applied, nil
}

// initialStates rebuilds a bootstrapped region's records from its log, for an engine that
// never got them or lost them in a crash.
func initialStates(log *logstore.Region, id uint64) (*raft_serverpb.RegionLocalState, *apply.State, error) {
	mark := log.State(descriptorMark)
	if mark == nil {
		return nil, nil, &Corrupt{id, "neither the engine nor its log has its descriptor"}
	}
	if log.TruncatedIndex() != keys.InitialIndex {
		return nil, nil, &Corrupt{id, fmt.Sprintf("it has no state in the engine, and its log begins after %d", log.TruncatedIndex())}
	}
	initial, err := apply.DecodeRegionState(mark)
	if err != nil {
		return nil, nil, &Corrupt{id, err.Error()}
	}
	local, applied := apply.InitialState(initial.Region, keys.InitialIndex, keys.InitialTerm)
	return local, applied, nil
}
