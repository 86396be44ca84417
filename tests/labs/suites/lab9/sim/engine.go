package sim

import (
	"errors"
	"fmt"
	"slices"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab9/machine"
)

// engineOf is a store's engine. A crash may keep any batch as the last, so the engine must be right
// after each of them.
type engineOf struct{ *Store }

func (s engineOf) Sync() {
	s.touchDisk()
	s.Flush()
	s.Syncs++
	s.unsynced = ""
}

func (s engineOf) Write(b machine.Batch) {
	s.touchDisk()
	s.logf("writes a batch: %s", describeBatch(b))
	before := s.View()
	s.views = append(s.views, before.With(b))
	for _, r := range b.Replicas {
		old := before.Replica(r.RegionID)
		s.checkLife(old, r)
		if r.Region != nil {
			s.checkProgress(old, r)
			s.checkDescriptor(old, r)
		}
		if r.PeerID != old.PeerID || r.Tombstone != old.Tombstone || !sameRegion(r.Region, old.Region) || s.installs(r) {
			s.unsynced = describeReplica(r)
		}
		if n := s.nodes[r.PeerID]; r.Tombstone && n != nil {
			s.c.t.Timeline().State(s.name, fmt.Sprint("region ", r.RegionID), "", 0)
			if n.delivered > r.Applied.Index {
				s.leftover = n.id
			}
		}
	}
	s.checkRows(before, b)
}

// installs reports whether a record is that of the snapshot in its log.
func (s engineOf) installs(r machine.Replica) bool {
	log := s.logs[r.PeerID]
	return log.Snapshot != nil && log.Base.Index == r.Applied.Index
}

const destroyedAppliesNothing = "a destroyed peer must apply nothing more"

// checkLife checks that peers come and go in order.
func (s engineOf) checkLife(old, r machine.Replica) {
	rule := ""
	switch returns := r.PeerID < old.PeerID || old.Tombstone && r.PeerID == old.PeerID; {
	case s.c.history[r.RegionID] == nil || r.PeerID%10 != s.ID:
		rule = "a record names a region, and this store's peer of it"
	case r.Tombstone && r == old:
		return
	case returns && r.Applied == machine.Origin && r.Region != nil:
		rule = "a split must not bring back a peer that has been removed"
	case s.worker == machine.Applier && (returns || r.PeerID == old.PeerID && r.Region == nil && !r.Tombstone):
		rule = destroyedAppliesNothing
	case returns && (!r.Tombstone || r.PeerID < old.PeerID):
		rule = "a late message must not bring back a peer that has been removed"
	case r.PeerID > old.PeerID && old.PeerID != 0 && !old.Tombstone:
		rule = "a peer is destroyed before a later one takes its place"
	case r.Tombstone && !s.c.history.removed(r.RegionID, r.PeerID):
		rule = "a peer is destroyed only on proof that it has been removed"
	case r.Tombstone && r.Region != nil:
		rule = "a tombstone has no descriptor"
	case !r.Tombstone && r.Region == nil && old.Region != nil:
		rule = "an initialized replica keeps its descriptor"
	default:
		return
	}
	s.Failf(rule, "the %s replaces %s by %s", s.worker, describeReplica(old), describeReplica(r))
}

func (s engineOf) checkProgress(old, r machine.Replica) {
	rule := ""
	switch want := s.c.history.at(r.RegionID, r.Applied.Index); {
	case s.worker != machine.Applier && s.worker != starting:
		rule = "entries and snapshots are applied by the applier, so that the raft worker never waits for them"
	case want == nil || want.Term != r.Applied.Term:
		rule = "Applied has the index and the term of a committed entry or a snapshot, or is Origin in a new region"
	case r.Applied.Index < old.Applied.Index:
		rule = "the applied index never goes back"
	case r.Applied != machine.Origin && r.Applied.Index > s.logs[r.PeerID].LastIndex():
		rule = "the engine is never ahead of the peer's log"
	default:
		return
	}
	s.Failf(rule, "the %s replaces %s by %s", s.worker, describeReplica(old), describeReplica(r))
}

