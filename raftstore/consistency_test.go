package raftstore_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/raftstore"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// spoil changes a row behind the back of everybody.
func (n *manualNode) spoil(t *testing.T, key, value string) {
	batch := &engine.Batch{}
	if value == "" {
		batch.Delete(engine.Raw, []byte(key))
	} else {
		batch.Put(engine.Raw, []byte(key), []byte(value))
	}
	_, err := n.engine.Write(batch)
	require.NoError(t, err)
}

// check runs a consistency check of region 1 to its end.
func (m *manual) check() {
	m.t.Helper()
	leader := m.leader(1)
	before := leader.store.Status().Counters.Checks
	leader.store.CheckConsistency(1)
	m.await("the verdict", func() bool { return leader.store.Status().Counters.Checks > before })
	m.tick(10)
}

// rebuild does the scheduler's part: the replica on a store is replaced.
func (m *manual) rebuild(n *manualNode, id uint64) {
	m.t.Helper()
	m.change(m.leader(1), removePeer, n.status().Peer, n.id)
	m.await("the replica destroyed", func() bool { return len(n.store.Status().Regions) == 0 && len(n.log.Regions()) == 0 })
	m.change(m.leader(1), addLearner, id, n.id)
	m.await("the replica rebuilt", func() bool {
		status := n.store.Status().Regions
		return len(status) == 1 && status[0].Applied == m.leader(1).status().Applied
	})
	m.change(m.leader(1), addVoter, id, n.id)
}

func TestReplicasThatHoldTheSameAreLeftAlone(t *testing.T) {
	m := newManual(t, 3).boot()
	m.write(m.nodes[0], "k", "v")
	for range 3 {
		m.check()
	}
	for _, n := range m.nodes {
		require.Empty(t, n.status().Quarantined)
		require.False(t, n.status().Inconsistent)
		require.EqualValues(t, 3, n.store.Status().Counters.Checks, "every replica hears the verdict")
	}
}

// A row that one replica holds differently is found; the replica is quarantined and is
// rebuilt from the others.
func TestAReplicaThatDiffersIsReplaced(t *testing.T) {
	for name, value := range map[string]string{"another value": "w", "a row that is gone": ""} {
		for _, which := range []uint64{1, 3} { // the leader, and a follower
			m := newSplitting(t, 3).withSnapshots().boot()
			m.write(m.nodes[0], "k", "v")
			m.write(m.nodes[0], "l", "v")
			m.tick(10)
			damaged := m.nodes[which-1]
			damaged.spoil(t, "k", value)
			m.check()
			what := name
			require.Contains(t, damaged.status().Quarantined, "not those of the other replicas", what)
			require.NotEqual(t, damaged, m.leader(1), what)
			for _, n := range m.nodes {
				require.NoError(t, n.failed)
				require.Equal(t, n == damaged, n.status().Quarantined != "", what)
			}
			read, err := m.read(m.leader(1), m.leader(1).refOf(1), "k")
			require.NoError(t, err)
			require.Equal(t, "v", read)
			_, err = damaged.store.Snapshot(t.Context(), damaged.refOf(1))
			require.ErrorAs(t, err, new(*region.NotLeader), what)

			nextHeartbeat := func() (last *pdpb.StoreStats) {
				m.tick(int(m.config.StoreHeartbeatInterval.Std() / m.config.TickInterval.Std()))
				for _, s := range m.ids.stores {
					if s.StoreId == which {
						last = s
					}
				}
				return last
			}
			require.EqualValues(t, 1, extpb.StoreStats(nextHeartbeat()).Vitals().Quarantined, "this outlasts a quick repair")
			m.reopen(damaged)
			require.Contains(t, damaged.status().Quarantined, "not those of the other replicas", "a restart heals nothing")
			require.Equal(t, []uint64{1}, nextHeartbeat().DamagedRegionsId, "the scheduler is told")

			m.rebuild(damaged, 900+which)
			require.Equal(t, "v", engineGet(t, damaged.engine, "k"), what)
			m.check()
			for _, n := range m.nodes {
				require.Empty(t, n.status().Quarantined, what)
			}
		}
	}
}

