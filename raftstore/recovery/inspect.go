package recovery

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

// Corrupt is the error for a contradiction between log and engine that no crash of a
// correct store can cause. Recovery has changed nothing.
type Corrupt struct {
	Region uint64
	What   string
}

func (e *Corrupt) Error() string { return fmt.Sprintf("region %d: corrupt: %s", e.Region, e.What) }

// inventory is the content of a disk.
type inventory struct {
	logged     []recovered // regions whose logs have begun
	unlogged   []recovered // regions that were split off, and whose logs have not begun
	tombstones map[uint64]tombstone
	progress   apply.Progress
}

// Examine returns every error for which Recover would reject the disk. It writes nothing, and
// needs only StoreID, Engine and Log.
func (d *Disk) Examine() []error {
	_, errs := d.takeInventory()
	return errs
}

// takeInventory reads all regions. The inventory is complete only if there is no error.
func (d *Disk) takeInventory() (in inventory, errs []error) {
	view := d.Engine.Snapshot()
	defer view.Close()
	var err error
	if in.tombstones, err = readTombstones(view); err != nil {
		return in, []error{err}
	}
	if in.progress, err = apply.ReadProgress(view); err != nil {
		return in, []error{err}
	}
	for _, id := range d.Log.Regions() {
		var r recovered
		retired, err := d.isRetired(id, in.tombstones)
		if err == nil && !retired {
			r, err = d.inspect(view, id, in.progress)
		}
		if err != nil {
			errs = append(errs, err)
		} else if r.shape() != nil {
			in.logged = append(in.logged, r)
		}
	}
	if err := d.checkNotEmptied(in.logged, in.tombstones); err != nil {
		errs = append(errs, err)
	}
	if in.unlogged, err = d.inspectUnlogged(view, in.logged, in.tombstones); err != nil {
		errs = append(errs, err)
	}
	return in, errs
}

// recovered is a region's state in log and engine.
type recovered struct {
	region   *metapb.Region
	applied  *apply.State
	rewrite  bool // the engine lacks its initial state
	outdated bool // a progress row has advanced applied

	merging *raft_serverpb.MergeState // not nil for the source of a merge
	left    *metapb.Peer              // this store's peer, if it is no longer a member

	intent *apply.Snapshot // a snapshot whose install may be incomplete
}

// shape returns the region's descriptor, or that of its pending snapshot if the engine has
// none. It returns nil if neither exists.
func (r *recovered) shape() *metapb.Region {
	if r.region == nil && r.intent != nil {
		return r.intent.Region
	}
	return r.region
}

// appliedIndex returns the applied index in the engine, or 0 if the engine has no state.
func (r *recovered) appliedIndex() uint64 {
	if r.applied == nil {
		return 0
	}
	return r.applied.AppliedIndex
}

