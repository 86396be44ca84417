package deletedruns_test

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
)

func TestHeadOfAQueueStaysCheap(t *testing.T) {
	forEachDirection(t, func(r *rig, reverse bool) {
		const items = 5000
		var earlier []uint64
		for n := range items {
			i := n
			if reverse {
				i = items - n
			}

			r.commit(mvcc.Put, i, i+1)
			earlier = append(earlier, r.now)
			head, moves := r.scan(r.now, 1, reverse)
			require.Equal(r.t, [][]byte{key(i)}, head)
			require.Less(r.t, moves, 30)

			_, moves = r.scan(earlier[max(0, n-20)], 1, reverse)
			require.Less(r.t, moves, 150, "a late read passes only the keys of about its own age")
			r.commit(mvcc.Delete, i, i+1)
		}
		require.Less(r.t, r.table.Bytes(), 5000)
	})
}

func TestRunClosesOverKeysThatComeAndGo(t *testing.T) {
	forEachDirection(t, func(r *rig, reverse bool) {
		const keys = 10_000
		r.churn(0, keys)
		r.scan(r.now, 1, reverse)

		random := rand.New(rand.NewPCG(1, 0))
		for range 2000 {
			i := random.IntN(keys)
			r.commit(mvcc.Put, i, i+1)
			found, moves := r.scan(r.now, 10, reverse)
			require.Equal(r.t, [][]byte{key(i)}, found)
			require.Less(r.t, moves, 80)

			r.commit(mvcc.Delete, i, i+1)
			r.now += base.DurationTS(50 * time.Millisecond)
		}
		require.Less(r.t, r.table.Bytes(), 50_000)
	})
}

func TestScanSeeksFromOneLiveKeyToTheNext(t *testing.T) {
	forEachDirection(t, func(r *rig, reverse bool) {
		const live, apart = 300, 11
		r.churn(0, live*apart)
		for i := range live {
			r.commit(mvcc.Put, i*apart, i*apart+1)
		}

		want, first := r.scan(r.now, live, reverse)
		got, second := r.scan(r.now, live, reverse)
		require.Equal(r.t, want, got)
		require.Less(r.t, second, first/3)
	})
}

// A verification on Badger looks at all tables.
func TestScatteredDeletionsShareVerifications(t *testing.T) {
	forEachDirection(t, func(r *rig, reverse bool) {
		r.churn(0, 2000)
		r.scan(r.now, 1, reverse)
		for i := 5; i < 2000; i += 10 {
			r.churn(i, i+1)
		}

		r.scan(r.now, 1, reverse)
		require.Less(r.t, r.reads.verifications, 10)
		_, moves := r.scan(r.now, 1, reverse)
		require.Less(r.t, moves, 10)
	})
}

func TestRefilledRangeIsReadWithoutSeeks(t *testing.T) {
	forEachDirection(t, func(r *rig, reverse bool) {
		r.churn(0, 1000)
		r.scan(r.now, 1, reverse)
		r.commit(mvcc.Put, 0, 1)
		r.commit(mvcc.Put, 20, 1000)

		found, _ := r.scan(r.now, 1000, reverse)
		require.Len(r.t, found, 981)
		require.Less(r.t, r.reads.seeks, 20)
	})
}

func TestLongScanKeepsItsRunsUnderScatteredWrites(t *testing.T) {
	forEachDirection(t, func(r *rig, reverse bool) {
		r.churn(1, 1000)
		r.reads.afterView = func() {
			for range 4000 {
				r.commit(mvcc.Put, 0, 1)
				r.commit(mvcc.Put, 1000, 1001)
			}
		}
		r.scan(r.now, 2, reverse)

		_, moves := r.scan(r.now, 2, reverse)
		require.Less(r.t, moves, 100)
	})
}

func TestInterruptedScansMakeProgress(t *testing.T) {
	forEachDirection(t, func(r *rig, reverse bool) {
		r.churn(0, 1000)
		for attempt := 0; ; attempt++ {
			require.Less(r.t, attempt, 6)
			r.reads.failAt = r.reads.moves + 500
			if _, err := r.skipping.Scan(r.t.Context(), r.ref, txn.Read{At: r.now}, txn.Scan{Limit: 1, Reverse: reverse}); err == nil {
				return
			}
		}
	})
}

