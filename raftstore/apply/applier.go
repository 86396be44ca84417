package apply

import (
	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/raft_cmdpb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/raftstore/keys"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// Applier holds the apply state of one region. It belongs to one apply worker.
type Applier struct {
	region *metapb.Region // immutable; replaced as a whole
	index  uint64         // last applied entry, and its term
	term   uint64
	floor  uint64
	reset  uint64                            // the reset time
	log    *raft_serverpb.RaftTruncatedState // up to where no replica needs the log; replaced as a whole
	key    []byte                            // of the apply state

	left    *metapb.Peer              // this store's peer, if it was removed; nil otherwise
	merging *raft_serverpb.MergeState // the merge that closed the region, nil while it is open
	awaits  *Claim                    // blocks the entries; may be nil
	given   *TakeOver                 // satisfies awaits

	// siblings are the regions that the last split created, and the version after that split.
	siblings struct {
		regions []*metapb.Region
		since   uint64
	}

	recorded     uint64 // the index in the engine's apply state; see progress.go
	stateChanged bool   // since then, in more than its index
	listed       bool   // among its round's outdated appliers

	// State of the current round:
	touched bool
	written Written
	changes []Change
}

// NewApplier returns an applier that resumes from the recorded state.
func NewApplier(r *metapb.Region, s *State) *Applier {
	return &Applier{
		region: r, index: s.AppliedIndex, recorded: s.AppliedIndex, term: s.CommitTerm, floor: s.Floor, reset: s.ResetTime,
		log: s.TruncatedState, key: keys.ApplyStateKey(r.Id),
	}
}

// MarkRemoved marks a new applier as that of a peer which was removed from its region, and returns a.
func (a *Applier) MarkRemoved(as *metapb.Peer) *Applier {
	a.left = as
	return a
}

// Region returns the descriptor as of the applied index.
func (a *Applier) Region() *metapb.Region { return a.region }

// Index returns the last applied index.
func (a *Applier) Index() uint64 { return a.index }

// Floor returns the floor as of the applied index.
func (a *Applier) Floor() uint64 { return a.floor }

// ResetTime returns the reset time; see State.
func (a *Applier) ResetTime() uint64 { return a.reset }

// check panics on an entry that is not the next one: applying it would lose or repeat a write.
func (a *Applier) check(e *eraftpb.Entry) {
	if e.Index != a.index+1 || e.Term < a.term {
		panic(errors.Errorf("region %d: entry %d/%d does not follow applied %d/%d", a.region.Id, e.Term, e.Index, a.term, a.index))
	}
}

// recordState adds the apply state to a batch.
func (a *Applier) recordState(batch *engine.Batch) error {
	value, err := EncodeApplyState(&State{
		RaftApplyState: raft_serverpb.RaftApplyState{AppliedIndex: a.index, CommitTerm: a.term, TruncatedState: a.log},
		Floor:          a.floor,
		ResetTime:      a.reset,
	})
	if err != nil {
		return errors.Wrapf(err, "region %d: encode apply state", a.region.Id)
	}
	batch.Put(engine.Local, a.key, value)
	a.recorded, a.stateChanged = a.index, false
	return nil
}

// replaceRegion sets a new descriptor. The batch must also carry the apply state.
func (a *Applier) replaceRegion(batch *engine.Batch, now *metapb.Region) error {
	return a.reshape(batch, &raft_serverpb.RegionLocalState{State: raft_serverpb.PeerState_Normal, Region: now})
}

// reshape is like replaceRegion, but takes the whole region state.
func (a *Applier) reshape(batch *engine.Batch, local *raft_serverpb.RegionLocalState) error {
	if a.left != nil {
		local.RemovedRecords = []*metapb.Peer{a.left}
	}
	value, err := EncodeRegionState(local)
	if err != nil {
		return errors.Wrapf(err, "region %d: encode its state", a.region.Id)
	}
	batch.Put(engine.Local, keys.RegionStateKey(a.region.Id), value)
	a.region = local.Region
	return nil
}

// noteRemoval records this store's peer if the next descriptor no longer lists it. The
// peer keeps its identity until it is destroyed, also across restarts.
func (a *Applier) noteRemoval(next *metapb.Region, store uint64) {
	if self := region.PeerOn(a.region, store); self != nil && region.PeerOn(next, store) == nil {
		a.left = self
	}
}

// RemovedPeer returns the store's peer if the state records it as removed, and nil otherwise.
func RemovedPeer(local *raft_serverpb.RegionLocalState, store uint64) *metapb.Peer {
	for _, p := range local.GetRemovedRecords() {
		if p.StoreId == store {
			return p
		}
	}
	return nil
}

// epochError returns nil if a write proposed for this version of the region may be applied.
func (a *Applier) epochError(version uint64) error {
	now := region.EpochOf(a.region)
	if version == now.Version {
		return a.closed(raft_cmdpb.AdminCmdType_InvalidAdmin)
	}
	return a.notMatch(region.Epoch{ConfVer: now.ConfVer, Version: version})
}

func (a *Applier) notMatch(asked region.Epoch) error {
	e := &region.EpochNotMatch{Region: a.region.Id, Asked: asked, Current: []*metapb.Region{a.region}}
	if asked.Version < a.siblings.since {
		e.Current = append(e.Current, a.siblings.regions...)
	}
	return e
}

func (a *Applier) compactLog(r *raft_cmdpb.CompactLogRequest) {
	if r.GetCompactIndex() <= a.log.GetIndex() || r.GetCompactIndex() > a.index {
		return // a stale command of an earlier leader
	}
	a.log = &raft_serverpb.RaftTruncatedState{Index: r.CompactIndex, Term: r.CompactTerm}
	a.changes = append(a.changes, &Compacted{Index: r.CompactIndex})
}
