package raftstore

import (
	"fmt"
	"slices"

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

// Corrupt says that log and engine contradict each other in a way that no crash
// of a correct store leaves behind. Nothing was changed.
type Corrupt struct {
	Region uint64
	What   string
}

func (e *Corrupt) Error() string { return fmt.Sprintf("region %d: corrupt: %s", e.Region, e.What) }

// recover brings every region back to life. The log says which regions there
// are; the engine says how far each was applied, and may be behind. What is
// committed beyond that comes out of Raft again. Everything is checked before
// anything is written.
func (s *Store) recover() error {
	view := s.options.Engine.Snapshot()
	defer view.Close()
	gone, err := readTombstones(view)
	if err != nil {
		return err
	}
	var found []recovered
	for _, id := range s.options.Log.Regions() {
		if grave, err := s.isGrave(id, gone); err != nil {
			return err
		} else if grave {
			continue
		}
		r, err := s.inspect(view, id)
		if err != nil {
			return err
		}
		if r.shape() != nil {
			found = append(found, r)
		}
	}
	if err := s.checkResting(found, gone); err != nil {
		return err
	}
	newborn, err := s.inspectNewborn(view, found, gone)
	if err != nil {
		return err
	}
	if err := s.finishDestroys(gone); err != nil {
		return err
	}
	if err := s.beginLogs(newborn); err != nil {
		return err
	}
	if s.options.OldCopy != nil {
		if err := s.muteReplicas(s.options.OldCopy); err != nil {
			return err
		}
	}
	for _, r := range append(found, newborn...) {
		if r.rewrite {
			if err := s.writeInitialState(r.region); err != nil {
				return err
			}
		}
		broken, err := s.resumeInstall(&r)
		if err != nil {
			return err
		}
		if err := s.createPeer(r.region, r.applied, created{restarted: true, broken: broken, merging: r.merging, left: r.left}); err != nil {
			return err
		}
		s.logger.Info("region recovered", "region", r.region.Id, "index", r.applied.AppliedIndex)
	}
	return nil
}

// recovered is a region as log and engine have it.
type recovered struct {
	region  *metapb.Region
	applied *raft_serverpb.RaftApplyState
	rewrite bool // the engine knew nothing of it

	merging *raft_serverpb.MergeState // what has closed it
	left    *metapb.Peer              // the peer here, when it is no member any more

	intent *apply.Snapshot // a snapshot was to replace it, and may have done so
}

// shape is what the region is, or will be if it has been nothing here; nil when
// there is none.
func (r *recovered) shape() *metapb.Region {
	if r.region == nil && r.intent != nil {
		return r.intent.Region
	}
	return r.region
}

func (s *Store) inspect(view engine.Snapshot, id uint64) (recovered, error) {
	log, ok := s.options.Log.Region(id)
	if !ok {
		return recovered{}, &Corrupt{id, "it has no log"}
	}
	local, applied, err := readStates(view, id)
	if err != nil {
		return recovered{}, err
	}
	if mark := log.State(peer.IntentMark); mark != nil {
		return s.inspectInstall(log, id, mark, local, applied)
	}
	if hasBegun := log.TruncatedIndex() >= keys.InitialIndex; !hasBegun || local == nil && isAhead(log) {
		return recovered{}, nil
	}
	rewrite := local == nil
	if rewrite {
		if local, applied, err = initialStates(log, id); err != nil {
			return recovered{}, err
		}
	}
	if err := s.checkStates(log, id, local, applied); err != nil {
		return recovered{}, err
	}
	return recovered{region: local.Region, applied: applied, rewrite: rewrite, merging: local.MergeState, left: apply.LeftIn(local, s.options.StoreID)}, nil
}

// readStates is what the engine holds of a region; nil when it holds nothing.
func readStates(view engine.Snapshot, id uint64) (*raft_serverpb.RegionLocalState, *raft_serverpb.RaftApplyState, error) {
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
		return nil, nil, &Corrupt{id, "the engine holds one half of its state"}
	case !hasRegion:
		return nil, nil, nil
	}
	applied, err := apply.DecodeApplyState(applyState)
	if err != nil {
		return nil, nil, &Corrupt{id, err.Error()}
	}
	return local, applied, nil
}

// initialStates are those of a region the engine has never been told of, or has
// forgotten in a crash.
func initialStates(log *logstore.Region, id uint64) (*raft_serverpb.RegionLocalState, *raft_serverpb.RaftApplyState, error) {
	mark := log.State(descriptorMark)
	if mark == nil {
		return nil, nil, &Corrupt{id, "its log does not say what it is"}
	}
	if log.TruncatedIndex() != keys.InitialIndex {
		return nil, nil, &Corrupt{id, fmt.Sprintf("the engine has nothing of it, and its log begins behind %d", log.TruncatedIndex())}
	}
	initial, err := apply.DecodeRegionState(mark)
	if err != nil {
		return nil, nil, &Corrupt{id, err.Error()}
	}
	local, applied := apply.InitialState(initial.Region, keys.InitialIndex, keys.InitialTerm)
	return local, applied, nil
}

