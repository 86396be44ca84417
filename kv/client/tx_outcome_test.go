package client_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/errorpb"
	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/kv/client"
)

func busy(any) *errorpb.Error { return &errorpb.Error{ServerIsBusy: &errorpb.ServerIsBusy{}} }

// setHooks replaces before and after while clients run.
func (f *fakeCluster) setHooks(before func(any) *errorpb.Error, after func(any) bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.before, f.after = before, after
}

func putBoth(tx *client.Tx) error {
	return errors.Join(tx.Put([]byte("a"), []byte("1")), tx.Put([]byte("z"), []byte("2")))
}

// An unknown outcome stays unknown while the stores give no answer. Then Settle gives one that holds.
func TestSettle(t *testing.T) {
	for name, arrives := range map[string]bool{"the commit arrived": true, "the commit was lost": false} {
		t.Run(name, func(t *testing.T) {
			ctx, f := withTimeout(t), newFake(t, 1, encoded("m"))
			f.before = func(command any) *errorpb.Error {
				if _, ok := command.(*kvrpcpb.CommitRequest); ok && !arrives {
					return busy(command)
				}
				return nil
			}
			f.after = func(command any) bool {
				_, lost := command.(*kvrpcpb.CommitRequest)
				if lost {
					f.before, f.after = busy, nil
				}
				return lost
			}
			first := f.client(client.Options{Protocol: client.TwoPhases, Patience: 100 * time.Millisecond, Budget: 100 * time.Millisecond})
			unknown := first.Update(ctx, putBoth)
			require.True(t, client.IsOutcomeUnknown(unknown), "%v", unknown)
			_, unknown = first.Settle(ctx, unknown)
			require.True(t, client.IsOutcomeUnknown(unknown), "%v", unknown)
			require.NotErrorAs(t, unknown, new(*client.Unavailable), "that error promises no effect")
			first.Close()

			f.setHooks(nil, nil)
			second := f.client(client.Options{Protocol: client.TwoPhases})
			commit, err := second.Settle(ctx, unknown)
			require.NoError(t, err)
			require.Equal(t, arrives, commit != 0)
			require.Nil(t, f.row("a").lock, "a late commit could still succeed")
			require.Equal(t, map[bool][]string{true: {"1", "2"}, false: {"-", "-"}}[arrives], values(ctx, t, second, "a", "z"))

			_, err = second.Settle(ctx, &client.OutcomeUnknown{Op: "put", Cause: errDown})
			require.ErrorAs(t, err, new(*client.Refused))
		})
	}
}

// The stores are busy for several budgets after the commit was sent. The transaction takes effect once.
func TestUpdateSettlesByItself(t *testing.T) {
	for name, arrives := range map[string]bool{"the commit arrived": true, "the commit was lost": false} {
		t.Run(name, func(t *testing.T) {
			ctx, f := withTimeout(t), newFake(t, 1, encoded("m"))
			var outageEnds time.Time
			var rejected atomic.Int64
			f.before = func(command any) *errorpb.Error {
				_, isCommit := command.(*kvrpcpb.CommitRequest)
				if isCommit && outageEnds.IsZero() && !arrives || time.Now().Before(outageEnds) {
					rejected.Add(1)
					return &errorpb.Error{ServerIsBusy: &errorpb.ServerIsBusy{BackoffMs: 500}} // more than the budget
				}
				return nil
			}
			f.after = func(command any) bool {
				_, isCommit := command.(*kvrpcpb.CommitRequest)
				if !isCommit || !outageEnds.IsZero() {
					return false
				}
				outageEnds = time.Now().Add(time.Second)
				return true
			}

			kv := f.client(client.Options{Protocol: client.TwoPhases, Patience: 100 * time.Millisecond, Budget: 100 * time.Millisecond})
			var attempts []*client.Tx
			require.NoError(t, kv.UpdateWith(ctx, client.TxOptions{Settle: true}, func(tx *client.Tx) error {
				attempts = append(attempts, tx)
				return putBoth(tx)
			}))
			require.Len(t, attempts, map[bool]int{true: 1, false: 2}[arrives])
			require.Less(t, rejected.Load(), int64(50), "the client pauses between its questions")
			require.NotZero(t, attempts[len(attempts)-1].CommitTS())
			require.Equal(t, []string{"1", "2"}, values(ctx, t, f.client(client.Options{}), "a", "z"))
		})
	}
}