func TestUnreadKeyIsNotTakenForDeleted(t *testing.T) {
	forEachDirection(t, func(r *rig, reverse bool) {
		for failing := 1; failing < 30; failing++ {
			_, err := r.engine.DeleteRange(engine.Write, nil, nil)
			require.NoError(r.t, err)
			r.churn(0, 21)
			r.commit(mvcc.Put, 10, 11)
			var w mvcc.Writes
			w.Rollback(stored(10), r.tick(), mvcc.Front{}, false)
			r.write(&w)

			r.reads.failAt = r.reads.moves + failing
			_, err = r.skipping.Scan(r.t.Context(), r.ref, txn.Read{At: r.now}, txn.Scan{Limit: 2, Reverse: reverse})
			require.ErrorIs(r.t, err, errUnreadable)

			r.reads.failAt = 0
			found, _ := r.scan(r.now, 2, reverse)
			require.Equal(r.t, [][]byte{key(10)}, found)
		}
	})
}

func TestDamagedRangeIsNotRemembered(t *testing.T) {
	forEachDirection(t, func(r *rig, reverse bool) {
		r.churn(0, 100)
		r.reads.damaged = true
		_, err := r.skipping.Scan(r.t.Context(), r.ref, txn.Read{At: r.now}, txn.Scan{Limit: 1, Reverse: reverse})
		require.ErrorIs(r.t, err, errUnreadable)
		require.Zero(r.t, r.table.Bytes())
	})
}

func TestManyWritesDuringAScanAreNotSkipped(t *testing.T) {
	forEachDirection(t, func(r *rig, reverse bool) {
		const keys = 20_000 // more than a scan notes one by one
		r.churn(0, 100)
		r.churn(3*keys, 3*keys+100)
		r.reads.afterView = func() {
			for range keys {
				r.commit(mvcc.Put, 50, 51)
			}
			r.commit(mvcc.Put, keys, keys+10)
		}
		r.scan(r.now, 1, reverse)

		found, _ := r.scan(r.now, keys, reverse)
		require.Len(r.t, found, 11)
	})
}

func TestRunInUseOutlivesOthers(t *testing.T) {
	forEachEngine(t, func(t *testing.T, e engine.Engine) {
		r := newRig(t, e, 2000)
		r.churn(0, 1000)
		r.commit(mvcc.Put, 1000, 1001)
		r.scan(r.now, 1, false)

		for n := range 100 {
			from := 2000 + 20*n
			r.churn(from, from+10)
			_, err := r.skipping.Scan(t.Context(), r.ref, txn.Read{At: r.now}, txn.Scan{Start: key(from), Limit: 1})
			require.NoError(t, err)

			_, moves := r.scan(r.now, 1, false)
			require.Equal(t, 1, moves)
		}
	})
}

// One key moves among deleted ones, so every view has exactly one.
func TestConcurrentScansFindTheLiveKey(t *testing.T) {
	forEachEngine(t, func(t *testing.T, e engine.Engine) {
		const keys = 500
		r := newRig(t, e, 1<<20)
		r.churn(1, keys)
		r.commit(mvcc.Put, 0, 1)

		var scans atomic.Int64
		var readers sync.WaitGroup
		running := func() bool { return scans.Load() < 5000 }
		for n := range 4 {
			readers.Go(func() {
				for ; running(); scans.Add(1) {
					assert.Equal(t, 1, r.countLive(n%2 == 0))
				}
			})
		}

		for at, moves := 0, 0; running() && moves < 5000; at, moves = (at+37)%keys, moves+1 {
			var w mvcc.Writes
			now := r.tick()
			w.CommitUnlocked(stored(at), mvcc.Lock{Kind: mvcc.Delete, Start: now - 1}, mvcc.Front{}, now)
			w.CommitUnlocked(stored((at+37)%keys), mvcc.Lock{Kind: mvcc.Put, Start: now - 1}, mvcc.Front{}, now)
			r.write(&w)
		}
		readers.Wait()
	})
}

// countLive may be called from any goroutine.
func (r *rig) countLive(reverse bool) (live int) {
	scan, end := r.table.Begin(nil, nil, percolator.Newest, percolator.Newest)
	defer end()
	view := r.engine.Snapshot()
	defer view.Close()

	c := mvcc.NewSkippingCursor(view, nil, nil, percolator.Newest, reverse, scan)
	for c.Next() {
		if _, version := c.Key(); version.Kind == mvcc.Put {
			live++
		}
	}
	assert.NoError(r.t, c.Close())
	return live
}
