package raftstore_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/raftstore"
	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/keys"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// writeAt writes through the leader of the region that holds key.
func (m *manual) writeAt(key string, w *raftstore.Write) {
	m.t.Helper()
	for _, n := range m.nodes {
		if n.store != nil && !m.cut[n.id] && n.leads(key) {
			var a answer
			n.store.Submit(refTo(n.store.RegionFor([]byte(key))), w, func(err error) { a = answer{true, err} })
			m.run()
			require.Equal(m.t, answer{given: true}, a)
			return
		}
	}
	m.t.Fatalf("nobody leads %q", key)
}

// raise deletes key, and raises the floor of its region by the same write. It also raises the
// reset time to twice the floor, so every test of floors also tests reset times.
func (m *manual) raise(key string, floor uint64) {
	m.t.Helper()
	m.writeAt(key, &raftstore.Write{Floor: floor, ResetTime: 2 * floor, Ops: []engine.Op{{CF: engine.Raw, Key: []byte(key), Delete: true}}})
	if m.deletedAt == nil {
		m.deletedAt = make(map[string]uint64)
	}
	m.deletedAt[key] = max(m.deletedAt[key], 2*floor)
}

func (n *manualNode) storedState(t *testing.T, id uint64) *apply.State {
	t.Helper()
	view := n.engine.Snapshot()
	defer view.Close()
	value, _, err := view.Get(engine.Local, keys.ApplyStateKey(id))
	require.NoError(t, err)
	state, err := apply.DecodeApplyState(value)
	require.NoError(t, err)
	return state
}

// requireFloor checks the floor of the region that holds key, in a view and in the engine of
// every store that can be reached.
func (m *manual) requireFloor(key string, want uint64) {
	m.t.Helper()
	for _, n := range m.nodes {
		if m.cut[n.id] {
			continue
		}
		ref, read := refTo(n.store.RegionFor([]byte(key))), false
		ref.Replica = true
		m.await("a read", func() bool {
			n.store.SubmitRead(ref, raftstore.Read{}, func(view *raftstore.Snapshot, err error) {
				if read = read || err == nil; err == nil {
					view.Close()
					require.Equal(m.t, want, view.Floor(), "a view of %q on store %d", key, n.id)
					require.Equal(m.t, 2*want, view.ResetTime(), "a view of %q on store %d", key, n.id)
					deletedAt, _ := view.DeletedAfter([]byte(key), 0)
					require.GreaterOrEqual(m.t, deletedAt, m.deletedAt[key], "a view of %q on store %d", key, n.id)
				}
			})
			m.run()
			return read
		})
		require.Equal(m.t, want, n.storedState(m.t, ref.Region).Floor, "the state of %q on store %d", key, n.id)
		require.Equal(m.t, 2*want, n.storedState(m.t, ref.Region).ResetTime, "the state of %q on store %d", key, n.id)
	}
}

// watchFloors fails the test if a store writes a floor that it has not published yet.
func (m *manual) watchFloors() *manual {
	m.adjust = func(o *raftstore.Options) {
		n := m.nodes[o.StoreID-1]
		o.Events.OnBatch = func(b *engine.Batch) {
			for _, op := range b.Ops() {
				id, kind, ok := keys.ParseRegion(op.Key)
				if op.CF != engine.Local || !ok || kind != keys.ApplyState || op.Delete {
					continue
				}
				state, err := apply.DecodeApplyState(op.Value)
				require.NoError(m.t, err)
				if status := n.statusOf(id); status != nil {
					require.GreaterOrEqual(m.t, status.Floor, state.Floor, "region %d on store %d", id, n.id)
					require.GreaterOrEqual(m.t, status.ResetTime, state.ResetTime, "region %d on store %d", id, n.id)
				}
			}
		}
	}
	return m
}

func TestAFloorOnlyGrowsAndSurvivesRestarts(t *testing.T) {
	m := newManual(t, 3).watchFloors().boot()
	m.requireFloor("k", 0)
	m.raise("k", 70)
	m.raise("k", 60)
	m.requireFloor("k", 70)
	for _, crash := range []bool{true, false} { // the log brings it back; the engine has it
		for _, n := range m.nodes {
			m.restart(n, crash)
		}
		m.requireFloor("k", 70)
	}
}

func TestEveryPartOfASplitInheritsTheFloor(t *testing.T) {
	m := newSplitting(t, 3).watchFloors().boot()
	m.raise("k", 70)
	m.split(m.nodes[0], m.nodes[0].store.Regions()[0], "f", "m")
	m.tick(3)
	m.raise("g", 80)
	for range 2 {
		m.requireFloor("a", 70)
		m.requireFloor("g", 80)
		m.requireFloor("z", 70)
		m.writeAt("a", put("a", "the next apply state keeps it"))
		m.requireFloor("a", 70)
		for _, n := range m.nodes {
			m.restart(n, n.id == 2)
		}
		m.tick(3)
	}
}

// The first entry of a new region rewrites its state, but a store may restart before that.
func TestASplitStoresTheResetTimeOfANewRegion(t *testing.T) {
	m := newSplitting(t, 3).boot()
	m.raise("k", 70)
	m.lost = func(r *raft_serverpb.RaftMessage) bool { return r.RegionId > 1 }
	n := m.nodes[0]
	m.split(n, n.store.Regions()[0], "m")
	m.run()
	require.Len(t, n.store.Regions(), 2)
	for _, r := range n.store.Regions() {
		require.EqualValues(t, 140, n.storedState(t, r.Id).ResetTime)
	}
}

