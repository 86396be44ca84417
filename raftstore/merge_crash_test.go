package raftstore_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/pkg/errors"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
)

// The rows M1 to M8 of doc.go's table with a crash between every two of them: one
// store, in turn each of the three, loses its power at every change of its disk and
// after every engine batch of a merge, and comes back with any prefix of its engine.
//
// Method: tell the story once to count its places, then once more for each.
func TestCrashBetweenEveryTwoStepsOfAMerge(t *testing.T) {
	for _, lagging := range []bool{false, true} {
		for store := range uint64(3) {
			all := tellMerge(t, store+1, nowhere, 0, lagging)
			t.Logf("store %d, lagging %v: %d changes of the disk, %d batches", store+1, lagging, all.changes, all.batches)
			require.Greater(t, all.changes, 4)
			require.GreaterOrEqual(t, all.batches, 3)
			for change := 1; change <= all.changes; change++ {
				tellMerge(t, store+1, place{changes: change}, uint64(change), lagging)
			}
			for batch := 1; batch <= all.batches; batch++ {
				tellMerge(t, store+1, place{batches: batch}, uint64(batch), lagging)
			}
		}
	}
}

// powerCut is an engine that loses its power after a batch.
type powerCut struct {
	engine.Engine
	node         *manualNode
	count, limit int
}

func (e *powerCut) Write(b *engine.Batch) (uint64, error) {
	seq, err := e.Engine.Write(b)
	if e.count++; e.count == e.limit {
		e.node.disk.CutAt(e.node.disk.Changes() + 1)
		return seq, errors.New("the power is out")
	}
	return seq, err
}

// tellMerge merges two regions while one store crashes at a place of its own count,
// which begins with the merge. With lagging, store 3 misses the end of the source.
func tellMerge(t *testing.T, crashing uint64, at place, seed uint64, lagging bool) (places place) {
	what := fmt.Sprintf("store %d crashes at %+v, lagging %v", crashing, at, lagging)
	m := newManual(t, 3)
	n := m.nodes[crashing-1]
	cut := &powerCut{node: n}
	n.wrap = func(e engine.Engine) engine.Engine {
		cut.Engine = e
		return cut
	}
	m.bootPair(2)
	m.mustWrite(source, "a0", "1") // all know the first entry of its leader
	if lagging {
		m.lost = func(r *raft_serverpb.RaftMessage) bool { return r.RegionId == source && r.ToPeer.StoreId == 3 }
	}
	for i := range 4 {
		m.mustWrite(source, fmt.Sprintf("a%d", i), "1")
		m.mustWrite(target, fmt.Sprintf("z%d", i), "1")
	}
	m.raise("b", 70)
	before := n.disk.Changes()
	cut.count = 0
	if at.changes > 0 {
		n.disk.CutAt(before + uint64(at.changes))
	}
	if cut.limit = at.batches; at.batches == 0 {
		cut.limit = -1
	}

	m.merge(source, target)
	for i := range 40 {
		if i == 20 { // what is over is durable, and the source's logs go
			for _, n := range m.nodes {
				require.NoError(t, n.engine.Flush(context.Background()))
			}
		}
		m.tick(1)
		if n.failed != nil || n.store.Failure() != nil {
			break
		}
	}
	places = place{changes: int(n.disk.Changes() - before), batches: cut.count}
	require.Equal(t, at == nowhere, n.failed == nil && n.store.Failure() == nil, what)
	if at == nowhere {
		for _, n := range m.nodes {
			require.Equal(t, []uint64{target}, n.log.Regions(), "store %d", n.id)
		}
	}
	if at != nowhere {
		cut.limit = -1
		require.NoError(t, n.store.Close(context.Background()))
		_ = n.log.Close() // its disk is gone
		n.store = nil
		m.tick(int(seed % 80)) // the others go on, or not
		n.disk.Crash(seed)
		n.disk.CutAt(0)
		n.engine.Engine = n.engine.Crash(rand.New(rand.NewPCG(seed, crashing)))
		require.NoError(t, m.open(n), what)
	}
	m.await(what+": a leader", func() bool { return m.leader(target) != nil && (m.leader(source) != nil || m.merged(source)()) })
	m.await(what+": the merge", func() bool {
		if m.merged(source)() {
			return true
		}
		// The command may have been lost with its leader.
		if l := m.leader(source); l != nil && l.regionOf(source) != nil && l.statusOf(source).MergesInto == 0 {
			l.adminFor(l.refOf(source), mergeInto(l.regionOf(target)))
		}
		return false
	})
	m.requireMerged(source, target)
	m.await(what+": a leader of all", func() bool { return m.leader(target) != nil })
	m.mustWrite(target, "a9", "2")
	m.tick(5)
	for _, n := range m.nodes {
		for i := range 4 {
			require.Equal(t, "1", engineGet(t, n.engine, fmt.Sprintf("a%d", i)), "%s: store %d", what, n.id)
			require.Equal(t, "1", engineGet(t, n.engine, fmt.Sprintf("z%d", i)), "%s: store %d", what, n.id)
		}
		require.Equal(t, "2", engineGet(t, n.engine, "a9"), "%s: store %d", what, n.id)
		requireRowsCovered(t, n)
	}
	m.requireFloor("z", 70)
	m.close()
	return places
}
