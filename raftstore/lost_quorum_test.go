package raftstore_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// The one store that is left of three has everything it had, and serves again. Method:
// the scheduler's plans by hand, each of them twice.
func TestARegionRecoversFromTheLossOfItsMajority(t *testing.T) {
	m := newManual(t, 3).boot()
	first := m.nodes[0]
	a := first.submit(put("k", "before"))
	m.run()
	require.Equal(t, answer{given: true}, *a)

	m.cut[2], m.cut[3] = true, true
	b := first.submit(put("k2", "alone"))
	m.run()
	require.False(t, b.given)
	m.tick(40)
	require.False(t, first.status().Leads)
	reports := first.store.PeerReports()
	require.Len(t, reports, 1)
	require.False(t, reports[0].IsForceLeader)
	require.Equal(t, first.status().Last, reports[0].RaftState.LastIndex)

	force := &pdpb.RecoveryPlan{ForceLeader: &pdpb.ForceLeader{FailedStores: []uint64{2, 3}, EnterForceLeaders: []uint64{1, 77}}}
	first.store.Recover(force)
	first.store.Recover(force)
	m.run()
	require.True(t, first.store.PeerReports()[0].IsForceLeader)
	refused := first.submit(put("k3", "v"))
	m.run()
	require.ErrorAs(t, refused.err, new(*region.Recovering))

	peers := firstRegion(3).Peers
	demote := &pdpb.RecoveryPlan{Demotes: []*pdpb.DemoteFailedVoters{{RegionId: 1, FailedVoters: []*metapb.Peer{peers[1], peers[2]}}, {RegionId: 77}}}
	first.store.Recover(demote)
	m.run()
	first.store.Recover(demote)
	m.run()
	require.False(t, first.store.PeerReports()[0].IsForceLeader)
	now := first.region()
	require.Equal(t, []metapb.PeerRole{metapb.PeerRole_Voter, metapb.PeerRole_Learner, metapb.PeerRole_Learner},
		[]metapb.PeerRole{now.Peers[0].Role, now.Peers[1].Role, now.Peers[2].Role})

	require.Equal(t, answer{given: true}, *b, "what only this store had was not thrown away")
	c := first.submit(put("k3", "after"))
	m.run()
	require.Equal(t, answer{given: true}, *c)
}

func TestARegionRecoversFromItsLearners(t *testing.T) {
	m := newManual(t, 5).withSnapshots().bootOn(3)
	first, fourth, fifth := m.nodes[0], m.nodes[3], m.nodes[4]
	m.change(first, addLearner, 44, 4)
	m.change(first, addLearner, 55, 5)
	m.write(first, "k", "before")
	m.tick(10)

	m.cut[1], m.cut[2], m.cut[3] = true, true, true
	m.tick(40)
	m.force(fourth, 1, 1, 2, 3)
	require.True(t, fourth.reportOf(1).IsForceLeader)
	fourth.store.Recover(&pdpb.RecoveryPlan{Demotes: []*pdpb.DemoteFailedVoters{{RegionId: 1}}})
	m.tick(10)
	require.False(t, fourth.reportOf(1).IsForceLeader)
	require.Equal(t, metapb.PeerRole_Voter, region.PeerOn(fourth.region(), 4).Role)

	m.write(fourth, "k2", "after")
	m.tick(10)
	require.Equal(t, "before", engineGet(t, fourth.engine, "k"))
	require.Equal(t, "after", engineGet(t, fifth.engine, "k2"))
}

// Store 3 missed the split, and takes no replica from a candidate because it was once restored. It
// gets one from the forced leader only as a learner, even if the demotion names only store 1.
func TestARegionRecoversWithoutAReplicaThatIsMissing(t *testing.T) {
	m := newSplitting(t, 3).withSnapshots()
	m.adjust = func(o *raftstore.Options) { o.Restored = o.StoreID == 3 }
	id := m.boot().missWrites()
	second, third := m.nodes[1], m.nodes[2]
	m.tick(400)
	require.False(t, second.leads("a"))
	require.Nil(t, third.reportOf(id))
	for n, wantRestored := range map[*manualNode]bool{second: false, third: true} {
		marks := extpb.StoreReport(n.store.StoreReport(1))
		complete, restored := marks.Complete(), marks.Restored()
		require.True(t, complete)
		require.Equal(t, wantRestored, restored)
	}

	m.force(second, id, 1, 3)
	require.True(t, second.reportOf(id).IsForceLeader)
	require.Nil(t, third.reportOf(id), "with a vote, it could help to elect a second leader")
	lost := []*metapb.Peer{region.PeerOn(second.regionOf(id), 1)}
	second.store.Recover(&pdpb.RecoveryPlan{Demotes: []*pdpb.DemoteFailedVoters{{RegionId: id, FailedVoters: lost}}})
	m.run()
	require.Equal(t, answer{given: true}, *m.putTo("d", "after"))
	m.requireWrites(third)
}

