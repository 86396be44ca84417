package client_test

import (
	"bytes"
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/errorpb"
	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/kv/client"
)

var protocols = []client.Protocol{client.OnePhase, client.AsyncCommit, client.TwoPhases}

func always(*kvrpcpb.PrewriteRequest) bool { return true }

// on returns a hook that calls do for each command of one kind.
func on[T any](do func(T)) func(any) *errorpb.Error {
	return func(command any) *errorpb.Error {
		if q, ok := command.(T); ok {
			do(q)
		}
		return nil
	}
}

// begin returns a transaction that has set each key to "new".
func begin(ctx context.Context, t *testing.T, c *client.Client, keys ...string) *client.Tx {
	t.Helper()
	tx, err := c.Begin(ctx)
	require.NoError(t, err)
	for _, k := range keys {
		require.NoError(t, tx.Put([]byte(k), []byte("new")))
	}
	return tx
}

// numbered returns n keys of a size that begin with a prefix.
func numbered(prefix string, n, size int) (keys []string) {
	for i := range n {
		keys = append(keys, fmt.Sprintf("%s%0*d", prefix, size-len(prefix), i))
	}
	return keys
}

// requireOutcome waits for the locks to go, and checks that all keys have the commit, or none.
func (f *fakeCluster) requireOutcome(ctx context.Context, t *testing.T, start, commit client.Timestamp, keys ...string) {
	t.Helper()
	f.awaitNoLocks(ctx)
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, k := range keys {
		require.Equal(t, uint64(commit), f.row(k).committed(uint64(start)), k)
	}
}

func TestACommitUsesTheFastestProtocolThatFits(t *testing.T) {
	for name, c := range map[string]struct {
		allowed, want client.Protocol
		keys          []string
	}{
		"one region":         {client.OnePhase, client.OnePhase, numbered("a", 1024, 8)},
		"two requests":       {client.OnePhase, client.TwoPhases, numbered("a", 1025, 8)},
		"two regions":        {client.OnePhase, client.AsyncCommit, append(numbered("a", 255, 16), numbered("z", 1, 16)...)},
		"too many keys":      {client.OnePhase, client.TwoPhases, append(numbered("a", 256, 8), "z")},
		"too many bytes":     {client.OnePhase, client.TwoPhases, append(numbered("a", 2, 2048), "z")},
		"one phase is off":   {client.AsyncCommit, client.AsyncCommit, []string{"a"}},
		"only in two phases": {client.TwoPhases, client.TwoPhases, []string{"a"}},
	} {
		t.Run(name, func(t *testing.T) {
			ctx, f := withTimeout(t), newFake(t, 1, encoded("m"))
			f.before = on(func(q *kvrpcpb.PrewriteRequest) {
				if q.TryOnePc != (c.want == client.OnePhase) || q.UseAsyncCommit != (c.want == client.AsyncCommit) {
					t.Errorf("one phase: %v, async commit: %v", q.TryOnePc, q.UseAsyncCommit)
				}
				if q.UseAsyncCommit && bytes.Equal(q.Mutations[0].Key, q.PrimaryLock) && len(q.Secondaries) != len(c.keys)-1 {
					t.Errorf("the primary lock lists %d keys", len(q.Secondaries))
				}
			})
			f.after = func(command any) bool { // only two phases need an answer to a commit
				_, commit := command.(*kvrpcpb.CommitRequest)
				return commit && c.want != client.TwoPhases
			}
			tx := begin(ctx, t, f.client(client.Options{Protocol: c.allowed, Patience: 200 * time.Millisecond}), c.keys...)
			require.NoError(t, tx.Commit(ctx))
			f.setHooks(nil, nil)
			f.requireOutcome(ctx, t, tx.StartTS(), tx.CommitTS(), c.keys...)
		})
	}
}

// The store has served no read, so it would calculate a timestamp just after the start.
func TestCommitsKeepTheOrderOfRealTime(t *testing.T) {
	for _, protocol := range protocols {
		ctx, f := withTimeout(t), newFake(t, 1)
		c := f.client(client.Options{Protocol: protocol})
		second, first := begin(ctx, t, c, "b"), begin(ctx, t, c, "a")
		reader := begin(ctx, t, c)
		require.NoError(t, first.Commit(ctx))
		require.NoError(t, second.Commit(ctx))
		now, err := c.Now(ctx)
		require.NoError(t, err)
		require.IsIncreasing(t, []uint64{uint64(reader.StartTS()), uint64(first.CommitTS()), uint64(second.CommitTS()), uint64(now)}, protocol)

		put(ctx, t, c, "a", "next")
		put(ctx, t, c, "a", "last") // may start at the timestamp of that commit
		require.Equal(t, []string{"last"}, values(ctx, t, c, "a"))
	}
}

