package raftstore_test

import (
	"testing"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pingcap/kvproto/pkg/raft_cmdpb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// adminAnswer is what an administrative command was told.
type adminAnswer struct {
	given    bool
	response *raft_cmdpb.AdminResponse
	err      error
}

// admin submits a command for the epoch that the store has now.
func (n *manualNode) admin(r *raft_cmdpb.AdminRequest) *adminAnswer {
	ref := region.Ref{Region: 1}
	if d := n.region(); d != nil {
		ref.Epoch = region.EpochOf(d)
	}
	return n.adminFor(ref, r)
}

func (n *manualNode) adminFor(ref region.Ref, r *raft_cmdpb.AdminRequest) *adminAnswer {
	a := &adminAnswer{}
	n.store.SubmitAdmin(ref, r, func(response *raft_cmdpb.AdminResponse, err error) {
		if a.given {
			panic("answered twice")
		}
		*a = adminAnswer{true, response, err}
	})
	return a
}

// region is the descriptor in the store's index, nil if it has none.
func (n *manualNode) region() *metapb.Region {
	for _, r := range n.store.Regions() {
		if r.Id == 1 {
			return r
		}
	}
	return nil
}

func changePeer(kind eraftpb.ConfChangeType, id, store uint64) *raft_cmdpb.AdminRequest {
	return &raft_cmdpb.AdminRequest{
		CmdType:    raft_cmdpb.AdminCmdType_ChangePeer,
		ChangePeer: &raft_cmdpb.ChangePeerRequest{ChangeType: kind, Peer: &metapb.Peer{Id: id, StoreId: store}},
	}
}

func TestLeadershipIsHandedOnByTheScheduler(t *testing.T) {
	m := newManual(t, 3).boot()
	first, third := m.nodes[0], m.nodes[2]
	peer := region.PeerOn(firstRegion(3), 3)
	m.tick(3)
	view, err := first.store.Snapshot(t.Context(), firstRef)
	require.NoError(t, err, "by lease")
	view.Close()

	first.store.Instruct(&pdpb.RegionHeartbeatResponse{
		RegionId: 1, RegionEpoch: firstRegion(3).RegionEpoch, TransferLeader: &pdpb.TransferLeader{Peer: peer},
	})
	first.store.Step()
	a := first.submit(put("k", "v"))
	require.False(t, a.given, "it waits for whoever will lead")
	m.run()
	require.True(t, third.status().Leads, "without a tick")
	var notLeader *region.NotLeader
	require.ErrorAs(t, a.err, &notLeader)
	require.Equal(t, peer, notLeader.Leader, "it is told who leads now")
	b := third.submit(put("k", "v"))
	m.run()
	require.Equal(t, answer{given: true}, *b)

	// What makes no sense is refused, and changes nothing.
	for _, wish := range []*pdpb.RegionHeartbeatResponse{
		{}, {RegionId: 9, TransferLeader: &pdpb.TransferLeader{Peer: peer}}, {RegionId: 1, TransferLeader: &pdpb.TransferLeader{}},
		{RegionId: 1, ChangePeer: &pdpb.ChangePeer{}}, {RegionId: 1, ChangePeerV2: &pdpb.ChangePeerV2{Changes: []*pdpb.ChangePeer{nil}}},
		{RegionId: 1, RegionEpoch: &metapb.RegionEpoch{ConfVer: 9, Version: 9}, TransferLeader: &pdpb.TransferLeader{Peer: peer}},
	} {
		third.store.Instruct(wish)
	}
	m.run()
	require.True(t, third.status().Leads)
}

func TestAMemberIsRemovedAndTheLeaderIsNot(t *testing.T) {
	m := newManual(t, 3).boot()
	m.tick(3)
	first := m.nodes[0]
	self, other := region.PeerOn(firstRegion(3), 1), region.PeerOn(firstRegion(3), 3)

	refused := first.admin(changePeer(eraftpb.ConfChangeType_RemoveNode, self.Id, 1))
	m.run()
	require.ErrorContains(t, refused.err, "transfer leadership first")
	require.ErrorAs(t, refused.err, new(*region.Refused))

	removed := first.admin(changePeer(eraftpb.ConfChangeType_RemoveNode, other.Id, 3))
	early := first.admin(changePeer(eraftpb.ConfChangeType_RemoveNode, region.PeerOn(firstRegion(3), 2).Id, 2))
	m.run()
	require.NoError(t, removed.err)
	require.Len(t, removed.response.GetChangePeer().GetRegion().GetPeers(), 2)
	require.Error(t, early.err, "one change at a time")
	require.Equal(t, removed.response.ChangePeer.Region, first.region())
	require.Equal(t, region.Epoch{ConfVer: 2, Version: 1}, region.EpochOf(first.region()))

	stale := first.adminFor(firstRef, changePeer(eraftpb.ConfChangeType_RemoveNode, 2, 2))
	m.run()
	require.ErrorAs(t, stale.err, new(*region.EpochNotMatch))
	require.ErrorAs(t, first.adminFor(region.Ref{Region: 77}, changePeer(eraftpb.ConfChangeType_RemoveNode, 2, 2)).err, new(*region.NotFound))

	a := first.submit(put("k", "v"))
	m.run()
	require.Equal(t, answer{given: true}, *a, "a write made for the epoch before: only its version counts")

	require.NoError(t, first.store.Close(t.Context()))
	require.NoError(t, first.log.Close())
	first.store = nil
	require.NoError(t, m.open(first))
	require.Len(t, first.region().Peers, 2, "after a restart")
	m.tick(50)
	require.True(t, first.status().Leads || m.nodes[1].status().Leads)
}

// bootOn is boot of a region on the first stores; the others are empty.
func (m *manual) bootOn(members int) *manual {
	m.t.Helper()
	m.start()
	for _, n := range m.nodes[:members] {
		require.NoError(m.t, n.store.Bootstrap(firstRegion(members), n.id == 1))
	}
	m.run()
	m.tick(3)
	require.True(m.t, m.nodes[0].status().Leads)
	return m
}

const (
	addVoter   = eraftpb.ConfChangeType_AddNode
	addLearner = eraftpb.ConfChangeType_AddLearnerNode
	removePeer = eraftpb.ConfChangeType_RemoveNode
)

// change completes a membership change.
func (m *manual) change(leader *manualNode, kind eraftpb.ConfChangeType, id, store uint64) {
	m.t.Helper()
	a := leader.admin(changePeer(kind, id, store))
	m.tick(10)
	require.True(m.t, a.given)
	require.NoError(m.t, a.err)
}

// changeWithout completes a change of voters while one of them is silent. The leader rejects the
// first request, and reports the silent one.
func (m *manual) changeWithout(leader *manualNode, kind eraftpb.ConfChangeType, id, store uint64) {
	m.t.Helper()
	m.refuseChange(leader, changePeer(kind, id, store), "does not answer")
	m.change(leader, kind, id, store)
}

func (m *manual) refuseChange(leader *manualNode, r *raft_cmdpb.AdminRequest, why string) {
	m.t.Helper()
	a := leader.admin(r)
	m.await("an answer", func() bool { return a.given })
	require.ErrorContains(m.t, a.err, why)
}

func (m *manual) write(n *manualNode, key, value string) {
	m.t.Helper()
	a := n.submit(put(key, value))
	m.run()
	require.Equal(m.t, answer{given: true}, *a)
}

func TestAReplicaIsAddedAndPromoted(t *testing.T) {
	m := newManual(t, 4).withSnapshots().bootOn(3)
	first, fourth := m.nodes[0], m.nodes[3]
	m.write(first, "k", "v")

	early := first.admin(changePeer(addVoter, 44, 4))
	m.run()
	require.ErrorAs(t, early.err, new(*region.Refused), "a learner first")

	m.change(first, addLearner, 44, 4)
	require.Equal(t, "v", engineGet(t, fourth.engine, "k"))
	require.Equal(t, first.region(), fourth.region())
	require.Equal(t, metapb.PeerRole_Learner, region.PeerOn(fourth.region(), 4).Role)
	m.change(first, addVoter, 44, 4)
	require.Equal(t, metapb.PeerRole_Voter, region.PeerOn(fourth.region(), 4).Role)

	first.store.Instruct(&pdpb.RegionHeartbeatResponse{
		RegionId: 1, RegionEpoch: first.region().RegionEpoch, TransferLeader: &pdpb.TransferLeader{Peer: &metapb.Peer{Id: 44, StoreId: 4}},
	})
	m.tick(2)
	require.True(t, fourth.status().Leads)
	m.write(fourth, "k", "w")
	m.tick(3)
	require.Equal(t, "w", engineGet(t, first.engine, "k"))
}

// A replica is replaced in one step: the new one votes when the old one does not any more.
func TestAReplicaIsReplacedJointly(t *testing.T) {
	m := newManual(t, 4).withSnapshots().bootOn(3)
	first, fourth := m.nodes[0], m.nodes[3]
	third := region.PeerOn(first.region(), 3)
	m.change(first, addLearner, 44, 4)

	joint := first.admin(changePeers(
		&raft_cmdpb.ChangePeerRequest{ChangeType: addVoter, Peer: &metapb.Peer{Id: 44, StoreId: 4}},
		&raft_cmdpb.ChangePeerRequest{ChangeType: addLearner, Peer: third},
	))
	m.tick(10)
	require.NoError(t, joint.err)
	entered := joint.response.GetChangePeerV2().GetRegion()
	require.True(t, region.Joint(entered))
	require.EqualValues(t, 4, entered.RegionEpoch.ConfVer)
	require.False(t, region.Joint(first.region()), "left by itself")
	require.EqualValues(t, 6, first.region().RegionEpoch.ConfVer)
	require.Equal(t, metapb.PeerRole_Learner, region.PeerOn(fourth.region(), 3).Role)

	m.change(first, removePeer, third.Id, 3)
	m.write(first, "k", "v")
	m.tick(3)
	require.Equal(t, "v", engineGet(t, fourth.engine, "k"))
	require.EqualValues(t, 7, fourth.region().RegionEpoch.ConfVer)
}

// When no voter stays, the leader starts a transfer by itself before it loses its vote.
func TestAllVotersAreExchangedAtOnce(t *testing.T) {
	for _, voters := range []uint64{1, 3} {
		m := newManual(t, 2*int(voters)).withSnapshots().bootOn(int(voters))
		first := m.nodes[0]
		m.write(first, "k", "v")
		var changes []*raft_cmdpb.ChangePeerRequest
		for id := uint64(1); id <= voters; id++ {
			successor := &metapb.Peer{Id: 40 + id, StoreId: voters + id}
			m.change(first, addLearner, successor.Id, successor.StoreId)
			changes = append(changes, &raft_cmdpb.ChangePeerRequest{ChangeType: addVoter, Peer: successor},
				&raft_cmdpb.ChangePeerRequest{ChangeType: addLearner, Peer: region.PeerOn(first.region(), id)})
		}
		a := first.admin(changePeers(changes...))
		m.tick(m.config.ElectionTicks - 1) // sooner than the others would elect one
		require.True(t, a.given)
		require.NoError(t, a.err)
		leader := m.leader(1)
		require.Greater(t, leader.id, voters)
		require.False(t, region.Joint(leader.region()))
		m.write(leader, "k", "w")
		for id := uint64(1); id <= voters; id++ {
			m.change(leader, removePeer, region.PeerOn(leader.region(), id).Id, id)
		}
		require.Len(t, leader.region().Peers, int(voters))
	}
}

func changePeers(changes ...*raft_cmdpb.ChangePeerRequest) *raft_cmdpb.AdminRequest {
	return &raft_cmdpb.AdminRequest{
		CmdType:      raft_cmdpb.AdminCmdType_ChangePeerV2,
		ChangePeerV2: &raft_cmdpb.ChangePeerV2Request{Changes: changes},
	}
}

// A new replica whose engine loses the snapshot in a crash has it again afterwards:
// the log says what was being installed, although there was no region before.
func TestANewReplicaSurvivesACrash(t *testing.T) {
	m := newManual(t, 4).withSnapshots().bootOn(3)
	first, fourth := m.nodes[0], m.nodes[3]
	m.write(first, "k", "v")
	m.change(first, addLearner, 44, 4)
	require.Equal(t, "v", engineGet(t, fourth.engine, "k"))

	m.restart(fourth, true)
	require.Equal(t, first.region(), fourth.region())
	require.Equal(t, "v", engineGet(t, fourth.engine, "k"))
	m.change(first, addVoter, 44, 4)
	m.write(first, "k", "w")
	m.tick(3)
	require.Equal(t, "w", engineGet(t, fourth.engine, "k"))
}

// S12: a newcomer that never receives its region is removed.
func TestS12ANewcomerThatNobodyWantsIsForgotten(t *testing.T) {
	m := newManual(t, 4).bootOn(3) // without snapshots, it never learns what the region is
	first, fourth := m.nodes[0], m.nodes[3]
	m.change(first, addLearner, 44, 4)
	require.Len(t, fourth.store.Status().Regions, 1)
	require.Empty(t, fourth.store.Regions())
	require.Empty(t, fourth.log.Regions(), "it has written nothing")
	view, err := fourth.store.Snapshot(t.Context(), firstRef)
	require.Nil(t, view)
	require.ErrorAs(t, err, new(*region.NotFound))
	require.ErrorAs(t, fourth.submit(put("k", "v")).err, new(*region.NotFound))

	m.tick(300)
	require.Len(t, fourth.store.Status().Regions, 1, "the leader speaks to it")
	m.change(first, removePeer, 44, 4)
	m.tick(300)
	require.Empty(t, fourth.store.Status().Regions)
}

// Stores that leave together do not transfer leaders to each other.
func TestLeadersAreNotHandedToStoresThatLeave(t *testing.T) {
	m := newManual(t, 3).boot()
	m.tick(3)
	first := m.nodes[0]
	require.Zero(t, first.store.TransferLeaders(t.Context(), 1, 2, 3), "nobody stays who could lead")
	m.run()
	require.True(t, first.status().Leads)
	require.Equal(t, 1, first.store.TransferLeaders(t.Context(), 1, 2))
	m.run()
	require.True(t, m.nodes[2].status().Leads)
}

// A store that stops transfers each leader to the live voter with the longest log.
func TestAStoreHandsItsLeadersOn(t *testing.T) {
	m := newManual(t, 3).boot()
	m.tick(3)
	first, second, third := m.nodes[0], m.nodes[1], m.nodes[2]
	m.cut[2] = true
	m.tick(m.config.ElectionTicks + 1)
	require.True(t, first.status().Leads)
	require.Equal(t, 1, first.store.TransferLeaders(t.Context()))
	m.run()
	require.True(t, third.status().Leads, "not the one that is silent")
	m.cut[2] = false
	m.tick(5)
	require.Zero(t, first.store.TransferLeaders(t.Context()))

	m.cut[1], m.cut[2] = true, true
	require.Equal(t, 1, third.store.TransferLeaders(t.Context()))
	m.tick(2)
	a := third.submit(put("k", "v"))
	m.tick(2)
	require.False(t, a.given, "nobody else can lead: it waits")
	m.cut[1], m.cut[2] = false, false
	m.tick(3 * m.config.ElectionTicksMax)
	require.True(t, a.given)
	require.True(t, second.status().Leads || first.status().Leads || third.status().Leads)
}

// founding is the first word of a leader to a peer that it has been given.
func founding(id uint64, from, to *metapb.Peer, start, end string) *raft_serverpb.RaftMessage {
	return &raft_serverpb.RaftMessage{
		RegionId: id, FromPeer: from, ToPeer: to, StartKey: []byte(start), EndKey: []byte(end),
		RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: 2},
		Message: &eraftpb.Message{
			MsgType: eraftpb.MessageType_MsgHeartbeat, From: from.Id, To: to.Id, Term: 6, Context: raft.EncodeRound(1),
		},
	}
}

