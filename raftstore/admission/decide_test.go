package admission_test

import (
	"math/rand/v2"
	"testing"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/admission"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/raftframe"
)

type message = raft_serverpb.RaftMessage

func TestDecide(t *testing.T) {
	self, member, outsider := &metapb.Peer{Id: 11, StoreId: 1}, &metapb.Peer{Id: 12, StoreId: 2}, &metapb.Peer{Id: 13, StoreId: 3}
	r := &metapb.Region{Id: 7, RegionEpoch: &metapb.RegionEpoch{ConfVer: 5, Version: 1}, Peers: []*metapb.Peer{self, member}}
	leader, follower := &peer.View{Region: r, Self: self, Role: raft.Leader}, &peer.View{Region: r, Self: self, Role: raft.Follower}
	newcomer := &peer.View{Region: &metapb.Region{Id: 7}, Self: self}
	heartbeat := func(from *metapb.Peer, to, confVer uint64) *message {
		return &message{
			RegionId: 7, FromPeer: from, ToPeer: &metapb.Peer{Id: to, StoreId: 1}, RegionEpoch: &metapb.RegionEpoch{ConfVer: confVer},
			Message: &eraftpb.Message{MsgType: eraftpb.MessageType_MsgHeartbeat, From: from.Id, To: to},
		}
	}
	extra := func(from *metapb.Peer, kind raft_serverpb.ExtraMessageType) *message {
		return &message{RegionId: 7, FromPeer: from, ToPeer: self, ExtraMsg: &raft_serverpb.ExtraMessage{Type: kind}}
	}
	tombstone := func(from *metapb.Peer, target *metapb.Region) *message {
		return &message{RegionId: 7, FromPeer: from, ToPeer: self, IsTombstone: true, MergeTarget: target}
	}
	const stale, rollback = raft_serverpb.ExtraMessageType_MsgCheckStalePeer, raft_serverpb.ExtraMessageType_MsgWantRollbackMerge

	for _, c := range []struct {
		name    string
		view    *peer.View
		m       *message
		action  admission.Action
		notice  peer.Msg // only its type counts
		dropped bool
	}{
		{"nil", leader, nil, admission.None, nil, true},
		{"from a member", follower, heartbeat(member, 11, 1), admission.Deliver, nil, false},
		{"from a member added later", follower, heartbeat(outsider, 11, 6), admission.Deliver, nil, false},
		{"from a removed peer", follower, heartbeat(outsider, 11, 5), admission.None, nil, true},
		{"from a removed peer to the leader", leader, heartbeat(outsider, 11, 5), admission.None, peer.Stranger{}, true},
		{"for an earlier peer", follower, heartbeat(member, 10, 6), admission.None, nil, true},
		{"for a later peer", follower, heartbeat(member, 14, 6), admission.None, peer.Tombstone{}, true},
		{"for a larger id in the same membership", follower, heartbeat(member, 14, 5), admission.None, nil, true},
		{"for a newcomer", newcomer, heartbeat(member, 11, 5), admission.DeliverToNewcomer, nil, false},
		{"for no peer", nil, heartbeat(member, 11, 5), admission.NoPeer, nil, false},
		{"stale check at the leader", leader, extra(outsider, stale), admission.None, peer.Stranger{}, false},
		{"stale check without a peer", nil, extra(outsider, stale), admission.AskTombstone, nil, true},
		{"rollback from a member", leader, extra(member, rollback), admission.None, peer.WantRollback{}, false},
		{"rollback from an outsider", leader, extra(outsider, rollback), admission.None, nil, true},
		{"hash", leader, extra(member, peer.HashReportType), admission.HashReport, nil, false},
		{"removal by an unknown leader", follower, tombstone(outsider, nil), admission.None, peer.Tombstone{}, false},
		{"removal without a sender", follower, tombstone(nil, nil), admission.None, nil, true},
		{"merge", follower, tombstone(member, r), admission.Merged, nil, false},
		{"merge from an outsider", follower, tombstone(outsider, r), admission.None, nil, true},
		{"merge into an invalid region", follower, tombstone(member, &metapb.Region{}), admission.None, nil, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			v := admission.Decide(1, c.view, c.m)
			require.Equal(t, c.action, v.Action)
			require.IsType(t, c.notice, v.Notice)
			require.Equal(t, c.dropped, v.Err != nil, "error: %v", v.Err)
		})
	}
}

func TestDeliversAgreesWithDecide(t *testing.T) {
	r, delivered := rand.New(rand.NewPCG(1, 1)), 0
	self := &metapb.Peer{Id: 1, StoreId: 1}
	for range 5000 {
		members := []*metapb.Peer{{Id: 2, StoreId: 2}, self}[:r.IntN(3)]
		view := &peer.View{Self: self, Region: &metapb.Region{Id: 7, RegionEpoch: &metapb.RegionEpoch{ConfVer: 1}, Peers: members}}
		m := &raftframe.Message{Region: 7, ConfVer: r.Uint64N(3), From: r.Uint64N(4), FromStore: r.Uint64N(4), To: r.Uint64N(3), ToStore: r.Uint64N(3)}
		if admission.Delivers(view, m) {
			delivered++
			require.Equal(t, admission.Verdict{Action: admission.Deliver}, admission.Decide(1, view, m.Expand()), "%+v", m)
		}
	}
	require.NotZero(t, delivered)
}