func TestAMergeTakesTheLargerFloor(t *testing.T) {
	for _, floors := range [][2]uint64{{80, 70}, {70, 80}, {80, 0}} {
		m := newManual(t, 3).watchFloors().bootPair(2)
		// Store 3 learns the source's floor from the entries in the target's log.
		m.mustWrite(source, "a", "1")
		m.lost = func(r *raft_serverpb.RaftMessage) bool { return r.RegionId == source && r.ToPeer.StoreId == 3 }
		m.raise("a", floors[0])
		m.raise("z", floors[1])
		m.merge(source, target)
		m.await("the merge", m.merged(source))
		m.requireFloor("a", 80)
	}
}

func TestASnapshotCarriesTheFloor(t *testing.T) {
	m := newManual(t, 3).withSnapshots().watchFloors().boot()
	m.cut[3] = true
	m.raise("k", 70)
	m.missMuch(64, 300)
	m.cut[3] = false
	m.await("the snapshot", m.caughtUp)
	m.requireFloor("k", 70)
}

func TestAReplicaThatACandidateSuppliesHasTheFloor(t *testing.T) {
	m := newSplitting(t, 3).withSnapshots().watchFloors().boot()
	m.raise("b", 70)
	m.lost = func(r *raft_serverpb.RaftMessage) bool { return r.RegionId > 1 }
	m.missSplit()
	m.cut[1], m.lost = true, nil
	m.await("a leader of the new region", func() bool { return m.nodes[1].leads("a") || m.nodes[2].leads("a") })
	m.tick(5)
	m.requireFloor("a", 70)
}

// A reader may be held up just before it takes the engine's view. If the view then lacks a
// row, it must have the floor, even if another region has deleted the row.
func TestAViewThatShowsADeletionHasItsFloor(t *testing.T) {
	for _, split := range []bool{false, true} {
		t.Run(fmt.Sprint("split=", split), func(t *testing.T) {
			m := newSplitting(t, 3).boot()
			n := m.nodes[0]
			m.writeAt("a", put("a", "old"))
			m.tick(2)
			n.engine.onSnapshot = func() {
				n.engine.onSnapshot = nil
				if split {
					m.split(n, n.store.Regions()[0], "m")
					m.run()
				}
				m.raise("a", 70)
			}
			err := errors.New("no answer")
			n.store.SubmitRead(firstRef, raftstore.Read{}, func(view *raftstore.Snapshot, e error) {
				if err = e; e == nil {
					view.Close()
					require.EqualValues(t, 70, view.Floor())
					require.EqualValues(t, 140, view.ResetTime())
				}
			})
			m.run()
			require.Equal(t, "absent", engineGet(t, n.engine, "a"))
			if split {
				require.ErrorAs(t, err, new(*region.EpochNotMatch))
			} else {
				require.NoError(t, err)
			}
		})
	}
}

func TestAReplicaWithAnotherFloorIsFound(t *testing.T) {
	t.Run("floor", func(t *testing.T) { requireOddStateFound(t, func(s *apply.State) { s.Floor-- }) })
	t.Run("reset time", func(t *testing.T) { requireOddStateFound(t, func(s *apply.State) { s.ResetTime-- }) })
}

func requireOddStateFound(t *testing.T, change func(*apply.State)) {
	m := newManual(t, 3).boot()
	m.raise("k", 70)
	m.tick(3)
	odd := m.nodes[2]
	state := odd.storedState(t, 1)
	change(state)
	value, err := apply.EncodeApplyState(state)
	require.NoError(t, err)
	batch := &engine.Batch{}
	batch.Put(engine.Local, keys.ApplyStateKey(1), value)
	_, err = odd.engine.Write(batch)
	require.NoError(t, err)
	m.reopen(odd)
	m.tick(3)
	m.check()
	for _, n := range m.nodes {
		require.Equal(t, n == odd, n.status().Quarantined != "", "store %d", n.id)
	}
}

func TestAConditionalDeleteOfADamagedRowQuarantinesTheReplica(t *testing.T) {
	for _, which := range []uint64{1, 3} { // the leader, and a follower
		m := newManual(t, 3)
		damaged := m.nodes[which-1]
		damaged.wrap = func(e engine.Engine) engine.Engine { return &unreadable{e, "k"} }
		m.boot()
		m.writeAt("k", put("k", "v"))
		m.writeAt("k", &raftstore.Write{Unchanged: []engine.Op{{CF: engine.Raw, Key: []byte("k"), Value: []byte("v")}}})
		m.await("the quarantine", func() bool { return damaged.status().Quarantined != "" })
		require.NoError(t, damaged.failed)
		require.Equal(t, "absent", engineGet(t, m.nodes[1].engine, "k"))
	}
}

// beforeRanges is an engine that calls a function before it deletes a range of versions.
type beforeRanges struct {
	engine.Engine
	call func()
}

func (e *beforeRanges) DeleteRange(cf engine.CF, from, to []byte) (uint64, error) {
	if cf == engine.Write {
		e.call()
	}
	return e.Engine.DeleteRange(cf, from, to)
}

// Neither a reader nor a store that has crashed may find the rows deleted and the old reset time.
func TestTheResetTimeIsPublishedAndStoredBeforeTheDeletion(t *testing.T) {
	m := newManual(t, 3)
	n := m.nodes[2]
	var published uint64
	var stored *apply.State
	n.wrap = func(e engine.Engine) engine.Engine {
		return &beforeRanges{e, func() { published, stored = n.status().ResetTime, n.storedState(t, 1) }}
	}
	m.boot()
	m.writeAt("k", &raftstore.Write{ResetTime: 70, Ranges: []engine.Range{{CF: engine.Write, From: []byte("k")}}})
	m.await("the deletion", func() bool { return stored != nil })
	require.EqualValues(t, 70, published)
	require.EqualValues(t, 70, stored.ResetTime)
	require.Equal(t, n.status().Applied-1, stored.AppliedIndex, "a crash repeats the entry")
}
