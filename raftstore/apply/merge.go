package apply

import (
	"bytes"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/raft_cmdpb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/raftstore/keys"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// This file applies PrepareMerge and RollbackMerge in the source's log, and CommitMerge
// in the target's. The target's entries wait at CommitMerge for the source's applier,
// which must have applied PrepareMerge. The steps of a merge are in
// raftstore/peer/merge.go.

// MergePrepared reports that the region is closed: its rows do not change until the
// merge commits or is rolled back.
type MergePrepared struct {
	Region *metapb.Region
	State  *raft_serverpb.MergeState
}

// MergeRolledBack reports that the region is open again.
type MergeRolledBack struct{ Region *metapb.Region }

// Merged reports that Source was merged into the region and no longer exists. Damaged,
// if not empty, is the reason why the source's rows are wrong on this store.
type Merged struct {
	Region, Source *metapb.Region
	Damaged        string
}

func (*MergePrepared) applyChange()   {}
func (*MergeRolledBack) applyChange() {}
func (*Merged) applyChange()          {}

// Claim is a merge target's request for the applier of Source, which the entry at
// State.Commit closed. Entries follow State.MinIndex; the source's replica on this
// store may lack them.
type Claim struct {
	Target  uint64
	Source  *metapb.Region
	State   *raft_serverpb.MergeState
	Entries []*eraftpb.Entry
}

// Release asks to transfer the applier of a closed region to Target. Origin is the
// epoch with which the replica's history begins; Damaged is as in Merged.
type Release struct {
	Region, Target uint64
	Origin         region.Epoch
	Damaged        string
}

// TakeOver delivers the source's applier to the waiting merge target.
type TakeOver struct {
	Region uint64
	Source *Applier
	Origin region.Epoch

	Damaged string // as in Merged
}

func (*Release) applyTask()  {}
func (*TakeOver) applyTask() {}

// RegionID implements Task.
func (t *Release) RegionID() uint64 { return t.Region }

// RegionID implements Task.
func (t *TakeOver) RegionID() uint64 { return t.Region }

// Merging returns the merge that closed the region, or nil if the region is open.
func (a *Applier) Merging() *raft_serverpb.MergeState { return a.merging }

// MarkMerging marks a new applier as that of a region which a merge has closed, and returns a.
func (a *Applier) MarkMerging(by *raft_serverpb.MergeState) *Applier {
	a.merging = by
	return a
}

// Awaits returns the claim that blocks this region's entries, or nil.
func (a *Applier) Awaits() *Claim { return a.awaits }

// Give delivers the source's applier that Awaits asks for.
func (a *Applier) Give(t *TakeOver) { a.given = t }

// closed returns an error if a merge blocks commands of type t. Log compaction and the
// rollback are never blocked.
func (a *Applier) closed(t raft_cmdpb.AdminCmdType) error {
	switch t {
	case raft_cmdpb.AdminCmdType_CompactLog, raft_cmdpb.AdminCmdType_RollbackMerge:
		return nil
	}
	if a.merging == nil {
		return nil
	}
	return &region.Merging{Region: a.region.Id}
}

// MayMerge returns an error unless source can be merged into target: they must be
// adjacent, with replicas on the same stores in the same roles.
func MayMerge(source, target *metapb.Region) error {
	refuse := func(why string) error { return &region.Refused{Region: source.GetId(), Why: why, Final: true} }
	switch {
	case target.GetId() == 0 || target.GetRegionEpoch() == nil:
		return refuse("a merge names no target")
	case target.Id == source.GetId():
		return refuse("a region cannot merge into itself")
	case !adjoin(source, target):
		return refuse("the merge target is not adjacent")
	case region.Joint(source) || region.Joint(target):
		return &region.Refused{Region: source.Id, Why: "a change of members is not complete"}
	case len(source.Peers) != len(target.Peers):
		return refuse("the target has a different number of replicas")
	}
	for _, p := range source.Peers {
		other := region.PeerOn(target, p.StoreId)
		if other == nil || other.Role != p.Role || other.IsWitness != p.IsWitness {
			return refuse("the target's replicas are on other stores, or in other roles")
		}
	}
	return nil
}

// adjoin reports whether one region ends where the other begins.
func adjoin(a, b *metapb.Region) bool {
	follows := func(a, b *metapb.Region) bool { return len(a.EndKey) > 0 && bytes.Equal(a.EndKey, b.StartKey) }
	return follows(a, b) || follows(b, a)
}

// MergeRegions returns the descriptor of target after the merge. REQUIRES: MayMerge.
func MergeRegions(source, target *metapb.Region) *metapb.Region {
	start, end := target.StartKey, target.EndKey
	if bytes.Equal(source.StartKey, end) && len(end) > 0 {
		end = source.EndKey
	} else {
		start = source.StartKey
	}
	return withShape(target, start, end, metapb.RegionEpoch{
		ConfVer: target.RegionEpoch.GetConfVer(),
		Version: max(source.RegionEpoch.GetVersion(), target.RegionEpoch.GetVersion()) + 1,
	})
}

func withShape(r *metapb.Region, start, end []byte, epoch metapb.RegionEpoch) *metapb.Region {
	return &metapb.Region{
		Id: r.Id, StartKey: start, EndKey: end, RegionEpoch: &epoch, Peers: r.Peers, EncryptionMeta: r.EncryptionMeta,
	}
}

func withEpoch(r *metapb.Region, confVer, version uint64) *metapb.Region {
	e := r.RegionEpoch
	return withShape(r, r.StartKey, r.EndKey, metapb.RegionEpoch{ConfVer: e.GetConfVer() + confVer, Version: e.GetVersion() + version})
}

// prepareMerge closes the region.
func (r *Round) prepareMerge(a *Applier, e *eraftpb.Entry, m *raft_cmdpb.PrepareMergeRequest) (outcome, error) {
	if err := MayMerge(a.region, m.GetTarget()); err != nil {
		r.Counters.Refused++
		return outcome{refused: err}, nil
	}
	state := &raft_serverpb.MergeState{MinIndex: m.MinIndex, Target: m.Target, Commit: e.Index}
	local := &raft_serverpb.RegionLocalState{
		State: raft_serverpb.PeerState_Merging, Region: withEpoch(a.region, 1, 1), MergeState: state,
	}
	if err := r.Write(); err != nil {
		return outcome{}, err
	}
	if err := a.reshape(&r.batch, local); err != nil {
		return outcome{}, err
	}
	a.merging = state
	a.changes = append(a.changes, &MergePrepared{Region: a.region, State: state})
	return outcome{response: &raft_cmdpb.AdminResponse{
		CmdType: raft_cmdpb.AdminCmdType_PrepareMerge, PrepareMerge: &raft_cmdpb.PrepareMergeResponse{},
	}}, nil
}

// rollbackMerge opens the region again.
func (r *Round) rollbackMerge(a *Applier, m *raft_cmdpb.RollbackMergeRequest) (outcome, error) {
	if a.merging == nil || a.merging.Commit != m.GetCommit() {
		r.Counters.Refused++
		return outcome{refused: &region.Refused{Region: a.region.Id, Why: "the merge to roll back is not in progress"}}, nil
	}
	local := &raft_serverpb.RegionLocalState{State: raft_serverpb.PeerState_Normal, Region: withEpoch(a.region, 0, 1)}
	if err := r.Write(); err != nil {
		return outcome{}, err
	}
	if err := a.reshape(&r.batch, local); err != nil {
		return outcome{}, err
	}
	a.merging = nil
	a.changes = append(a.changes, &MergeRolledBack{Region: a.region})
	return outcome{response: &raft_cmdpb.AdminResponse{
		CmdType: raft_cmdpb.AdminCmdType_RollbackMerge, RollbackMerge: &raft_cmdpb.RollbackMergeResponse{},
	}}, nil
}

// CheckClaim returns an error unless target may take over the source that a CommitMerge
// names. The target must have the id and the epoch for which the source was closed.
func CheckClaim(target *metapb.Region, s *raft_serverpb.RegionLocalState) error {
	refuse := func(why string) error { return &region.Refused{Region: target.Id, Why: why} }
	named := s.GetMergeState().GetTarget()
	switch {
	case s.GetState() != raft_serverpb.PeerState_Merging || s.GetRegion().GetRegionEpoch() == nil || named == nil:
		return refuse("the merge names no prepared source")
	case named.Id != target.Id || region.EpochOf(named) != region.EpochOf(target):
		return refuse("the region has changed since the merge was prepared")
	}
	return MayMerge(s.Region, target)
}

// commitMerge merges the source into a. Without the source's applier it sets a.awaits
// and does not apply the entry.
//
// One batch holds the source's tombstone and the target's new descriptor, so that a
// crash shows both or neither. Rows stay where they are.
func (r *Round) commitMerge(a *Applier, m *raft_cmdpb.CommitMergeRequest) (outcome, error) {
	claimed := m.GetSourceState()
	if err := CheckClaim(a.region, claimed); err != nil {
		r.Counters.Refused++
		return outcome{refused: err}, nil
	}
	if a.given == nil {
		a.awaits = &Claim{Target: a.region.Id, Source: claimed.Region, State: claimed.MergeState, Entries: m.Entries}
		return outcome{}, nil
	}
	source, origin, damaged := a.given.Source, a.given.Origin, a.given.Damaged
	a.given, a.awaits = nil, nil
	if err := source.checkReleased(claimed); err != nil {
		return outcome{}, err
	}
	merged := MergeRegions(source.region, a.region)
	end, err := tombstone(source.region, merged, origin)
	if err != nil {
		return outcome{}, err
	}
	if err := r.Write(); err != nil { // from here on, one batch
		return outcome{}, err
	}
	r.raiseFloor(a, source.floor)
	r.raiseResetTime(a, source.reset)
	r.batch.Put(engine.Local, keys.RegionStateKey(source.region.Id), end)
	r.batch.Delete(engine.Local, keys.ApplyStateKey(source.region.Id))
	local := &raft_serverpb.RegionLocalState{State: raft_serverpb.PeerState_Normal, Region: merged}
	if err := a.reshape(&r.batch, local); err != nil {
		return outcome{}, err
	}
	a.changes = append(a.changes, &Merged{Region: merged, Source: source.region, Damaged: damaged})
	return outcome{response: &raft_cmdpb.AdminResponse{
		CmdType: raft_cmdpb.AdminCmdType_CommitMerge, CommitMerge: &raft_cmdpb.CommitMergeResponse{},
	}}, nil
}

// checkReleased checks the source's applier against the state in the CommitMerge entry.
func (a *Applier) checkReleased(claimed *raft_serverpb.RegionLocalState) error {
	switch {
	case a.region.Id != claimed.Region.Id || a.merging.GetCommit() != claimed.MergeState.Commit:
		return errors.Errorf("region %d, closed by entry %d, is taken over as region %d closed by entry %d",
			a.region.Id, a.merging.GetCommit(), claimed.Region.Id, claimed.MergeState.Commit)
	case region.EpochOf(a.region) != region.EpochOf(claimed.Region):
		return errors.Errorf("region %d has a different epoch than the merge entry names", a.region.Id)
	}
	return nil
}

// tombstone encodes the final state of a merge's source. It records the target, and the
// epoch at which the replica's history began.
func tombstone(source, by *metapb.Region, origin region.Epoch) ([]byte, error) {
	end, err := EncodeRegionState(&raft_serverpb.RegionLocalState{
		State: raft_serverpb.PeerState_Tombstone, Region: source,
		MergeState: &raft_serverpb.MergeState{Target: by, MinIndex: origin.ConfVer, Commit: origin.Version},
	})
	return end, errors.Wrapf(err, "region %d: encode its tombstone", source.Id)
}

// TakenOver reports whether s is the tombstone of a merge's source, and returns the
// epoch at which the replica's history began.
func TakenOver(s *raft_serverpb.RegionLocalState) (origin region.Epoch, ok bool) {
	m := s.GetMergeState()
	if s.GetState() != raft_serverpb.PeerState_Tombstone || m.GetTarget() == nil {
		return region.Epoch{}, false
	}
	return region.Epoch{ConfVer: m.MinIndex, Version: m.Commit}, true
}