func (d *Disk) inspect(view engine.Snapshot, id uint64, progress apply.Progress) (recovered, error) {
	log, ok := d.Log.Region(id)
	if !ok {
		return recovered{}, &Corrupt{id, "it has no log"}
	}
	local, applied, err := readStates(view, id)
	if err != nil {
		return recovered{}, err
	}
	outdated := applied != nil && progress.Advance(id, applied)
	if mark := log.State(peer.IntentMark); mark != nil {
		r, err := d.inspectInstall(log, id, mark, local, applied)
		r.outdated = outdated
		return r, err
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
	if err := d.checkStates(log, id, local, applied); err != nil {
		return recovered{}, err
	}
	return recovered{region: local.Region, applied: applied, rewrite: rewrite, outdated: outdated, merging: local.MergeState, left: apply.RemovedPeer(local, d.StoreID)}, nil
}

func (d *Disk) checkStates(log *logstore.Region, id uint64, local *raft_serverpb.RegionLocalState, applied *apply.State) error {
	if err := region.Validate(local.Region); err != nil {
		return &Corrupt{id, err.Error()}
	}
	switch {
	case local.Region.Id != id:
		return &Corrupt{id, fmt.Sprintf("its state is that of region %d", local.Region.Id)}
	case local.State == raft_serverpb.PeerState_Merging && local.MergeState.GetTarget() == nil:
		return &Corrupt{id, "it is merging, but its state names no target"}
	case local.State != raft_serverpb.PeerState_Normal && local.State != raft_serverpb.PeerState_Merging:
		return &Corrupt{id, fmt.Sprintf("its state %v is not supported", local.State)}
	case region.PeerOn(local.Region, d.StoreID) == nil && apply.RemovedPeer(local, d.StoreID) == nil:
		return &Corrupt{id, fmt.Sprintf("it has no peer on store %d", d.StoreID)}
	case applied.AppliedIndex > log.LastIndex():
		return &Corrupt{id, fmt.Sprintf("applied up to %d, but its log ends at %d", applied.AppliedIndex, log.LastIndex())}
	case applied.AppliedIndex < log.TruncatedIndex():
		return &Corrupt{id, fmt.Sprintf("applied up to %d, but its log begins after %d", applied.AppliedIndex, log.TruncatedIndex())}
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

// isAhead reports whether a log began with a split and was never compacted. If the engine
// lacks the region, it has lost that split. The log then stays unused until the parent
// applies the split again.
func isAhead(log *logstore.Region) bool {
	return log.State(descriptorMark) == nil && log.TruncatedIndex() == keys.InitialIndex
}

// inspectUnlogged returns the regions that were split off but whose logs have not begun.
// Any other region without a log is an error: engine and log do not belong together.
func (d *Disk) inspectUnlogged(view engine.Snapshot, others []recovered, gone map[uint64]tombstone) (unlogged []recovered, err error) {
	from, to := keys.Regions()
	it := view.Iterator(engine.Local, engine.IterOptions{Lower: from, Upper: to, KeyOnly: true})
	defer it.Close()
	for ok := it.First(); ok; ok = it.Next() {
		id, kind, known := keys.ParseRegion(it.Key())
		if _, tombstoned := gone[id]; !known || kind != keys.RegionState || tombstoned {
			continue
		}
		if log, ok := d.Log.Region(id); ok && log.TruncatedIndex() >= keys.InitialIndex {
			continue
		}
		local, applied, err := readStates(view, id)
		if err != nil {
			return nil, err
		}
		if local.State != raft_serverpb.PeerState_Normal || applied.AppliedIndex != keys.InitialIndex || region.PeerOn(local.Region, d.StoreID) == nil {
			return nil, &Corrupt{id, "it has state in the engine, but no log"}
		}
		for _, other := range others {
			if region.Overlap(other.shape(), local.Region) {
				return nil, &Corrupt{id, fmt.Sprintf("it has no log and overlaps region %d", other.shape().Id)}
			}
		}
		unlogged = append(unlogged, recovered{region: local.Region, applied: applied})
	}
	return unlogged, errors.Wrap(it.Err(), "read region states")
}

// checkNotEmptied returns an error if the engine was emptied. A log that waits for a lost
// split (isAhead) implies a region with entries to apply, or the tombstone of one.
func (d *Disk) checkNotEmptied(found []recovered, gone map[uint64]tombstone) error {
	if len(gone) > 0 {
		return nil
	}
	waiting := uint64(0)
	for _, id := range d.Log.Regions() {
		log, _ := d.Log.Region(id)
		at := slices.IndexFunc(found, func(r recovered) bool { return r.shape().Id == id })
		switch {
		case at >= 0 && found[at].appliedIndex() < log.HardState().Commit:
			return nil
		case at < 0 && isAhead(log):
			waiting = id
		}
	}
	if waiting != 0 {
		return &Corrupt{waiting, "its log waits for a split that no region here can apply: the engine was emptied"}
	}
	return nil
}
