package raftstore_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/raftstore"
)

// bootSteady returns three stores after five writes, which no tick has followed. The followers
// know that four of them are committed.
func bootSteady(t *testing.T) (m *manual, leader, follower *manualNode) {
	m = newSplitting(t, 3).boot()
	m.tick(4)
	for i := range 5 {
		a := m.nodes[0].submit(put("k", fmt.Sprint(i)))
		m.run()
		require.Equal(t, answer{given: true}, *a, "a write waits for no tick")
	}
	return m, m.nodes[0], m.nodes[1]
}

func TestAFollowerAppliesItsEntriesTogetherAtTheNextTick(t *testing.T) {
	m, leader, follower := bootSteady(t)
	last, batches := leader.status().Applied, follower.store.Status().Counters.EngineWrites
	require.Equal(t, last-1, follower.status().Committed)
	require.Equal(t, last-5, follower.status().Applied)

	follower.store.Tick()
	m.run()
	require.Equal(t, last-1, follower.status().Applied)
	require.Equal(t, batches+1, follower.store.Status().Counters.EngineWrites)
	require.Equal(t, last, follower.status().Durable, "the tick has delivered the news of the last sync")
}

func TestAFollowerAppliesAtOnceForARead(t *testing.T) {
	for name, lastApplied := range map[string]uint64{"it asks its leader": 0, "the client names the index": 1} {
		t.Run(name, func(t *testing.T) {
			m, leader, follower := bootSteady(t)
			read, want, got := raftstore.Read{}, "4", ""
			if lastApplied != 0 {
				read.Index, want = leader.status().Applied-1, "3"
			}
			follower.store.SubmitRead(replicaRef, read, func(view *raftstore.Snapshot, err error) {
				require.NoError(t, err)
				defer view.Close()
				value, _, err := view.Get(engine.Raw, []byte("k"))
				require.NoError(t, err)
				got = string(value)
			})
			m.run()
			require.Equal(t, want, got)
		})
	}
}

func TestAFollowerAppliesAtOnceBeforeAnAdminEntry(t *testing.T) {
	m, leader, follower := bootSteady(t)
	last := leader.status().Applied
	m.cut[3] = true
	leader.hangs = true // so the split reaches the follower, and is not committed
	m.split(leader, leader.regionOf(1), "m")
	m.run()
	require.Equal(t, last, follower.status().Applied)
}

// With one follower left, the leader's own sync is what commits an entry.
func TestALeaderThatSyncsLastWaitsForNoTick(t *testing.T) {
	m, leader, _ := bootSteady(t)
	m.cut[3], leader.hangs = true, true
	a := leader.submit(put("k", "v"))
	m.run()
	require.False(t, a.given)
	leader.hangs = false
	m.run()
	require.Equal(t, answer{given: true}, *a)
}

// The leader applies an entry only after its own sync, even if both followers have it.
func TestALeaderThatSyncsAfterTheCommitWaitsForNoTick(t *testing.T) {
	m, leader, _ := bootSteady(t)
	leader.hangs = true
	a := leader.submit(put("k", "v"))
	m.run()
	leader.hangs = false
	m.run()
	require.Equal(t, answer{given: true}, *a)
}

// A follower whose window is full gets the rest as soon as it acknowledges, although all is committed.
func TestASlowFollowerCatchesUpWithoutATick(t *testing.T) {
	m, leader, follower := bootSteady(t)
	follower.hangs = true
	for range 300 {
		leader.submit(put("k", "v"))
		m.run()
	}
	require.Less(t, follower.status().Last, leader.status().Last)
	follower.hangs = false
	m.run()
	require.Equal(t, leader.status().Last, follower.status().Last)
}

// A starting store is ready when its replicas are within 128 entries of their leaders.
func TestAFollowerDelaysFewEntries(t *testing.T) {
	m, leader, follower := bootSteady(t)
	for range 300 {
		leader.submit(put("k", "v"))
		m.run()
		require.Less(t, leader.status().Applied-follower.status().Applied, uint64(100))
	}
}