const secondEpochCheck = "the epoch is checked again when a command is applied, because an earlier entry may have changed it"

func (s engineOf) checkDescriptor(old, r machine.Replica) {
	if old.Region != nil && !sameRegion(old.Region, s.c.history.at(old.RegionID, old.Applied.Index).region) {
		s.Failf("a descriptor is shared, and must not be changed in place", "the record before this batch has become %s", describeRegion(old.Region))
	}
	want := s.c.history.at(r.RegionID, r.Applied.Index)
	switch {
	case region.PeerByID(want.region, r.PeerID) == nil && old.Region == nil:
		s.Failf(destroyedAppliesNothing, "the new peer %d gets %v, from before it was added", r.PeerID, want)
	case region.PeerByID(want.region, r.PeerID) == nil:
		s.Failf("a replica that applies its own removal is erased in the same batch", "peer %d outlasts %v", r.PeerID, want)
	case sameRegion(r.Region, want.region):
	case is[*region.EpochNotMatch](want.rejected) && !s.installs(r):
		s.Failf(secondEpochCheck, "%v has taken effect in %s", want, describeRegion(want.region))
	default:
		s.Failf("a record has the descriptor as of its applied index", "after %v it has %s, and should have %s",
			want, describeRegion(r.Region), describeRegion(want.region))
	}
	if split := want.command.Split; split != nil && want.rejected == nil && !s.installs(r) && s.Replica(split.Region).PeerID == 0 {
		s.Failf("a split writes both records in one batch", "%v is applied, and region %d has no record", want, split.Region)
	}
	for _, other := range s.View().Replicas() {
		if other.RegionID != r.RegionID && other.Region != nil && region.Overlap(other.Region, r.Region) {
			s.Failf("no two replicas of a store overlap, so a split writes both records in one batch", "%s overlaps %s",
				describeRegion(r.Region), describeRegion(other.Region))
		}
	}
}

// checkRows compares all rows of the engine with the history.
func (s engineOf) checkRows(before machine.View, b machine.Batch) {
	replicas := slices.DeleteFunc(s.View().Replicas(), func(r machine.Replica) bool { return r.Region == nil })
	for _, r := range replicas {
		want := s.c.history.at(r.RegionID, r.Applied.Index)
		difference := want.differs(s.View().Rows(r.Region))
		rule := "rows and the applied index change in one batch, or a crash could part them"
		switch {
		case difference == "":
			continue
		case len(b.Replicas) == 0:
		case r.Applied == before.Replica(r.RegionID).Applied:
			if !slices.ContainsFunc(b.Replicas, func(w machine.Replica) bool { return w.RegionID == r.RegionID }) {
				rule = s.ruleOfForeignRows(b.Replicas[0])
			}
		case s.installs(r):
			rule = "a snapshot replaces all rows of its replica"
		case want.rejected != nil:
			rule = secondEpochCheck
		}
		s.Failf(rule, "region %d is applied up to %v, where %s", r.RegionID, want, difference)
	}
	for row := range s.View().Rows(&metapb.Region{}) {
		if !slices.ContainsFunc(replicas, func(r machine.Replica) bool { return region.Contains(r.Region, row.Key) }) {
			s.Failf("rows go in the batch in which their replica gives up their range", "no replica owns %s=%s", row.Key, row.Value)
		}
	}
}

// ruleOfForeignRows returns the rule that a replica has broken by changing another region's rows.
func (s engineOf) ruleOfForeignRows(writer machine.Replica) string {
	if writer.Region != nil && !s.installs(writer) && s.c.history.at(writer.RegionID, writer.Applied.Index).rejected != nil {
		return secondEpochCheck
	}
	return "regions share the engine, and each changes only the rows of its own range"
}

func is[E error](err error) bool {
	_, ok := errors.AsType[E](err)
	return ok
}
