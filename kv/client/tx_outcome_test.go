package client_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/errorpb"
	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/env"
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
			first := f.client(client.Options{Patience: 100 * time.Millisecond, Budget: 100 * time.Millisecond})
			unknown := first.Update(ctx, putBoth)
			require.True(t, client.IsOutcomeUnknown(unknown), "%v", unknown)
			_, unknown = first.Settle(ctx, unknown)
			require.True(t, client.IsOutcomeUnknown(unknown), "%v", unknown)
			first.Close()

			f.setHooks(nil, nil)
			second := f.client(client.Options{})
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
			kv := f.client(client.Options{})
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
	put(ctx, t, f.client(client.Options{Env: hasty{env.Real()}}), "a", "1")
}