func TestAsyncCommitTakesTheLargestTimestampOfItsLocks(t *testing.T) {
	ctx, f := withTimeout(t), newFake(t, 1, encoded("m"))
	f.before = on(func(q *kvrpcpb.PrewriteRequest) {
		if f.maxRead = 0; string(q.Mutations[0].Key) == "a" {
			f.clock += 10
			f.maxRead = f.clock
		}
	})
	tx := begin(ctx, t, f.client(client.Options{}), "a", "z")
	require.NoError(t, tx.Commit(ctx))
	require.Greater(t, tx.CommitTS(), tx.StartTS()+10)
	f.requireOutcome(ctx, t, tx.StartTS(), tx.CommitTS(), "a", "z")
}

// The scheduler's clock has jumped since the start.
func TestLocksOutliveTheLatestCommitTimestamp(t *testing.T) {
	ctx, f := withTimeout(t), newFake(t, 1)
	tx := begin(ctx, t, f.client(client.Options{}), "a")
	f.clock += 60_000 << 18
	var sent *kvrpcpb.PrewriteRequest
	f.before = on(func(q *kvrpcpb.PrewriteRequest) { sent = q })
	require.NoError(t, tx.Commit(ctx))
	require.Greater(t, sent.MaxCommitTs, f.clock)
	require.Greater(t, sent.StartVersion>>18+sent.LockTtl, sent.MaxCommitTs>>18)
}

// After a fallback on any key, nothing is committed until the primary key is.
func TestAFallbackNeedsTheSecondPhase(t *testing.T) {
	for _, keys := range [][]string{{"a"}, {"a", "z"}} {
		for _, fallen := range keys {
			ctx, f := withTimeout(t), newFake(t, 1, encoded("m"))
			f.fallsBack = func(q *kvrpcpb.PrewriteRequest) bool { return string(q.Mutations[0].Key) == fallen }
			c := f.client(client.Options{})
			tx := begin(ctx, t, c, keys...)
			require.NoError(t, tx.Commit(ctx))
			f.requireOutcome(ctx, t, tx.StartTS(), tx.CommitTS(), keys...)

			f.setHooks(on(func(q *kvrpcpb.CommitRequest) { f.row("a").rollBack(q.StartVersion) }), nil)
			tx = begin(ctx, t, c, keys...)
			require.ErrorIs(t, tx.Commit(ctx), client.ErrConflict)
			f.requireOutcome(ctx, t, tx.StartTS(), 0, keys...)
		}
	}
}

// The region splits before a one-phase request, or after one whose answer is lost.
func TestOnePhaseMeetsASplit(t *testing.T) {
	for _, keys := range [][]string{{"a", "z"}, append(numbered("a", 300, 8), "z")} {
		for _, applied := range []bool{false, true} {
			ctx, f := withTimeout(t), newFake(t, 1)
			requests := 0
			f.before = on(func(q *kvrpcpb.PrewriteRequest) {
				if requests++; requests == 1 && !applied || requests == 2 && applied {
					f.cut(encoded("m"))
					f.clock += 10
				}
				if q.TryOnePc && len(q.Mutations) < len(keys) {
					t.Errorf("one phase for %d of %d keys", len(q.Mutations), len(keys))
				}
			})
			f.after = func(any) bool { return applied && requests == 1 }
			tx := begin(ctx, t, f.client(client.Options{Patience: 20 * time.Millisecond}), keys...)
			require.NoError(t, tx.Commit(ctx))
			f.requireOutcome(ctx, t, tx.StartTS(), tx.CommitTS(), keys...)
		}
	}
}

// A live async commit may have committed below a reader's timestamp, so the reader waits and changes nothing.
func TestReadersWaitForAsyncCommits(t *testing.T) {
	ctx, f := withTimeout(t), newFake(t, 1, encoded("m"))
	_, commit := f.abandonAsync([]string{"a", "z"}, "z")
	checks := 0
	f.before = on(func(q *kvrpcpb.CheckTxnStatusRequest) {
		if checks++; checks == 3 && !f.row("z").rolledBack[q.LockTs] {
			f.row("a").commit(commit)
		}
	})
	require.Equal(t, []string{"dead"}, values(ctx, t, f.client(client.Options{}), "a"))
	require.Equal(t, 3, checks)
}

