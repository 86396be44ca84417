package client_test

import (
	"context"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/errorpb"
	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/client"
)

// shapes are the keys of a transaction that commits in one round, with regions split at m.
var shapes = map[string][]string{"one phase": {"a", "b"}, "async commit": {"a", "z"}}

// warm returns a client that knows both regions.
func (f *fakeCluster) warm(ctx context.Context, t *testing.T, o client.Options) *client.Client {
	c := f.client(o)
	values(ctx, t, c, "0", "zz")
	return c
}

// afterLastPrewrite loses the answer to the prewrite that writes the last of the keys, and calls then.
func (f *fakeCluster) afterLastPrewrite(keys []string, then func()) {
	f.setHooks(nil, func(command any) bool {
		q, ok := command.(*kvrpcpb.PrewriteRequest)
		for _, k := range keys {
			ok = ok && (f.row(k).holds(q.StartVersion) || f.row(k).committed(q.StartVersion) > 0)
		}
		if ok {
			f.after = nil
			then()
		}
		return ok
	})
}

// collect deletes all versions and locks, as if the keys had been deleted long ago.
func (f *fakeCluster) collect() {
	clear(f.rows)
	f.clock += 10
	f.floor = f.clock
}

// All prewrites take effect, and the last answer is lost. No error that follows means a failure.
func TestALostPrewriteMayHaveCommitted(t *testing.T) {
	for shape, keys := range shapes {
		for name, then := range map[string]func(f *fakeCluster, leave func()){
			"the caller leaves": func(_ *fakeCluster, leave func()) { leave() },
			"stores are busy":   func(f *fakeCluster, _ func()) { f.before = busy },
			"a store refuses": func(f *fakeCluster, _ func()) {
				f.before = func(any) *errorpb.Error { return &errorpb.Error{RaftEntryTooLarge: &errorpb.RaftEntryTooLarge{}} }
			},
			"it is too old": func(f *fakeCluster, _ func()) { f.floor = f.clock },
		} {
			t.Run(shape+"/"+name, func(t *testing.T) {
				t.Parallel()
				ctx, f := withTimeout(t), newFake(t, 1, encoded("m"))
				caller, leave := context.WithCancel(ctx)
				defer leave()
				c := f.warm(ctx, t, client.Options{Patience: 100 * time.Millisecond, Budget: 300 * time.Millisecond})
				tx := begin(ctx, t, c, keys...)
				f.afterLastPrewrite(keys, func() { then(f, leave) })
				unknown := tx.Commit(caller)
				require.True(t, client.IsOutcomeUnknown(unknown), "%v", unknown)
				require.NotErrorIs(t, unknown, client.ErrTooOld, "that error promises no effect")
				f.setHooks(nil, nil)
				commit, err := f.client(client.Options{}).Settle(ctx, unknown)
				require.NoError(t, err)
				require.NotZero(t, commit)
				f.requireOutcome(ctx, t, tx.StartTS(), commit, keys...)
			})
		}
	}
}

// A resolver commits the transaction before the client repeats its lost prewrite.
func TestARepeatedPrewriteLearnsTheCommit(t *testing.T) {
	for shape, keys := range shapes {
		t.Run(shape, func(t *testing.T) {
			ctx, f := withTimeout(t), newFake(t, 1, encoded("m"))
			tx := begin(ctx, t, f.warm(ctx, t, client.Options{Patience: 20 * time.Millisecond}), keys...)
			f.afterLastPrewrite(keys, func() {
				for _, k := range keys {
					if r := f.row(k); r.lock != nil {
						r.commit(r.lock.minCommit)
					}
				}
			})
			require.NoError(t, tx.Commit(ctx))
			f.requireOutcome(ctx, t, tx.StartTS(), tx.CommitTS(), keys...)
		})
	}
}

// A large one-phase commit is lost and its region splits. The client is then between two phases,
// where an error is usually definite.
func TestALostOnePhaseCommitOutlastsASplit(t *testing.T) {
	ctx, f := withTimeout(t), newFake(t, 1)
	keys := append(numbered("a", 300, 8), "z")
	tx := begin(ctx, t, f.client(client.Options{Patience: 100 * time.Millisecond, Budget: time.Second}), keys...)
	f.afterLastPrewrite(keys, func() {
		f.cut(encoded("m"))
		f.before = on(func(q *kvrpcpb.PrewriteRequest) { f.down = string(q.Mutations[0].Key) == "z" })
	})
	err := tx.Commit(ctx)
	require.True(t, client.IsOutcomeUnknown(err), "%v", err)
}

// The store answers a prewrite with a newer transaction's lock. That transaction rolls back, and a
// copy of the prewrite arrives before or after the client's next request.
func TestABlockedPrewriteMayStillArrive(t *testing.T) {
	for shape, keys := range shapes {
		for _, early := range []bool{true, false} {
			t.Run(shape, func(t *testing.T) {
				ctx, f := withTimeout(t), newFake(t, 1, encoded("m"))
				tx := begin(ctx, t, f.warm(ctx, t, client.Options{}), keys...)
				newer := f.abandon(keys[1], keys[1])
				var copied *kvrpcpb.PrewriteRequest
				arrive := func() {
					f.before, f.after = nil, nil
					f.row(keys[1]).rollBack(newer)
					f.stores[1].prewrite(copied)
				}
				f.setHooks(func(command any) *errorpb.Error {
					if q, ok := command.(*kvrpcpb.PrewriteRequest); ok && q.Mutations[len(q.Mutations)-1].Key[0] == keys[1][0] {
						if !q.TryOnePc && f.row("a").lock == nil {
							return &errorpb.Error{StaleCommand: &errorpb.StaleCommand{}} // the primary key comes first
						}
						copied = q
					}
					return nil
				}, func(any) bool {
					if early && copied != nil {
						arrive()
					}
					return false
				})
				if err := tx.Commit(ctx); early {
					require.NoError(t, err)
				} else {
					require.ErrorIs(t, err, client.ErrConflict)
					f.mu.Lock()
					arrive()
					f.mu.Unlock()
				}
				f.requireOutcome(ctx, t, tx.StartTS(), tx.CommitTS(), keys...)
			})
		}
	}
}

