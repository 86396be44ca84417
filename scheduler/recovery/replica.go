package recovery

import (
	"cmp"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
)

// replica is a report with its store.
type replica struct {
	store  uint64
	report *pdpb.PeerReport
}

func (r *replica) meta() *metapb.Region { return r.report.GetRegionState().GetRegion() }

func (r *replica) version() uint64 { return r.meta().GetRegionEpoch().GetVersion() }

func (r *replica) isMerging() bool {
	return r.report.GetRegionState().GetState() == raft_serverpb.PeerState_Merging
}

func (r *replica) isDissolving() bool { return extpb.PeerReport(r.report).Dissolving() }

func (r *replica) isOld() bool { return extpb.PeerReport(r.report).OldCopy() }

// isSilent reports whether the replica is quarantined, so that it does not vote.
func (r *replica) isSilent() bool { return r.isOld() || extpb.PeerReport(r.report).Silent() }

// isDamaged reports whether the replica still votes although its rows cannot be trusted.
func (r *replica) isDamaged() bool {
	return r.report.GetRegionState().GetState() == raft_serverpb.PeerState_Unavailable && !r.isSilent()
}

func (r *replica) isForced() bool { return r.report.IsForceLeader }

// rank orders replicas with equal logs: a forced leader goes on leading, and one that is
// unavailable leads only if it must.
func (r *replica) rank() int {
	switch {
	case r.isForced():
		return 0
	case r.report.GetRegionState().GetState() != raft_serverpb.PeerState_Unavailable:
		return 1
	}
	return 2
}

func (r *replica) self() *metapb.Peer {
	for _, p := range r.meta().GetPeers() {
		if p.StoreId == r.store {
			return p
		}
	}
	return nil
}

// byLog orders replicas by their logs, best first. The replica with the later last entry
// has every entry that the other saw committed.
func byLog(a, b *replica) int {
	x, y := a.report.RaftState, b.report.RaftState
	return cmp.Or(cmp.Compare(y.GetHardState().GetTerm(), x.GetHardState().GetTerm()), cmp.Compare(y.GetLastIndex(), x.GetLastIndex()))
}

// better orders replicas as future leaders, best first.
func better(a, b *replica) int {
	x, y := a.report.RaftState.GetHardState(), b.report.RaftState.GetHardState()
	return cmp.Or(byLog(a, b), cmp.Compare(a.rank(), b.rank()), cmp.Compare(y.GetCommit(), x.GetCommit()), cmp.Compare(a.store, b.store))
}