func (s *Store) checkStates(log *logstore.Region, id uint64, local *raft_serverpb.RegionLocalState, applied *raft_serverpb.RaftApplyState) error {
	if err := region.Validate(local.Region); err != nil {
		return &Corrupt{id, err.Error()}
	}
	switch {
	case local.Region.Id != id:
		return &Corrupt{id, fmt.Sprintf("its state is that of region %d", local.Region.Id)}
	case local.State == raft_serverpb.PeerState_Merging && local.MergeState.GetTarget() == nil:
		return &Corrupt{id, "it is merging, and does not say into what"}
	case local.State != raft_serverpb.PeerState_Normal && local.State != raft_serverpb.PeerState_Merging:
		return &Corrupt{id, fmt.Sprintf("its state %v is not known here", local.State)}
	case region.PeerOn(local.Region, s.options.StoreID) == nil && apply.LeftIn(local, s.options.StoreID) == nil:
		return &Corrupt{id, fmt.Sprintf("it has no peer on store %d", s.options.StoreID)}
	case applied.AppliedIndex > log.LastIndex():
		return &Corrupt{id, fmt.Sprintf("applied up to %d, but its log ends at %d", applied.AppliedIndex, log.LastIndex())}
	case applied.AppliedIndex < log.TruncatedIndex():
		return &Corrupt{id, fmt.Sprintf("applied up to %d, but its log begins behind %d", applied.AppliedIndex, log.TruncatedIndex())}
	}
	term, err := log.Term(applied.AppliedIndex)
	if err != nil {
		return errors.Wrapf(err, "region %d: read the term of %d", id, applied.AppliedIndex)
	}
	if term != applied.CommitTerm {
		return &Corrupt{id, fmt.Sprintf("applied %d/%d, but its log has term %d there", applied.CommitTerm, applied.AppliedIndex, term)}
	}
	return nil
}

// isAhead says that a log began with a split that the engine has lost: the old
// region's log has the split, and applies it again. Until then the log rests.
func isAhead(log *logstore.Region) bool {
	return log.State(descriptorMark) == nil && log.TruncatedIndex() == keys.InitialIndex
}

// inspectNewborn finds the regions that were split off without their logs having
// begun. Any other region that the log has never heard of is a stranger: engine and
// log do not belong together.
func (s *Store) inspectNewborn(view engine.Snapshot, others []recovered, gone map[uint64]tombstone) (newborn []recovered, err error) {
	from, to := keys.Regions()
	it := view.Iterator(engine.Local, engine.IterOptions{Lower: from, Upper: to, KeyOnly: true})
	defer it.Close()
	for ok := it.First(); ok; ok = it.Next() {
		id, kind, known := keys.ParseRegion(it.Key())
		if _, tombstoned := gone[id]; !known || kind != keys.RegionState || tombstoned {
			continue
		}
		if log, ok := s.options.Log.Region(id); ok && log.TruncatedIndex() >= keys.InitialIndex {
			continue
		}
		local, applied, err := readStates(view, id)
		if err != nil {
			return nil, err
		}
		if local.State != raft_serverpb.PeerState_Normal || applied.AppliedIndex != keys.InitialIndex || region.PeerOn(local.Region, s.options.StoreID) == nil {
			return nil, &Corrupt{id, "the engine has state of it, the log has not"}
		}
		for _, other := range others {
			if region.Overlap(other.shape(), local.Region) {
				return nil, &Corrupt{id, fmt.Sprintf("it has no log, and keys of region %d", other.shape().Id)}
			}
		}
		newborn = append(newborn, recovered{region: local.Region, applied: applied})
	}
	return newborn, errors.Wrap(it.Err(), "read region states")
}

// checkResting refuses an engine that was emptied. Logs rest until a split comes again
// that the engine has lost (isAhead); so there is a region that has something to apply,
// or there was one.
func (s *Store) checkResting(found []recovered, gone map[uint64]tombstone) error {
	if len(gone) > 0 {
		return nil
	}
	rests := uint64(0)
	for _, id := range s.options.Log.Regions() {
		log, _ := s.options.Log.Region(id)
		at := slices.IndexFunc(found, func(r recovered) bool { return r.shape().Id == id })
		switch {
		case at >= 0 && found[at].applied.GetAppliedIndex() < log.HardState().Commit:
			return nil
		case at < 0 && isAhead(log):
			rests = id
		}
	}
	if rests != 0 {
		return &Corrupt{rests, "its log waits for a split, and nothing is here that could be split: the engine was emptied"}
	}
	return nil
}

// beginLogs begins the logs of regions that have none.
func (s *Store) beginLogs(newborn []recovered) error {
	g := &logstore.Group{}
	for _, r := range newborn {
		beginLog(s.options.Log, r.region, g)
	}
	if g.Empty() {
		return nil
	}
	return s.logWriter.Write(g)
}