func TestUpdateSettlesOnlyItsOwnCommitAndWithinItsContext(t *testing.T) {
	ctx, f := withTimeout(t), newFake(t, 1, encoded("m"))
	caller, leave := context.WithCancel(ctx)
	defer leave()
	f.after = func(command any) bool {
		_, isCommit := command.(*kvrpcpb.CommitRequest)
		if isCommit {
			leave()
			f.after = nil
		}
		return isCommit
	}
	kv, settling := f.client(client.Options{Protocol: client.TwoPhases}), client.TxOptions{Settle: true}
	unknown := kv.UpdateWith(caller, settling, putBoth)
	require.True(t, client.IsOutcomeUnknown(unknown), "%v", unknown)
	require.ErrorIs(t, unknown, context.Canceled)

	// The earlier transaction has committed, which says nothing about this one.
	require.Equal(t, unknown, kv.UpdateWith(ctx, settling, func(*client.Tx) error { return unknown }))
}

// A caller leaves during a phase whose answer is lost. The client still ends all locks, the same way.
func TestLocksGoAfterTheCallerHasLeft(t *testing.T) {
	for name, c := range map[string]struct {
		lost func(any) bool
		want []string
	}{
		"prewrite": {swallowing[*kvrpcpb.PrewriteRequest](1), []string{"-", "-"}},
		"commit":   {swallowing[*kvrpcpb.CommitRequest](1), []string{"1", "2"}},
	} {
		t.Run(name, func(t *testing.T) {
			ctx, f := withTimeout(t), newFake(t, 1, encoded("m"))
			caller, leave := context.WithCancel(ctx)
			defer leave()
			f.after = func(command any) bool {
				lost := c.lost(command)
				if lost {
					leave()
				}
				return lost
			}
			kv := f.client(client.Options{Protocol: client.TwoPhases})
			require.ErrorIs(t, kv.Update(caller, putBoth), context.Canceled)
			f.awaitNoLocks(ctx)
			require.Equal(t, c.want, values(ctx, t, kv, "a", "z"))
		})
	}
}

// A commit waits for a busy store for a minute of the scheduler's time. Its primary lock never expires.
func TestHeartbeatsKeepACommitAlive(t *testing.T) {
	ctx, f := withTimeout(t), newFake(t, 1)
	beats := 0
	f.before = func(command any) *errorpb.Error {
		lock := f.row("a").lock
		switch q := command.(type) {
		case *kvrpcpb.TxnHeartBeatRequest:
			if lock != nil && lock.start>>18+q.AdviseLockTtl >= f.clock>>18+ttl { // the lock lives for three more seconds
				beats++
				f.clock += 2000 << 18
			}
		case *kvrpcpb.CommitRequest:
			if beats < 30 {
				return busy(command)
			}
		}
		return nil
	}
	put(ctx, t, f.client(client.Options{Protocol: client.TwoPhases, Env: hasty{env.Real()}}), "a", "1")
}

// So many transactions fail that their rollbacks run on the callers. No caller waits past its context.
func TestRollbacksDoNotDelayCallers(t *testing.T) {
	testlength.SkipIfShort(t)
	ctx, f := withTimeout(t), newFake(t, 1)
	c := f.client(client.Options{Budget: time.Hour})
	for i := range 300 {
		caller, leave := context.WithCancel(ctx)
		f.setHooks(nil, func(command any) bool {
			if _, ok := command.(*kvrpcpb.PrewriteRequest); ok {
				leave()
			}
			return true // the store answers nothing
		})
		done := make(chan error, 1)
		go func() { done <- c.Update(caller, func(tx *client.Tx) error { return tx.Put(fmt.Append(nil, i), nil) }) }()
		select {
		case err := <-done:
			require.ErrorIs(t, err, context.Canceled)
		case <-ctx.Done():
			t.Fatalf("update %d outlasts its context", i)
		}
	}
}

