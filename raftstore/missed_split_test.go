package raftstore_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/stretchr/testify/require"
)

// Store 2 acknowledges a split and is lost. Store 3 was away, and skips the split by a snapshot.
// The new region has one replica out of three, although only one store has failed.
func TestANewRegionElectsALeaderAlthoughAMajorityMissedTheSplit(t *testing.T) {
	m := newSplitting(t, 3).withSnapshots().boot()
	first, third := m.nodes[0], m.nodes[2]
	require.Equal(t, answer{given: true}, *m.putTo("a", "left"))
	m.tick(3)
	m.cut[3] = true
	m.lost = func(r *raft_serverpb.RaftMessage) bool { return r.RegionId > 1 } // the new region holds no election
	m.split(first, first.store.Regions()[0], "m")
	m.tick(3)
	for i := range 64 {
		require.Equal(t, answer{given: true}, *m.putTo(fmt.Sprintf("z%02d", i), strings.Repeat("z", 300)))
		if i%8 == 7 {
			require.NoError(t, first.engine.Flush(t.Context()))
			m.tick(10)
		}
	}
	m.cut[2], m.cut[3] = true, false
	m.await("the old region on store 3", func() bool { return third.shape() == "[m,)@2 " })

	m.lost = nil
	m.await("a leader of the new region", func() bool { return first.leads("a") || third.leads("a") })
	require.Equal(t, answer{given: true}, *m.putTo("b", "new"))
	m.tick(5)
	require.Equal(t, "left", engineGet(t, third.engine, "a"))
	require.Equal(t, dumpRegion(t, first.engine), dumpRegion(t, third.engine))
}