// Two replicas cannot outvote each other: both stay, and the store raises an alarm.
func TestWithoutAMajorityNobodyIsThrownAway(t *testing.T) {
	m := newManual(t, 3).boot()
	m.write(m.nodes[0], "k", "v")
	m.tick(10)
	m.nodes[1].spoil(t, "k", "w")
	m.nodes[2].spoil(t, "k", "x")
	m.check()
	for _, n := range m.nodes {
		require.Empty(t, n.status().Quarantined)
		require.True(t, n.status().Inconsistent, "store %d", n.id)
	}
	m.write(m.nodes[0], "l", "v")

	m.nodes[1].spoil(t, "k", "v")
	m.check()
	require.NotEmpty(t, m.nodes[2].status().Quarantined)
	for _, n := range m.nodes[:2] {
		require.False(t, n.status().Inconsistent, "the alarm is over")
	}
}

// Whenever the power goes during a check, of the store that differs or of the leader, the
// right replica is quarantined: in this check or in the next one.
func TestACheckSurvivesCrashes(t *testing.T) {
	for _, differs := range []uint64{1, 3} {
		for _, crashes := range []uint64{1, 2, 3} {
			for steps := range 14 {
				what := fmt.Sprintf("store %d differs, %d crashes after %d steps", differs, crashes, steps)
				m := newManual(t, 3).boot()
				m.write(m.nodes[0], "k", "v")
				m.tick(10)
				damaged := m.nodes[differs-1]
				damaged.spoil(t, "k", "w")
				for _, n := range m.nodes {
					require.NoError(t, n.engine.Flush(t.Context()))
				}
				m.nodes[0].store.CheckConsistency(1)
				for _, n := range m.nodes {
					n.store.Tick()
				}
				for range steps {
					m.step()
				}
				m.crash(m.nodes[crashes-1], uint64(steps))
				m.tick(100)
				m.await("a leader", func() bool { return m.leader(1) != nil })
				if damaged.status().Quarantined == "" {
					m.check()
				}
				for _, n := range m.nodes {
					require.NoError(t, n.failed, what)
					require.Equal(t, n == damaged, n.status().Quarantined != "", what)
				}
				m.close()
			}
		}
	}
}

// A region that is split while it is checked is not judged; its parts are.
func TestASplitEndsACheck(t *testing.T) {
	m := newSplitting(t, 3).boot()
	m.write(m.nodes[0], "k", "v")
	m.tick(10)
	m.nodes[2].spoil(t, "k", "w")
	leader := m.nodes[0]
	leader.idles = true // its own hash is late
	m.nodes[1].idles = true
	leader.store.CheckConsistency(1)
	m.tick(4)
	m.split(leader, leader.region(), "c")
	m.tick(10)
	leader.idles, m.nodes[1].idles = false, false
	m.tick(20)
	for _, n := range m.nodes {
		require.Len(t, n.store.Status().Regions, 2)
		for _, r := range n.store.Status().Regions {
			require.Empty(t, r.Quarantined)
		}
	}
	m.check()
	require.NotEmpty(t, m.nodes[2].statusOf(1).Quarantined, "it has the key")
	for _, r := range m.nodes[2].store.Status().Regions {
		require.Equal(t, r.ID == 1, r.Quarantined != "")
	}
}

// A region that is closed for a merge is not checked: its log stands still until the
// target has it.
func TestAClosedRegionIsNotChecked(t *testing.T) {
	m := newManual(t, 3).bootPair(1)
	m.mustWrite(source, "a", "1")
	held := true
	m.lost = func(r *raft_serverpb.RaftMessage) bool { return held && r.RegionId == target }
	m.merge(source, target)
	m.run()
	leader := m.leader(source)
	require.NotZero(t, leader.statusOf(source).MergesInto)
	last := leader.statusOf(source).Last
	leader.store.CheckConsistency(source)
	m.tick(3)
	require.Equal(t, last, leader.statusOf(source).Last)
	held = false
	m.await("the merge", m.merged(source))
	m.requireMerged(source, target)
}

// A replica that gets its rows from a quarantined replica is quarantined too.
func TestDamageIsMergedAndSplitWithItsRegion(t *testing.T) {
	m := newManual(t, 3).bootPair(1)
	m.mustWrite(source, "a", "1")
	m.mustWrite(target, "n", "1")
	m.tick(10)
	damaged := m.nodes[2]
	damaged.spoil(t, "a", "2")
	m.leader(source).store.CheckConsistency(source)
	m.await("the verdict", func() bool { return damaged.statusOf(source).Quarantined != "" })
	m.begin(source, target)
	m.await("the merge", m.merged(source))
	require.Contains(t, damaged.statusOf(target).Quarantined, "which it has taken over")
	m.mustWrite(target, "a", "3")
	m.reopen(damaged)
	require.Contains(t, damaged.statusOf(target).Quarantined, "which it has taken over")
}

