package raftstore_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/raftstore"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// On every path Fresh is called when the engine shows what was acknowledged, and before
// the view is taken.
func TestFreshIsCalledBetweenFreshnessAndView(t *testing.T) {
	for name, c := range map[string]struct {
		node  int // that is read from
		lease bool
		lags  bool // the write is not applied yet when the read comes
	}{
		"lease":                           {lease: true},
		"lease, and waits for the engine": {lease: true, lags: true},
		"quorum":                          {},
		"replica":                         {node: 1, lease: true},
	} {
		t.Run(name, func(t *testing.T) {
			m := newManual(t, 3)
			if !c.lease {
				m.config.Lease = 0
			}
			m.boot()
			m.tick(2)
			n := m.nodes[c.node]
			n.lags = c.lags
			written := m.nodes[0].submit(put("k", "v"))
			m.run()
			require.Equal(t, !c.lags, written.given)
			var steps []string
			record := func(step string) {
				steps = append(steps, step+" "+engineGet(t, n.engine.Engine, "k"))
			}
			n.engine.onSnapshot = func() { record("view") }
			peerReads := n.store.Status().Counters.PeerReads
			n.store.SubmitRead(region.Ref{Region: 1, Epoch: firstRef.Epoch, Replica: c.node > 0}, raftstore.Read{Fresh: func() { record("fresh") }},
				func(view *raftstore.Snapshot, err error) {
					require.NoError(t, err)
					view.Close()
					record("done")
				})
			m.run()
			if c.lags {
				require.Empty(t, steps)
				n.lags = false
				m.run()
			}
			n.engine.onSnapshot = nil
			require.Equal(t, []string{"fresh v", "view v", "done v"}, steps)
			require.Equal(t, name == "lease", n.store.Status().Counters.PeerReads == peerReads)
		})
	}
}

// A replica that was given an index does not ask the leader, and answers as soon as it has applied it.
func TestAReplicaWaitsForTheIndexOfItsRead(t *testing.T) {
	m := newManual(t, 3).boot()
	m.tick(2)
	follower := m.nodes[1]
	follower.lags = true
	m.write(m.nodes[0], "k", "v")
	m.tick(3) // the follower hears of the commit
	ref, index := firstRef, m.nodes[0].status().Committed
	ref.Replica = true
	for lag, want := range []string{"v", "absent"} { // one entry back, and what was applied before is enough
		got := "no answer"
		before := follower.store.Status().Counters
		follower.store.SubmitRead(ref, raftstore.Read{Index: index - uint64(lag)}, func(view *raftstore.Snapshot, err error) {
			require.NoError(t, err)
			view.Close()
			got = engineGet(t, follower.engine.Engine, "k")
		})
		m.run()
		after := follower.store.Status().Counters
		require.Equal(t, before.ReadRounds, after.ReadRounds, "the leader was asked")
		if lag == 0 {
			require.Equal(t, "no answer", got)
			continue
		}
		require.Equal(t, want, got)
	}
	follower.lags = false
	m.run()
	require.EqualValues(t, 2, follower.store.Status().Counters.ReplicaReads)
}

// A read that follows a write's answer finds the write applied, and need not go through the peer.
func TestAnAcknowledgedWriteIsReadByLease(t *testing.T) {
	m := newManual(t, 3).boot()
	m.tick(2)
	leader := m.nodes[0].store
	read := false
	leader.Submit(firstRef, put("k", "v"), func(err error) {
		require.NoError(t, err)
		view, err := leader.ReadByLease(firstRef, raftstore.Read{})
		require.NoError(t, err)
		require.NotNil(t, view, "the applied index comes after the answer")
		view.Close()
		read = true
	})
	m.run()
	require.True(t, read)
}

// TestLeadershipIsTold follows a leader that transfers its leadership and regains it.
func TestLeadershipIsTold(t *testing.T) {
	m := newManual(t, 3).start()
	var told []uint64
	m.nodes[0].store.OnLead(func(region, term uint64) {
		require.EqualValues(t, 1, region)
		told = append(told, term)
	})
	for _, n := range m.nodes {
		require.NoError(t, n.store.Bootstrap(firstRegion(3), n.id == 1))
	}
	m.run()
	m.tick(2)
	for _, to := range []uint64{2, 1} {
		m.nodes[m.leader(1).id-1].admin(transferTo(100+to, to))
		m.run()
		require.Equal(t, to, m.leader(1).id)
	}
	require.Equal(t, []uint64{6, 0, 8}, told)
}

// followerFunc hears of operations.
type followerFunc func([]engine.Op)

func (f followerFunc) Applied(ops []engine.Op)        { f(ops) }
func (f followerFunc) Replaced(from, to []byte) error { return nil }

// A reader that finds its region fresh finds the rows in memory as fresh: they follow
// before the applied index moves, and that moves before the write is answered.
func TestRowsAreFollowedBeforeTheyCountAsApplied(t *testing.T) {
	m := newManual(t, 1)
	var steps []string
	var index uint64
	record := func(step string) {
		if index > 0 {
			steps = append(steps, fmt.Sprintf("%s at %d", step, m.nodes[0].status().Applied-index))
		}
	}
	m.adjust = func(o *raftstore.Options) {
		o.Follow = raftstore.Follow{CF: engine.Lock, Follower: followerFunc(func(ops []engine.Op) {
			record(fmt.Sprintf("%d followed", len(ops)))
		})}
	}
	m.boot()
	index = m.nodes[0].status().Applied
	m.nodes[0].store.Submit(firstRef, &raftstore.Write{Ops: []engine.Op{
		{CF: engine.Raw, Key: []byte("a")}, {CF: engine.Lock, Key: []byte("a")},
	}}, func(err error) {
		require.NoError(t, err)
		record("answered")
	})
	m.run()
	require.Equal(t, []string{"1 followed at 0", "answered at 1"}, steps)
}

// The source of a merge loses its leader without an election.
func TestAMergedRegionIsLedNoMore(t *testing.T) {
	m := newManual(t, 3).bootPair(1)
	told := map[uint64][]uint64{}
	m.leader(source).store.OnLead(func(region, term uint64) { told[region] = append(told[region], term) })
	m.begin(source, target)
	m.await("the merge", m.merged(source))
	require.Equal(t, map[uint64][]uint64{source: {0}}, told)
}
