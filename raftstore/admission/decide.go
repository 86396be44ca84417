package admission

import (
	"fmt"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"

	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/raftframe"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// Decide returns the verdict on m at a store. The view is nil if m's region has no peer there.
func Decide(store uint64, view *peer.View, m *raft_serverpb.RaftMessage) Verdict {
	if m != nil && m.Message == nil && (m.ExtraMsg != nil || m.IsTombstone) {
		return decideExtra(view, m)
	}
	if err := checkEnvelope(store, m); err != nil {
		return Verdict{Reason: "invalid", Err: err}
	}
	switch {
	case m.Message.MsgType == eraftpb.MessageType_MsgSnapshot:
		return Verdict{Reason: "invalid", Err: &BadMessage{m.RegionId, "a snapshot without its file"}}
	case m.RegionId == 0:
		return Verdict{Action: Ping}
	case view == nil:
		return Verdict{Action: NoPeer}
	case m.ToPeer.Id != view.Self.Id:
		return forOtherPeer(view, m)
	case !view.Initialised():
		return Verdict{Action: DeliverToNewcomer}
	case fromMember(view, m) || newerMembership(view, m):
		return Verdict{Action: Deliver}
	}
	what := fmt.Sprintf("peer %d on store %d is not a member", m.FromPeer.Id, m.FromPeer.StoreId)
	return Verdict{Notice: strangerNotice(view, m), Reason: "stranger", Err: &BadMessage{m.RegionId, what}}
}

// Delivers reports whether Decide would do nothing but deliver the general form of m. It is the
// short way for the usual message; if it returns false, ask Decide.
func Delivers(view *peer.View, m *raftframe.Message) bool {
	return m.To == view.Self.Id && m.ToStore == view.Self.StoreId && m.FromStore != 0 &&
		region.PeerByID(view.Region, m.From).GetStoreId() == m.FromStore
}

// forOtherPeer drops a message for an earlier or a later peer of the region on this store.
func forOtherPeer(view *peer.View, m *raft_serverpb.RaftMessage) Verdict {
	v := Verdict{Reason: "mismatch_peer", Err: &region.PeerMismatch{Region: m.RegionId, Asked: m.ToPeer.Id, Actual: view.Self.Id}}
	if m.ToPeer.Id > view.Self.Id && newerMembership(view, m) {
		// The later peer was added only after a quorum knew that this one was removed.
		v.Notice = peer.Tombstone{Epoch: epochOf(m), From: m.FromPeer}
	}
	return v
}

// decideExtra decides on a message that is not Raft's. It ignores unknown types.
func decideExtra(view *peer.View, m *raft_serverpb.RaftMessage) Verdict {
	kind := m.ExtraMsg.GetType()
	switch {
	case view == nil && kind == raft_serverpb.ExtraMessageType_MsgCheckStalePeer:
		return Verdict{Action: AskTombstone, Err: &region.NotFound{Region: m.RegionId}}
	case view == nil:
		return Verdict{Err: &region.NotFound{Region: m.RegionId}}
	case m.GetToPeer().GetId() != view.Self.Id || m.GetFromPeer().GetStoreId() == 0:
		return Verdict{Reason: "stranger", Err: &BadMessage{m.RegionId, "it names no sender, or is for another peer"}}
	case m.IsTombstone && m.MergeTarget == nil:
		return Verdict{Notice: peer.Tombstone{Epoch: epochOf(m), From: m.FromPeer, Agreed: peer.AgreedIn(m)}}
	case !m.IsTombstone && kind == raft_serverpb.ExtraMessageType_MsgCheckStalePeer:
		return Verdict{Notice: strangerNotice(view, m)}
	case !fromMember(view, m):
		return Verdict{Reason: "stranger", Err: &BadMessage{m.RegionId, "its sender is not a member"}}
	case m.IsTombstone:
		if err := region.Validate(m.MergeTarget); err != nil {
			return Verdict{Err: &BadMessage{m.RegionId, err.Error()}}
		}
		return Verdict{Action: Merged}
	case kind == raft_serverpb.ExtraMessageType_MsgWantRollbackMerge:
		return Verdict{Notice: peer.WantRollback{Commit: m.ExtraMsg.Index}}
	case kind == peer.HashReportType:
		return Verdict{Action: HashReport}
	}
	return Verdict{}
}

// strangerNotice returns the notice with which a leader informs a removed sender of its removal.
// It returns nil unless the peer leads and its membership is at least as new as the sender's.
func strangerNotice(view *peer.View, m *raft_serverpb.RaftMessage) peer.Msg {
	if view.Role != raft.Leader || newerMembership(view, m) {
		return nil
	}
	return peer.Stranger{Peer: m.FromPeer, About: m.ExtraMsg.GetIndex()}
}

func fromMember(view *peer.View, m *raft_serverpb.RaftMessage) bool {
	return region.PeerByID(view.Region, m.FromPeer.Id).GetStoreId() == m.FromPeer.StoreId
}

// newerMembership reports whether the sender has applied a membership change that the peer has not.
func newerMembership(view *peer.View, m *raft_serverpb.RaftMessage) bool {
	return epochOf(m).ConfVer > region.EpochOf(view.Region).ConfVer
}

func epochOf(m *raft_serverpb.RaftMessage) region.Epoch {
	return region.Epoch{ConfVer: m.RegionEpoch.GetConfVer(), Version: m.RegionEpoch.GetVersion()}
}