// S2: a peer is made by a message and by a split. There is one in the end, the split's,
// whichever came first.
func TestS2APeerOfASplitTakesANewcomersPlace(t *testing.T) {
	for _, late := range []bool{false, true} {
		m := newManual(t, 3).withSnapshots().start()
		third := m.nodes[2]
		hello := founding(7, &metapb.Peer{Id: 701, StoreId: 1}, &metapb.Peer{Id: 703, StoreId: 3}, "", "t")
		if !late { // before anything that it could contradict is here
			require.NoError(t, third.store.HandleRaftMessage(hello))
			m.run()
			require.EqualValues(t, 703, third.statusOf(7).Peer)
		}
		for _, n := range m.nodes {
			require.NoError(t, n.store.Bootstrap(firstRegion(3), n.id == 1))
		}
		m.run()
		m.tick(3)
		third.lags = true
		a := m.nodes[0].admin(splitAt("t", 7))
		m.tick(2 * m.config.ElectionTicksMax)
		require.NoError(t, a.err)
		if late {
			require.Error(t, third.store.HandleRaftMessage(hello), "the old region is still here with the keys")
			require.Nil(t, third.statusOf(7))
		}
		require.Nil(t, third.regionOf(7))

		third.lags = false
		m.tick(2 * m.config.ElectionTicksMax)
		for _, n := range m.nodes {
			require.Len(t, n.store.Status().Regions, 2)
			require.Equal(t, m.nodes[0].regionOf(7), n.regionOf(7))
			require.Equal(t, 2, n.store.Registered(), "the newcomer is gone, and not only out of sight")
		}
		b := &answer{}
		for _, n := range m.nodes {
			if n.statusOf(7).Leads {
				n.store.Submit(n.refOf(7), put("k", "1"), func(err error) { *b = answer{true, err} })
			}
		}
		m.tick(3)
		require.Equal(t, answer{given: true}, *b)
		m.tick(30) // the leader has seen a newcomer that lacks everything: a snapshot may come first
		require.Equal(t, "1", engineGet(t, third.engine, "k"))
		require.Zero(t, third.failed)
	}
}

