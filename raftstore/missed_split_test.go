package raftstore_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/raftstore"
)

// missSplit splits at "m" while store 3 is away. Store 3 then skips the split by a snapshot.
func (m *manual) missSplit() {
	first, third := m.nodes[0], m.nodes[2]
	require.Equal(m.t, answer{given: true}, *m.putTo("a", "left"))
	m.tick(3)
	m.cut[3] = true
	m.split(first, first.store.Regions()[0], "m")
	m.tick(3)
	for i := range 64 {
		require.Equal(m.t, answer{given: true}, *m.putTo(fmt.Sprintf("z%02d", i), strings.Repeat("z", 300)))
		if i%8 == 7 {
			require.NoError(m.t, first.engine.Flush(m.t.Context()))
			m.tick(10)
		}
	}
	m.cut[3] = false
	m.await("the old region on store 3", func() bool { return third.shape() == "[m,)@2 " })
}

// The new region has two replicas, and loses one before it has committed anything.
func TestANewRegionElectsALeaderAlthoughAMajorityMissedTheSplit(t *testing.T) {
	for name, lost := range map[string]func(*eraftpb.Message) bool{
		"it had no leader":                func(*eraftpb.Message) bool { return true },
		"its leader reached the newcomer": func(m *eraftpb.Message) bool { return m.GetMsgType() == eraftpb.MessageType_MsgAppend },
	} {
		t.Run(name, func(t *testing.T) {
			m := newSplitting(t, 3).withSnapshots().boot()
			second, third := m.nodes[1], m.nodes[2]
			m.lost = func(r *raft_serverpb.RaftMessage) bool { return r.RegionId > 1 && lost(r.Message) }
			m.onOffer = func(r *raft_serverpb.RaftMessage) error {
				if r.RegionId > 1 {
					return errors.New("not yet")
				}
				return nil
			}
			m.missSplit()
			m.tick(6)

			m.cut[1], m.lost, m.onOffer = true, nil, nil
			m.await("a leader of the new region", func() bool { return second.leads("a") || third.leads("a") })
			m.tick(5)
			require.Equal(t, "left", engineGet(t, third.engine, "a"))
			require.Equal(t, dumpRegion(t, second.engine), dumpRegion(t, third.engine))
		})
	}
}

// Store 2 acknowledges a write of the new region, and is restored from a copy without that region.
// With its vote, store 3 would lead without the write.
func TestARestoredStoreTakesNoReplicaFromACandidate(t *testing.T) {
	m := newSplitting(t, 3).withSnapshots().start()
	first, second, third := m.nodes[0], m.nodes[1], m.nodes[2]
	old := m.copyDisk(second)
	for _, n := range m.nodes {
		require.NoError(t, n.store.Bootstrap(firstRegion(3), n.id == 1))
	}
	m.run()
	m.lost = func(r *raft_serverpb.RaftMessage) bool { return r.RegionId > 1 && r.ToPeer.StoreId == 3 }
	m.split(first, first.store.Regions()[0], "m")
	m.tick(3)
	require.Equal(t, answer{given: true}, *m.putTo("a", "acknowledged"))

	m.cut[1], m.lost = true, nil
	m.adjust = func(o *raftstore.Options) { o.Restored = true }
	m.setBack(second, old)
	m.tick(300)
	require.False(t, second.leads("a") || third.leads("a"))
	m.cut[1] = false
	m.await("the write on store 3", func() bool { return engineGet(t, third.engine, "a") == "acknowledged" })
}
