package txn_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/phrase"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// deleteAfter deletes the keys that begin with k, after finish.
func (r *resetting) deleteAfter(ctx context.Context, finish func() error) error {
	return r.kv.DeleteRangeAfter(ctx, r.ref, []byte("k"), []byte("l"),
		func(context.Context, region.Ref, []byte, []byte) error { return finish() })
}

// begin returns the prewrite of a new transaction.
func (r *resetting) begin(key string, protocol percolator.Protocol) percolator.Prewrite {
	return percolator.Prewrite{
		Start: r.clock.Add(1), Primary: []byte(key), Protocol: protocol, Mutations: []percolator.Mutation{{Key: []byte(key)}},
	}
}

func (r *resetting) send(p percolator.Prewrite) error {
	return errOf(r.kv.Prewrite(r.t.Context(), r.ref, p))
}

func TestFenceRejectsOnlyNewPrewritesInItsRange(t *testing.T) {
	for _, protocol := range []percolator.Protocol{percolator.TwoPhase, percolator.Async, percolator.OnePhase} {
		r := newResetting(t, 11)
		earlier := r.begin("k1", protocol)
		require.NoError(t, r.send(earlier))

		require.NoError(t, r.deleteAfter(t.Context(), func() error {
			require.NoError(t, r.send(earlier))
			require.NoError(t, r.send(r.begin("l", protocol)))
			require.ErrorContains(t, r.send(r.begin("k2", protocol)), "write conflict")

			group := r.kv.Group()
			outcome := group.Prewrite(r.begin("k3", protocol))
			group.Execute(t.Context(), r.ref)
			require.ErrorIs(t, outcome.Err, txn.ErrApart)
			return nil
		}))
		require.NoError(t, r.send(r.begin("k2", protocol)))
	}
}

func TestFenceWaitsForAPrewriteInFlight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newResetting(t, 11)
		r.hold = true
		go func() { _ = r.send(r.begin("k1", percolator.TwoPhase)) }()
		synctest.Wait()
		defer r.held[0]()

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		require.ErrorIs(t, r.deleteAfter(ctx, func() error { return errCut }), context.DeadlineExceeded)
	})
}

// Another leader, which had no fence, may have accepted prewrites.
func TestFenceOfAnEarlierLeadershipDeletesNothing(t *testing.T) {
	for _, change := range []func(*resetting){
		func(r *resetting) { r.local[1].Change(r.regions[0], 3) },
		func(r *resetting) { r.split([]byte("k")); r.merge([]byte("k")) },
	} {
		forLockAndVersion(t, func(t *testing.T, r *resetting) {
			require.Error(t, r.deleteAfter(t.Context(), func() error {
				change(r)
				return nil
			}))
			r.ref = r.one([]byte("k"))
			require.True(t, r.finds(r.clock.Add(1)))
		})
	}
}

func TestFenceStaysBetweenTwoAttempts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newResetting(t, 11)
		fail := func() error { return errCut }
		require.ErrorIs(t, r.deleteAfter(t.Context(), fail), errCut)
		rejected := r.begin("k1", percolator.Async)
		require.ErrorContains(t, r.send(rejected), "write conflict")

		<-time.After(time.Minute) // of the test's own clock
		require.ErrorContains(t, r.send(rejected), "write conflict", "a late copy must not commit")
		require.NoError(t, r.send(r.begin("k1", percolator.Async)))

		require.ErrorIs(t, r.deleteAfter(t.Context(), fail), errCut)
		require.NoError(t, r.deleteAfter(t.Context(), func() error { return nil }))
		require.NoError(t, r.send(r.begin("k2", percolator.Async)))
	})
}

func TestFenceLastsUntilTheDeletionIsApplied(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newResetting(t, 11)
		r.hold = true
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		require.ErrorAs(t, r.delete(ctx), new(*region.Undetermined))

		r.hold = false
		outcome := make(chan error, 1)
		go func() { outcome <- r.send(r.begin("k1", percolator.TwoPhase)) }()
		synctest.Wait()
		require.Empty(t, outcome)
		r.held[0]()
		require.NoError(t, <-outcome)
	})
}

func TestResetTimeReplacesTheDeletedRecords(t *testing.T) {
	r := newResetting(t, 11)
	committed, rolledBack := r.begin("k1", percolator.OnePhase), r.begin("k2", percolator.TwoPhase)
	require.NoError(t, r.send(committed))
	require.NoError(t, r.kv.Rollback(t.Context(), r.ref, rolledBack.Start, keysOf(rolledBack)))
	require.NoError(t, r.delete(t.Context()))

	committed.Retry, rolledBack.Retry = true, true
	require.ErrorContains(t, r.send(rolledBack), "write conflict")
	for range 2 { // the second attempt finds the rollback that the first has written
		require.ErrorAs(t, r.send(committed), new(*phrase.ErasedError))
	}
	_, err := r.kv.Commit(t.Context(), r.ref, 10, 11, [][]byte{[]byte("k")})
	require.ErrorAs(t, err, new(*phrase.ErasedError))
}
