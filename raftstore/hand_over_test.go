package raftstore_test

import (
	"testing"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/raft_cmdpb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/raftstore/region"
)

// A leader that is replaced hands over by itself. The scheduler's transfer to the new replica arrives
// while the successor campaigns, and must not spoil that election.
func TestATransferDoesNotOvertakeAHandOver(t *testing.T) {
	m := newManual(t, 4).withSnapshots().bootOn(3)
	old := m.nodes[0]
	m.change(old, addLearner, 104, 4)
	m.await("the learner has the region", func() bool { return m.nodes[3].region() != nil })
	m.tick(5)

	var votes []*raft_serverpb.RaftMessage // are slow
	m.lost = func(message *raft_serverpb.RaftMessage) bool {
		slow := message.Message.GetMsgType() == eraftpb.MessageType_MsgRequestVote
		if slow {
			votes = append(votes, message)
		}
		return slow || len(votes) > 0 && message.FromPeer.StoreId == votes[0].FromPeer.StoreId
	}
	old.admin(&raft_cmdpb.AdminRequest{CmdType: raft_cmdpb.AdminCmdType_ChangePeerV2, ChangePeerV2: &raft_cmdpb.ChangePeerV2Request{
		Changes: []*raft_cmdpb.ChangePeerRequest{changePeer(addVoter, 104, 4).ChangePeer, changePeer(addLearner, 101, 1).ChangePeer},
	}})
	m.run()
	require.NotEmpty(t, votes)
	require.NotEqualValues(t, 4, votes[0].FromPeer.StoreId)

	second := old.admin(transferTo(104, 4))
	m.run()
	require.ErrorAs(t, second.err, new(*region.Refused))
	m.lost = nil
	m.wire = append(m.wire, votes...)
	m.run()
	require.Same(t, m.nodes[votes[0].FromPeer.StoreId-1], m.leader(1), "without a time-out")
	require.False(t, region.Joint(m.leader(1).region()))
}