// The forced leader has built a snapshot for store 4, in which store 3 still has its vote.
func TestALostVoterGetsNoSnapshotFromBeforeItsDemotion(t *testing.T) {
	m := newSplitting(t, 5).withSnapshots()
	m.adjust = func(o *raftstore.Options) { o.Restored = o.StoreID == 3 }
	id := m.boot().missWrites()
	second := m.nodes[1]
	m.cut[1], m.cut[3], m.cut[4] = false, true, true
	for i := range 64 {
		require.Equal(t, answer{given: true}, *m.putTo(fmt.Sprintf("e%02d", i), strings.Repeat("e", 300)))
		if i%8 == 7 {
			require.NoError(t, m.nodes[0].engine.Flush(t.Context()))
			require.NoError(t, second.engine.Flush(t.Context()))
			m.tick(10)
		}
	}
	m.cut[1], m.cut[3], m.cut[4], m.cut[5] = true, false, false, true
	offered := map[uint64]bool{}
	m.onOffer = func(r *raft_serverpb.RaftMessage) error {
		if r.RegionId == id {
			offered[r.ToPeer.StoreId] = true
			learns := slices.Contains(r.Message.Snapshot.Metadata.ConfState.Learners, r.ToPeer.Id)
			require.Equal(t, r.ToPeer.StoreId == 3, learns)
		}
		return nil
	}
	m.force(second, id, 1, 3, 5)
	require.Equal(t, map[uint64]bool{4: true}, offered)
	second.store.Recover(&pdpb.RecoveryPlan{Demotes: []*pdpb.DemoteFailedVoters{{RegionId: id}}})
	m.requireWrites(m.nodes[2])
}

func (n *manualNode) reportOf(id uint64) *pdpb.PeerReport {
	for _, r := range n.store.PeerReports() {
		if r.RegionState.Region.Id == id {
			return r
		}
	}
	return nil
}

// A replica that installs its first snapshot has acknowledged it, so a recovery must count it.
func TestAReplicaIsReportedDuringItsFirstInstall(t *testing.T) {
	m := newManual(t, 4).withSnapshots().bootOn(3)
	fourth := m.nodes[3]
	fourth.lags = true
	m.change(m.nodes[0], addLearner, 44, 4)
	m.await("its log", func() bool { return len(fourth.log.Regions()) == 1 })
	require.Nil(t, fourth.regionOf(1))
	report := fourth.reportOf(1)
	require.Equal(t, m.nodes[0].region(), report.GetRegionState().GetRegion())
	require.False(t, extpb.PeerReport(report).Silent())
}

func TestAQuarantinedReplicaIsReportedAsSilent(t *testing.T) {
	m := newManual(t, 3).boot()
	third, peers := m.nodes[2], firstRegion(3).Peers
	require.False(t, extpb.PeerReport(third.reportOf(1)).Silent())
	require.NoError(t, third.store.HandleRaftMessage(&raft_serverpb.RaftMessage{
		RegionId: 1, FromPeer: peers[0], ToPeer: peers[2],
		Message: &eraftpb.Message{MsgType: eraftpb.MessageType_MsgHeartbeat, From: 101, To: 103, Term: 6, Commit: 1000, Context: raft.EncodeRound(1)},
	}))
	m.run()
	require.True(t, extpb.PeerReport(third.reportOf(1)).Silent())
}

// A region without any replica begins again, empty, where nothing is in its way.
func TestAnEmptyRegionBeginsInAGap(t *testing.T) {
	m := newManual(t, 1).start()
	only := m.nodes[0]
	gap := &metapb.Region{Id: 9, StartKey: []byte("m"), RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: 1}, Peers: []*metapb.Peer{{Id: 91, StoreId: 1}}}
	other := &metapb.Region{Id: 8, StartKey: []byte("p"), RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: 1}, Peers: []*metapb.Peer{{Id: 81, StoreId: 1}}}
	only.store.Recover(&pdpb.RecoveryPlan{Creates: []*metapb.Region{gap, gap, other, nil}})
	m.run()
	require.Equal(t, []*metapb.Region{gap}, only.store.Regions())
	require.True(t, only.status().Leads)
}