// A store creates no newcomer for a destroyed peer, for an occupied range, or beyond its limit.
func TestNewcomersAreAdmittedWithCare(t *testing.T) {
	m := newManual(t, 2)
	n := m.nodes[0]
	require.NoError(t, m.open(n))
	leader := func(id uint64) *metapb.Peer { return &metapb.Peer{Id: 100*id + 2, StoreId: 2} }
	self := func(id uint64) *metapb.Peer { return &metapb.Peer{Id: 100*id + 1, StoreId: 1} }
	for id := uint64(1); id <= 1024; id++ {
		require.NoError(t, n.store.HandleRaftMessage(founding(id, leader(id), self(id), "", "")))
	}
	require.ErrorAs(t, n.store.HandleRaftMessage(founding(2000, leader(2000), self(2000), "", "")), new(*region.Busy))
	require.NoError(t, n.store.HandleRaftMessage(founding(5, leader(5), self(5), "", "")), "it is here")
	require.Error(t, n.store.HandleRaftMessage(founding(5, leader(5), &metapb.Peer{Id: 1, StoreId: 1}, "", "")), "for an earlier peer")
	m.tick(10*m.config.ElectionTicksMax + 10)
	require.Empty(t, n.store.Status().Regions, "nobody spoke to them")
	require.NoError(t, n.store.HandleRaftMessage(founding(2000, leader(2000), self(2000), "", "")))

	later := founding(3000, leader(3000), self(3000), "", "")
	later.Message.Commit = 9 // a leader that knows more of this peer than the peer itself
	require.ErrorAs(t, n.store.HandleRaftMessage(later), new(*region.NotFound))
	vote := founding(3000, leader(3000), self(3000), "", "")
	vote.Message.MsgType = eraftpb.MessageType_MsgRequestVote
	require.Error(t, n.store.HandleRaftMessage(vote), "it is kept, and makes nobody")
	m.run()
	require.Nil(t, n.statusOf(3000))
	require.Empty(t, n.log.Regions())
	require.NoError(t, n.failed)
}
