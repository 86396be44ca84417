package raftstore_test

import (
	"fmt"
	"testing"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/raftstore/region"
)

// returnSlowly removes a region from a store, and gives it a new voter there. That voter acknowledges
// its snapshot, but does not install it while the store idles.
func (m *manual) returnSlowly(n *manualNode, id uint64) {
	const successor = 345
	leader := m.leader(id)
	change := func(kind eraftpb.ConfChangeType, peer uint64) {
		a := leader.adminFor(leader.refOf(id), changePeer(kind, peer, n.id))
		m.tick(10)
		require.True(m.t, a.given)
		require.NoError(m.t, a.err)
	}

	change(removePeer, region.PeerOn(leader.regionOf(id), n.id).Id)
	m.await("the old log is deleted", func() bool {
		_, logged := n.log.Region(id)
		return !logged
	})

	n.idles = true
	change(addLearner, successor)
	change(addVoter, successor)
}

// mergeOnTwo merges the pair, and waits for the first two stores.
func (m *manual) mergeOnTwo() {
	m.begin(source, target)
	m.await("the merge", func() bool { return m.nodes[0].statusOf(source) == nil && m.nodes[1].statusOf(source) == nil })
}

func TestAMergeWaitsForAReplicaThatInstallsItsSnapshot(t *testing.T) {
	for name, slow := range map[string]uint64{"source": source, "target": target} {
		for _, crash := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, crash %v", name, crash), func(t *testing.T) {
				m := newManual(t, 3).withSnapshots().bootPair(1)
				third := m.nodes[2]
				m.mustWrite(source, "a", "1")
				m.mustWrite(target, "z", "2")
				m.returnSlowly(third, slow)

				m.mergeOnTwo()
				m.tick(100) // the source campaigns, and learns of the merge
				third.idles = false
				if crash {
					m.restart(third, true)
				}
				m.tick(10)

				require.Empty(t, third.statusOf(target).Quarantined)
				m.requireMerged(source, target)
				require.Equal(t, dumpRegion(t, m.nodes[0].engine), dumpRegion(t, third.engine))
			})
		}
	}
}

// The target claims a source that is being destroyed, and has no tombstone yet. It must not wait for ever.
func TestATargetLearnsThatItsClaimedSourceWasDestroyed(t *testing.T) {
	m := newManual(t, 3).withSnapshots().bootPair(1)
	third := m.nodes[2]
	m.mustWrite(source, "a", "1")
	m.tick(3)

	m.lost = func(r *raft_serverpb.RaftMessage) bool { return r.RegionId == target && r.ToPeer.StoreId == 3 }
	m.mergeOnTwo()
	m.lost, third.lags = nil, true
	m.await("the merge waits to be applied", func() bool {
		return third.statusOf(target).Committed == m.nodes[0].statusOf(target).Committed
	})

	was := third.regionOf(source)
	m.Send(&raft_serverpb.RaftMessage{
		RegionId: source, FromPeer: was.Peers[0], ToPeer: was.Peers[2], RegionEpoch: was.RegionEpoch, IsTombstone: true,
		MergeTarget: half(99, 3), // no replica here would claim the source
	})
	m.run()
	third.lags = false

	m.await("the quarantine", func() bool { return third.statusOf(target).Quarantined != "" })
	m.replaceOn(third, target, 345)
	require.Equal(t, dumpRegion(t, m.nodes[0].engine), dumpRegion(t, third.engine))
}
