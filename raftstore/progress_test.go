package raftstore_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/raftstore"
	"github.com/flotillakv/flotilla/raftstore/apply"
)

// newSharing returns a pair of regions that each store applies through one worker.
func newSharing(t *testing.T) *manual {
	m := newManual(t, 3)
	m.config.ApplyWorkers = 1
	return m.bootPair(1)
}

// writeBoth writes to both regions at once, so that the entries share batches.
func (m *manual) writeBoth(times int, value string) {
	m.t.Helper()
	for i := range times {
		a, z := m.writeTo(source, "a", fmt.Sprint(value, i)), m.writeTo(target, "z", fmt.Sprint(value, i))
		m.run()
		require.Equal(m.t, [2]answer{{given: true}, {given: true}}, [2]answer{*a, *z})
	}
	n := m.nodes[0]
	require.Less(m.t, n.storedState(m.t, source).AppliedIndex, n.statusOf(source).Applied, "the state is outdated")
}

func (n *manualNode) progress(t *testing.T) apply.Progress {
	view := n.engine.Snapshot()
	defer view.Close()
	progress, err := apply.ReadProgress(view)
	require.NoError(t, err)
	return progress
}

func TestAStoreResumesAtTheIndexOfItsData(t *testing.T) {
	for _, killed := range []bool{true, false} {
		m := newSharing(t)
		n := m.nodes[0]
		m.writeBoth(5, "v")
		applied := n.statusOf(source).Applied
		if !killed {
			require.NoError(t, n.store.Close(t.Context()))
		}
		require.NoError(t, n.engine.Flush(t.Context()))
		m.stop(n)
		require.Equal(t, killed, len(n.progress(t)) > 0)
		require.NoError(t, m.open(n))
		require.Equal(t, applied, n.statusOf(source).Applied)
		require.Equal(t, applied, n.storedState(t, source).AppliedIndex)
		require.Empty(t, n.progress(t))
	}
}

// The log may be compacted beyond the durable apply state, as far as a progress row.
func TestAStoreStartsAfterItsLogHasPassedTheApplyState(t *testing.T) {
	m := newSharing(t)
	n := m.nodes[0]
	m.writeBoth(40, "v")
	require.NoError(t, n.engine.Flush(t.Context()))
	m.tick(20)
	require.Positive(t, n.store.Status().Counters.Compactions)
	m.stop(n) // the engine loses the batch of the CompactLog entry
	require.NotEmpty(t, n.progress(t))
	require.NoError(t, m.open(n))
	m.await("a leader", func() bool { return m.leader(source) != nil })
	m.tick(10)
	m.check()
	require.Empty(t, n.statusOf(source).Quarantined)
	require.Equal(t, "v39", engineGet(t, n.engine, "a"))
}

func TestReplicasHashAlikeHoweverTheyBatch(t *testing.T) {
	m := newManual(t, 3)
	m.config.ApplyWorkers = 1
	m.adjust = func(o *raftstore.Options) { o.Config.ApplyWorkers = 1 + int(o.StoreID)/3 }
	m.bootPair(1).writeBoth(5, "v")
	m.tick(5)
	m.check()
	for _, n := range m.nodes {
		require.Empty(t, n.statusOf(source).Quarantined, "store %d", n.id)
		require.False(t, n.statusOf(source).Inconsistent, "store %d", n.id)
	}
}