// Several clients resolve an abandoned async commit at once, and each begins at another key.
func TestResolversOfAnAsyncCommitAgree(t *testing.T) {
	keys := []string{"a", "n", "o", "z"}
	for name, c := range map[string]struct {
		change  func(f *fakeCluster, commit uint64)
		commits bool
	}{
		"all locked": {func(*fakeCluster, uint64) {}, true},
		"primary is latest": {func(f *fakeCluster, commit uint64) {
			f.row("a").lock.minCommit, f.row("z").lock.minCommit = commit, commit-1
		}, true},
		"primary committed":   {func(f *fakeCluster, commit uint64) { f.row("a").commit(commit) }, true},
		"secondary committed": {func(f *fakeCluster, commit uint64) { f.row("o").commit(commit) }, true},
		"primary missing":     {func(f *fakeCluster, _ uint64) { f.row("a").lock = nil }, false},
		"secondary missing":   {func(f *fakeCluster, _ uint64) { f.row("o").lock = nil }, false},
		"primary fell back":   {func(f *fakeCluster, _ uint64) { f.row("a").lock.async = false }, false},
		"secondary fell back": {func(f *fakeCluster, _ uint64) { f.row("z").lock.async = false }, false},
	} {
		t.Run(name, func(t *testing.T) {
			ctx, f := withTimeout(t), newFake(t, 2, encoded("m"), encoded("x"))
			start, commit := f.abandonAsync(keys)
			c.change(f, commit)
			f.clock += (ttl + 1) << 18
			var resolvers sync.WaitGroup
			for _, k := range keys {
				reader := begin(ctx, t, f.client(client.Options{}))
				resolvers.Go(func() {
					if _, found, err := reader.Get(ctx, []byte(k)); err != nil || found != c.commits {
						t.Errorf("%s: found: %v, %v", k, found, err)
					}
				})
			}
			resolvers.Wait()
			if !c.commits {
				commit = 0
			}
			f.requireOutcome(ctx, t, client.Timestamp(start), client.Timestamp(commit), keys...)
		})
	}
}

func TestAResolverEndsAllLocksOfAnAsyncCommit(t *testing.T) {
	ctx, f := withTimeout(t), newFake(t, 1, encoded("m"))
	f.abandonAsync([]string{"a", "n", "z"})
	f.clock += (ttl + 1) << 18
	require.Equal(t, []string{"dead"}, values(ctx, t, f.client(client.Options{}), "n"))
	require.Zero(t, f.locks())
}

// countingTasks never ends a sleep, and counts the tasks that are started.
type countingTasks struct {
	env.Env
	tasks atomic.Int64
}

func (e *countingTasks) Go(f func()) { e.tasks.Add(1); e.Env.Go(f) }

func (e *countingTasks) Sleep(ctx context.Context, _ time.Duration) error {
	<-ctx.Done()
	return ctx.Err()
}

func TestAQuickCommitStartsNoTask(t *testing.T) {
	ctx, e := withTimeout(t), &countingTasks{Env: env.Real()}
	c := newFake(t, 1).client(client.Options{Env: e})
	put(ctx, t, c, "a", "1")
	before := e.tasks.Load()
	for range 20 {
		put(ctx, t, c, "a", "1")
	}
	require.Equal(t, before, e.tasks.Load())
}

func TestAWriteOnlyTransactionStartsWhenItCommits(t *testing.T) {
	for _, protocol := range protocols {
		ctx, f := withTimeout(t), newFake(t, 1)
		c := f.client(client.Options{Protocol: protocol})
		blind, err := c.BeginWith(ctx, client.TxOptions{WriteOnly: true})
		require.NoError(t, err)
		require.NoError(t, blind.Put([]byte("a"), nil))

		_, _, err = blind.Get(ctx, []byte("b"))
		require.ErrorContains(t, err, "write-only")

		earlier := begin(ctx, t, c, "a")
		require.NoError(t, earlier.Commit(ctx))
		require.NoError(t, blind.Commit(ctx), "it has read nothing, so the other write is no conflict")
		require.Greater(t, blind.CommitTS(), earlier.CommitTS(), protocol)
	}
}

func TestARefusedReadLeavesNothingToCommit(t *testing.T) {
	ctx, c := withTimeout(t), newFake(t, 1).client(client.Options{})
	blind, err := c.BeginWith(ctx, client.TxOptions{WriteOnly: true})
	require.NoError(t, err)

	_, _, err = blind.GetForUpdate(ctx, []byte("a"))
	require.ErrorContains(t, err, "write-only")
	require.NoError(t, blind.Commit(ctx))
	require.Zero(t, blind.CommitTS())
}