// Every region has its turn within the interval, asleep as it is, and sleeps on.
func TestEveryRegionIsCheckedWithinTheInterval(t *testing.T) {
	m := newSplitting(t, 3)
	m.config.ConsistencyCheckCycle, m.config.HibernateAfter = quantity.Minute, quantity.Second
	m.boot()
	for _, key := range []string{"d", "g", "m"} {
		m.split(m.nodes[0], m.nodes[0].store.RegionFor([]byte("z")), key)
		m.tick(10)
	}
	m.tick(200)
	asleep := func() bool {
		return !slices.ContainsFunc(m.nodes[0].store.Status().Regions, func(r raftstore.RegionStatus) bool { return !r.Asleep })
	}
	m.await("sleep", asleep)
	m.nodes[2].spoil(t, "e", "from nowhere")
	before := m.nodes[0].store.Status().Counters
	awake := 0
	for range int(m.config.ConsistencyCheckCycle.Std() / m.config.TickInterval.Std()) {
		if m.tick(1); !asleep() {
			awake++
		}
	}
	after := m.nodes[0].store.Status().Counters
	require.EqualValues(t, 4, after.Checks-before.Checks)
	require.Less(t, awake, 4*80, "of 3000 ticks")
	for _, r := range m.nodes[2].store.Status().Regions {
		require.Equal(t, m.nodes[2].store.RegionFor([]byte("e")).Id == r.ID, r.Quarantined != "")
	}
}

// unreadable is an engine with a damaged row.
type unreadable struct {
	engine.Engine
	key string
}

func (e *unreadable) Snapshot() engine.Snapshot { return &unreadableView{e.Engine.Snapshot(), e.key} }

type unreadableView struct {
	engine.Snapshot
	key string
}

func (v *unreadableView) Get(cf engine.CF, key []byte) ([]byte, bool, error) {
	if string(key) == v.key {
		return nil, false, &engine.Corrupt{Where: "family raw", What: "planted"}
	}
	return v.Snapshot.Get(cf, key)
}

func (v *unreadableView) Iterator(cf engine.CF, o engine.IterOptions) engine.Iterator {
	return &unreadableIterator{Iterator: v.Snapshot.Iterator(cf, o), key: v.key}
}

type unreadableIterator struct {
	engine.Iterator
	key string
}

func (it *unreadableIterator) Value() ([]byte, error) {
	if string(it.Key()) == it.key {
		return nil, &engine.Corrupt{Where: "family raw", What: "planted"}
	}
	return it.Iterator.Value()
}

// A row that cannot be read is never "not found". The client is asked to retry, and finds
// another replica; the store goes on.
func TestADamagedRowTakesItsReplicaOutOfService(t *testing.T) {
	for _, which := range []uint64{1, 3} {
		m := newManual(t, 3)
		damaged := m.nodes[which-1]
		damaged.wrap = func(e engine.Engine) engine.Engine { return &unreadable{e, "k"} }
		m.boot()
		m.write(m.nodes[0], "k", "v")
		m.write(m.nodes[0], "l", "v")
		m.tick(10)
		ref := damaged.refOf(1)
		ref.Replica = true
		_, err := m.read(damaged, ref, "k")
		require.ErrorAs(t, err, new(*region.Busy), "store %d", which)
		value, err := m.read(damaged, ref, "l")
		require.NoError(t, err)
		require.Equal(t, "v", value, "other rows are well")
		m.await("it is found", func() bool { return damaged.status().Quarantined != "" })
		m.await("another leader", func() bool { return m.leader(1) != nil && m.leader(1) != damaged })
		value, err = m.read(m.leader(1), m.leader(1).refOf(1), "k")
		require.NoError(t, err)
		require.Equal(t, "v", value)
		require.NoError(t, damaged.failed)
	}
}

// A region's only replica cannot be compared with another.
func TestADamagedRowWithoutOtherReplicasIsAnAlarm(t *testing.T) {
	m := newManual(t, 1)
	n := m.nodes[0]
	n.wrap = func(e engine.Engine) engine.Engine { return &unreadable{e, "k"} }
	m.boot()
	m.write(n, "k", "v")
	m.check()
	require.True(t, n.status().Inconsistent)
	require.Empty(t, n.status().Quarantined)
	m.write(n, "l", "v")
	_, err := m.read(n, n.refOf(1), "k")
	require.ErrorAs(t, err, new(*region.Busy))
}
