package admission

import (
	"fmt"
	"slices"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"

	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// checkEnvelope returns an error unless m is a complete Raft message for the store.
func checkEnvelope(store uint64, m *raft_serverpb.RaftMessage) error {
	bad := func(what string) error { return &BadMessage{Region: m.GetRegionId(), What: what} }
	from, to, message := m.GetFromPeer(), m.GetToPeer(), m.GetMessage()
	switch {
	case from.GetStoreId() == 0 || to == nil:
		return bad("it names no sender or no receiver")
	case to.StoreId != store:
		return &region.StoreNotMatch{Asked: to.StoreId, Actual: store}
	case message == nil:
		return bad("it is empty")
	case message.From != from.Id || message.To != to.Id:
		return bad("envelope and message name different peers")
	}
	for _, e := range message.Entries {
		if e == nil {
			return bad("an entry is missing")
		}
	}
	return nil
}

// CheckSnapshot decodes the message that announces a snapshot, and returns an error if it
// is malformed or inconsistent. Raft sees only snapshots that have passed this check.
func CheckSnapshot(store uint64, m *raft_serverpb.RaftMessage) (apply.Snapshot, error) {
	if err := checkEnvelope(store, m); err != nil {
		return apply.Snapshot{}, err
	}
	bad := func(what string) error { return &BadMessage{m.RegionId, what} }
	meta := m.Message.GetSnapshot().GetMetadata()
	if m.Message.MsgType != eraftpb.MessageType_MsgSnapshot || meta.GetConfState() == nil {
		return apply.Snapshot{}, bad("it announces no snapshot")
	}
	decoded, err := apply.DecodeSnapshot(m.Message.Snapshot)
	if err != nil {
		return apply.Snapshot{}, bad(err.Error())
	}
	to := region.PeerByID(decoded.Region, m.ToPeer.Id)
	switch {
	case decoded.Region.Id != m.RegionId:
		return apply.Snapshot{}, bad(fmt.Sprintf("the snapshot is of region %d", decoded.Region.Id))
	case to == nil || to.StoreId != store:
		return apply.Snapshot{}, bad(fmt.Sprintf("peer %d is not a member in the snapshot", m.ToPeer.Id))
	case !sameMembers(*meta.ConfState, peer.MembersOf(decoded.Region)):
		return apply.Snapshot{}, bad("the snapshot's Raft members differ from its region's peers")
	}
	return decoded, nil
}

func sameMembers(a, b eraftpb.ConfState) bool {
	same := func(a, b []uint64) bool {
		return slices.Equal(slices.Sorted(slices.Values(a)), slices.Sorted(slices.Values(b)))
	}
	return same(a.Voters, b.Voters) && same(a.VotersOutgoing, b.VotersOutgoing) && same(a.Learners, b.Learners) &&
		same(a.LearnersNext, b.LearnersNext) && a.AutoLeave == b.AutoLeave
}
