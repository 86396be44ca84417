package gc_test

import (
	"cmp"
	"context"
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/scheduler/gc/safepoint"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

func (w *world) shorten(id int, life time.Duration, follow bool) {
	w.givenUp[id] = w.mayGiveUp(id)
	w.keyspaces[id].Life, w.keyspaces[id].FollowCompaction = life, follow
}

// mayGiveUp returns the latest safe point that the settings of a keyspace have ever allowed.
func (w *world) mayGiveUp(id int) uint64 {
	k, limit := w.keyspaces[id], w.givenUp[id]
	if k.Life != 0 {
		limit = max(limit, w.ago(k.Life-time.Millisecond))
	}
	if k.FollowCompaction {
		limit = max(limit, min(w.uncompacted, w.ago(5*time.Minute-time.Millisecond)))
	}
	return limit
}

func (w *world) readUncompacted(context.Context, uint32) (uint64, error) {
	if w.unreadable || w.fault() {
		return 0, errFault
	}
	return w.uncompacted, nil
}

// checkKeyspaces is the part of check that concerns the safe points of keyspaces.
func (w *world) checkKeyspaces() {
	var s safepoint.State
	require.NoError(w.t, json.Unmarshal([]byte(cmp.Or(w.value(storage.GCKeyspacesPath), "[]")), &s.Keyspaces))

	for id, old := range w.points {
		k := s.Keyspace(uint32(id))
		require.GreaterOrEqual(w.t, max(k.At, w.durable.GC), old, "a keyspace's safe point has gone back")
		require.LessOrEqual(w.t, k.At, w.mayGiveUp(id), "a version within its keyspace's history is given up")
		for _, h := range w.holds {
			require.True(w.t, h.Expires <= w.last || k.At <= max(old, h.At), "a keyspace has passed %v", &h)
		}
		for start := range w.locks {
			require.Greater(w.t, start, k.CollectPoint(), "stores may delete under a lock")
		}
		w.points[id] = k.At
	}
}

func (w *world) keyspaceBlocker(id uint32) *safepoint.Blocker {
	s := w.status()
	return s.KeyspaceBlocker(id, life)
}

func TestAKeyspaceHasRoundsOfItsOwn(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		w.keyspaces[1].Prefix = "\xff/"
		w.lead()
		w.shorten(1, time.Minute, false)
		w.pass(interval - time.Minute)
		require.Greater(t, w.points[1], w.ago(2*time.Minute))
		require.Zero(t, w.points[2])
		require.Zero(t, w.durable.Txn, "the cluster keeps its interval")

		w.shorten(1, 0, false)
		w.lead()
		w.pass(2 * interval)
		require.Equal(t, [][]byte{{0xff, '/'}}, w.c.PrefixesAhead(), "the deleted versions do not come back")
		w.pass(life)
		require.Empty(t, w.c.KeyspacePoints())
	})
}

func TestHoldsAndLiveTransactionsStopAKeyspace(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		w.lead()
		w.shorten(1, time.Minute, false)
		w.shorten(0, 20*time.Minute, false) // one pass must serve both
		w.lock(false)
		held, alive := w.now(), w.lock(true)
		require.NoError(t, w.hold("report", held, time.Hour))

		w.pass(3 * time.Minute)
		require.Equal(t, held, w.points[1])
		require.Equal(t, "report", w.keyspaceBlocker(1).Name)

		require.NoError(t, w.release("report"))
		w.pass(time.Minute)
		require.Equal(t, alive, w.points[1])
		require.Equal(t, safepoint.Transaction, w.keyspaceBlocker(1).Kind)

		w.locks[alive] = false
		w.pass(time.Minute)
		require.Greater(t, w.points[1], alive)
		require.Nil(t, w.keyspaceBlocker(1))
	})
}

func TestAKeyspaceFollowsItsCompaction(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		w.lead()
		w.shorten(1, 0, true)
		w.pass(2 * interval)
		require.Zero(t, w.points[1], "nothing is compacted")

		w.uncompacted = w.now()
		w.pass(8 * time.Minute)
		require.Equal(t, w.uncompacted, w.points[1])

		w.unreadable = true
		w.shorten(2, time.Minute, false)
		w.pass(3 * interval)
		require.Contains(t, w.status().Failure, "read the compacted revision")
		require.Greater(t, w.points[2], w.ago(3*time.Minute), "other keyspaces go on")
		require.Greater(t, w.durable.GC, w.ago(life+2*interval), "so does the cluster")
	})
}

func TestASettingThatIsUndoneDuringAPassDeletesNothing(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		w.lead()
		w.shorten(1, time.Minute, false)
		w.duringPass = func() { w.shorten(1, 0, false) }
		w.pass(time.Minute)
		require.Equal(t, 1, w.passes)
		require.Zero(t, w.points[1])
	})
}
