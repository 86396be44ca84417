package txn_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// resetting is a store with the key "k", and a scheduler whose next timestamp is 101.
type resetting struct {
	*both
	writes   uint64 // of a deletion: that of a lock is followed by that of the range
	clock    atomic.Uint64
	afterNow func() error // is called once, between a timestamp's allocation and its arrival
}

// newResetting writes "k", and leaves it locked if commit is 0.
func newResetting(t *testing.T, commit uint64) *resetting {
	r := &resetting{both: newBoth(t)}
	r.other(10, commit)
	if r.writes = 1; commit == 0 {
		r.writes = 2
	}
	r.clock.Store(100)
	r.kv = txn.New(r.store, txn.Options{Locks: r.locks, Now: r.now})
	return r
}

func (r *resetting) now(context.Context) (now uint64, err error) {
	now = r.clock.Add(1)
	if after := r.afterNow; after != nil {
		r.afterNow = nil
		err = after()
	}
	return now, err
}

func (r *resetting) delete(ctx context.Context) error {
	return r.kv.DeleteRange(ctx, r.ref, []byte("jz"), []byte("l"))
}

func (r *resetting) resetTime() uint64 {
	view, err := r.Snapshot(r.t.Context(), r.ref, backend.Read{})
	require.NoError(r.t, err)
	defer view.Close()
	return view.(interface{ ResetTime() uint64 }).ResetTime()
}

// finds reports whether a read finds "k" or its lock.
func (r *resetting) finds(at uint64) bool {
	found, err := readers["get"](r.t.Context(), r.both, at)
	require.NoError(r.t, err)
	return found
}

// forLockAndVersion runs a test for both kinds of rows whose deletion a watch must learn of.
func forLockAndVersion(t *testing.T, test func(*testing.T, *resetting)) {
	for name, commit := range map[string]uint64{"lock": 0, "version": 11} {
		t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { test(t, newResetting(t, commit)) }) })
	}
}

// This store does not know the reads of earlier leaders.
func TestResetTimeIsANewTimestamp(t *testing.T) {
	forLockAndVersion(t, func(t *testing.T, r *resetting) {
		for range 2 { // the second call finds nothing to delete
			require.NoError(t, r.delete(t.Context()))
			require.EqualValues(t, 100+r.writes, r.resetTime())
		}
	})
}

func TestResetTimeIsAboveAReadThatOvertakesIt(t *testing.T) {
	forLockAndVersion(t, func(t *testing.T, r *resetting) {
		r.afterNow = func() error {
			require.True(t, r.finds(r.clock.Add(50)))
			return nil
		}
		require.NoError(t, r.delete(t.Context()))
		require.EqualValues(t, 151+r.writes, r.resetTime())
	})
}

// Another leader may have served later reads in between.
func TestResetTimeOfAnEarlierTermIsRefused(t *testing.T) {
	forLockAndVersion(t, func(t *testing.T, r *resetting) {
		r.afterNow = func() error {
			r.local[1].Change(r.regions[0], 3)
			return nil
		}
		require.ErrorAs(t, r.delete(t.Context()), new(*region.StaleCommand))
		require.True(t, r.finds(101))
		require.Zero(t, r.resetTime())
	})
}

// The reads begin during the write, and wait although its caller has left.
func TestReadsAtTheResetTimeWaitForTheDeletion(t *testing.T) {
	forLockAndVersion(t, func(t *testing.T, r *resetting) {
		r.hold = true
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		require.ErrorAs(t, r.delete(ctx), new(*region.Undetermined))

		found := make(chan bool, 4)
		for _, name := range []string{"get", "batch", "scan"} {
			go func() {
				met, err := readers[name](t.Context(), r.both, 101)
				found <- met || err != nil
			}()
		}
		go func() {
			pairs, err := r.kv.Scan(t.Context(), r.ref, txn.Read{At: 101}, txn.Scan{Limit: 9})
			found <- len(pairs) > 0 || err != nil
		}()
		synctest.Wait()
		require.Empty(t, found)

		// Earlier reads and other keys do not wait.
		require.True(t, r.finds(100))
		_, err := r.kv.BatchGet(t.Context(), r.ref, txn.Read{At: 101}, [][]byte{[]byte("j"), []byte("l")})
		require.NoError(t, err)
		for _, s := range []txn.Scan{{End: []byte("jz"), Limit: 9}, {Start: []byte("l"), Limit: 9}} {
			_, err = r.kv.Scan(t.Context(), r.ref, txn.Read{At: 101}, s)
			require.NoError(t, err)
		}

		r.held[0]()
		for range cap(found) {
			require.False(t, <-found)
		}
		require.EqualValues(t, 101, r.resetTime())
	})
}

func TestResetTimeNeedsTheScheduler(t *testing.T) {
	forLockAndVersion(t, func(t *testing.T, r *resetting) {
		r.afterNow = func() error { return errCut }
		require.ErrorAs(t, r.delete(t.Context()), new(*region.Busy))
		require.True(t, r.finds(r.clock.Add(1)))
	})
}