// A reader pushes the commit timestamp before every commit arrives. The writer still commits.
func TestReadersDoNotStarveAWriter(t *testing.T) {
	ctx, f := withTimeout(t), newFake(t, 1)
	f.before = func(command any) *errorpb.Error {
		if _, ok := command.(*kvrpcpb.CommitRequest); ok && f.row("a").lock.minCommit != 0 {
			f.clock++
			f.row("a").lock.minCommit = f.clock + 1
		}
		return nil
	}
	f.fallsBack = always
	c := f.client(client.Options{Budget: 5 * time.Second})
	put(ctx, t, c, "a", "1")
	require.Equal(t, []string{"1"}, values(ctx, t, c, "a"))
}

// One key conflicts while another waits for a live transaction. The commit does not wait any longer.
func TestAConflictEndsTheWaitForOtherKeys(t *testing.T) {
	ctx, f := withTimeout(t), newFake(t, 1, encoded("m"))
	c := f.client(client.Options{Budget: time.Hour})
	values(ctx, t, c, "a", "z") // the client learns both regions
	f.abandon("z", "z")
	tx, err := c.Begin(ctx)
	require.NoError(t, err)
	put(ctx, t, c, "a", "first")
	waits := false
	f.setHooks(func(command any) *errorpb.Error {
		switch q := command.(type) {
		case *kvrpcpb.CheckTxnStatusRequest:
			waits = true
		case *kvrpcpb.PrewriteRequest:
			if !waits && string(q.Mutations[0].Key) == "a" {
				return &errorpb.Error{StaleCommand: &errorpb.StaleCommand{}}
			}
		}
		return nil
	}, nil)
	require.NoError(t, putBoth(tx))
	require.ErrorIs(t, tx.Commit(ctx), client.ErrConflict)
	require.NoError(t, ctx.Err())
}

// A store rejects a response that is too large, and the client asks for fewer keys.
func TestBatchGetOfLargeValues(t *testing.T) {
	ctx, f := withTimeout(t), newFake(t, 1)
	c := f.client(client.Options{})
	var keys [][]byte
	for i := range 100 {
		keys = append(keys, fmt.Append(nil, i))
		put(ctx, t, c, string(keys[i]), string(keys[i]))
	}
	f.setHooks(func(command any) *errorpb.Error {
		if len(command.(*kvrpcpb.BatchGetRequest).Keys) > 7 {
			return &errorpb.Error{Message: "too large", RaftEntryTooLarge: &errorpb.RaftEntryTooLarge{}}
		}
		return nil
	}, nil)
	require.NoError(t, c.View(ctx, func(tx *client.Tx) error {
		got, err := tx.BatchGet(ctx, keys)
		require.Equal(t, keys, got)
		return err
	}))
}

// The stores reject every attempt to commit, but a copy of one is still on its way. A definite
// error would be wrong, and a rollback of the other keys would tear the transaction apart.
func TestARejectedCommitMayStillArrive(t *testing.T) {
	ctx, f := withTimeout(t), newFake(t, 1, encoded("m"))
	var copied *kvrpcpb.CommitRequest
	f.before = func(command any) *errorpb.Error {
		if q, ok := command.(*kvrpcpb.CommitRequest); ok && f.row("a").lock != nil {
			copied = q
			return busy(command)
		}
		if copied != nil && f.row("a").lock != nil { // just before the clean-up
			f.row("a").commit(copied.CommitVersion)
		}
		return nil
	}
	c := f.client(client.Options{Protocol: client.TwoPhases, Budget: 100 * time.Millisecond})
	err := c.Update(ctx, putBoth)
	require.True(t, client.IsOutcomeUnknown(err), "%v", err)
	f.awaitNoLocks(ctx)
	require.Equal(t, []string{"1", "2"}, values(ctx, t, c, "a", "z"))
}
