package raftstore_test

import (
	"testing"

	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/stretchr/testify/require"
)

// The regions are C = [, m), B = [m, t) and A = [t, ). The third store misses that B merges into A,
// that N is split off where B was, and that C merges into N. It hears of both merges before A has
// caught up, and must keep C for N.
func TestAStoreCatchesUpWithAMergeASplitAndAMerge(t *testing.T) {
	const a, c = target, source
	m := newSplitting(t, 3)
	m.bootPair(1)
	first, second, third := m.nodes[0], m.nodes[1], m.nodes[2]

	splitOff := func() uint64 {
		split := m.split(m.leader(a), first.regionOf(a), "t")
		m.await("the split", func() bool { return split.given && second.store.RegionFor([]byte("n")).Id != a })
		require.NoError(t, split.err)
		m.tick(5)
		return first.store.RegionFor([]byte("n")).Id
	}
	merge := func(from, into uint64) {
		m.begin(from, into)
		m.await("the merge", func() bool { return first.statusOf(from) == nil && second.statusOf(from) == nil })
	}

	b := splitOff()
	for range 3 { // a merge begins only if all replicas have heard of the last change
		m.mustWrite(b, "n", "1")
		m.mustWrite(a, "z", "1")
		m.mustWrite(c, "a", "1")
		m.tick(3)
	}

	m.cut[3] = true
	merge(b, a)
	n := splitOff()
	merge(c, n)

	m.lost = func(r *raft_serverpb.RaftMessage) bool {
		return r.RegionId == a && (r.ToPeer.StoreId == 3 || r.FromPeer.StoreId == 3)
	}
	m.cut[3] = false
	m.tick(100)
	m.lost = nil
	m.tick(100)

	require.NotNil(t, third.statusOf(n))
	require.Empty(t, third.statusOf(n).Quarantined)
	require.Empty(t, third.regionOf(n).StartKey)
	require.Equal(t, dumpRegion(t, first.engine), dumpRegion(t, third.engine))
}