// These errors are definite in every protocol.
func TestRejectedTransactionsFail(t *testing.T) {
	for _, protocol := range protocols {
		for _, keys := range shapes {
			ctx, f := withTimeout(t), newFake(t, 1, encoded("m"))
			c := f.warm(ctx, t, client.Options{Protocol: protocol})
			loser, old, unsent := begin(ctx, t, c, keys...), begin(ctx, t, c, keys...), begin(ctx, t, c, keys...)
			put(ctx, t, c, keys[1], "first")
			require.ErrorIs(t, loser.Commit(ctx), client.ErrConflict)
			f.requireOutcome(ctx, t, loser.StartTS(), 0, keys...)

			f.mu.Lock()
			f.collect()
			f.mu.Unlock()
			err := old.Commit(ctx)
			require.ErrorIs(t, err, client.ErrTooOld)
			require.False(t, client.IsOutcomeUnknown(err))

			ended, end := context.WithCancel(ctx)
			end()
			require.ErrorAs(t, unsent.Commit(ended), new(*client.Canceled))
		}
	}
}

// A transaction commits without its client's knowledge, and the stores collect its versions.
func TestSettleAfterCollection(t *testing.T) {
	for _, protocol := range protocols {
		t.Run(protocol.String(), func(t *testing.T) {
			ctx, f := withTimeout(t), newFake(t, 1)
			f.after = func(command any) bool {
				_, commit := command.(*kvrpcpb.CommitRequest)
				lost := commit || protocol != client.TwoPhases && f.floor == 0
				if lost {
					f.collect()
					f.after = nil
				}
				return lost
			}
			c := f.client(client.Options{Protocol: protocol, Patience: 20 * time.Millisecond})
			unknown := begin(ctx, t, c, "a").Commit(ctx)
			require.True(t, client.IsOutcomeUnknown(unknown), "%v", unknown)
			_, err := c.Settle(ctx, unknown)
			require.True(t, client.IsOutcomeUnknown(err), "%v", err)
			require.ErrorIs(t, err, client.ErrTooOld)
		})
	}
}

// Settle finds the primary lock and stalls. Another resolver commits the transaction, and collection
// deletes its version of the secondary key, which then reports a rollback.
func TestSettleAfterASecondaryKeyIsCollected(t *testing.T) {
	ctx, f := withTimeout(t), newFake(t, 1, encoded("m"))
	caller, leave := context.WithCancel(ctx)
	defer leave()
	c := f.warm(ctx, t, client.Options{})
	tx := begin(ctx, t, c, "a", "z")
	var want uint64
	f.afterLastPrewrite([]string{"a", "z"}, func() {
		leave()
		f.before = func(command any) *errorpb.Error {
			if _, ok := command.(*kvrpcpb.CheckSecondaryLocksRequest); ok && want == 0 {
				want, f.swept = max(f.row("a").lock.minCommit, f.row("z").lock.minCommit), uint64(tx.StartTS())
				f.row("a").commit(want)
				delete(f.rows, "z")
			}
			return nil
		}
	})
	unknown := tx.Commit(caller)
	require.True(t, client.IsOutcomeUnknown(unknown), "%v", unknown)
	commit, err := c.Settle(ctx, unknown)
	require.NoError(t, err)
	c.Close() // it settles in the background too; the fake fails the test if it rolls a key back
	f.mu.Lock()
	defer f.mu.Unlock()
	require.Equal(t, want, uint64(commit))
}

// Settle rolls back a transaction whose last prewrite has not arrived, and that prewrite fails later.
func TestSettleStopsLatePrewrites(t *testing.T) {
	for shape, keys := range shapes {
		t.Run(shape, func(t *testing.T) {
			ctx, f := withTimeout(t), newFake(t, 1, encoded("m"))
			c := f.warm(ctx, t, client.Options{})
			caller, leave := context.WithCancel(ctx)
			defer leave()
			var late *kvrpcpb.PrewriteRequest
			f.setHooks(func(command any) *errorpb.Error {
				if q, ok := command.(*kvrpcpb.PrewriteRequest); ok && q.Mutations[len(q.Mutations)-1].Key[0] == keys[1][0] {
					if late != nil && (q.TryOnePc || f.row(keys[0]).lock != nil) { // every key has reached a store
						leave()
					}
					late = q
					return busy(command)
				}
				return nil
			}, nil)
			tx := begin(ctx, t, c, keys...)
			commit, err := f.client(client.Options{}).Settle(ctx, tx.Commit(caller))
			require.NoError(t, err)
			require.Zero(t, commit)
			f.setHooks(nil, nil)
			f.mu.Lock()
			f.stores[1].prewrite(late)
			f.mu.Unlock()
			f.requireOutcome(ctx, t, tx.StartTS(), 0, keys...)
		})
	}
}
