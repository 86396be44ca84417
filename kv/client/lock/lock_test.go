package lock_test

import (
	"context"
	"fmt"
	"iter"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/client/lock"
	"github.com/flotillakv/flotilla/testcluster"
)

const name = "lock"

var (
	long  = lock.Options{TTL: time.Hour}       // is never renewed during a test
	short = lock.Options{TTL: 4 * time.Second} // outlasts the stalls of a busy machine
)

func start(t *testing.T) (context.Context, *testcluster.Cluster, *client.Client) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), wait.Deadline)
	t.Cleanup(cancel)

	cluster := testcluster.Start(t, testcluster.Stores(1), testcluster.GCLifeTime(24*time.Hour))
	cluster.SplitTxn([]byte(name)) // the data is in another region
	return ctx, cluster, cluster.Client()
}

func acquire(ctx context.Context, t *testing.T, c *client.Client, o lock.Options) *lock.Lock {
	t.Helper()
	l, err := lock.Acquire(ctx, c, name, o)
	require.NoError(t, err)
	t.Cleanup(func() { _ = l.Release() }) // it may be lost
	return l
}

func get(t *testing.T, c *client.Client, key string) string {
	t.Helper()
	value, _, err := c.Txn().Get(t.Context(), []byte(key))
	require.NoError(t, err)
	return string(value)
}

func put(key, value string) func(*client.Tx) error {
	return func(tx *client.Tx) error { return tx.Put([]byte(key), []byte(value)) }
}

func awaitRenewals(t *testing.T, l *lock.Lock, n int) {
	t.Helper()
	for range n {
		before := l.Deadline()
		wait.Until(t, "a renewal", func() bool { return l.Deadline().After(before) || l.Context().Err() != nil })
		require.NoError(t, context.Cause(l.Context()))
	}
}

func awaitLoss(t *testing.T, l *lock.Lock) {
	t.Helper()
	wait.Until(t, "the end of the context", func() bool { return l.Context().Err() != nil })
	require.ErrorIs(t, context.Cause(l.Context()), lock.ErrLost)
}

func TestHoldersExcludeEachOther(t *testing.T) {
	ctx, _, c := start(t)

	var holders, token atomic.Uint64
	var workers sync.WaitGroup
	for range 12 {
		workers.Go(func() {
			l, err := lock.Acquire(ctx, c, name, long)
			if !assert.NoError(t, err) {
				return
			}

			assert.EqualValues(t, 1, holders.Add(1))
			assert.Less(t, token.Swap(l.Token()), l.Token())
			assert.NoError(t, l.Update(ctx, put("data", "x")))
			holders.Store(0)
			assert.NoError(t, l.Release())
		})
	}
	workers.Wait()
}

func TestTryAndRelease(t *testing.T) {
	ctx, _, c := start(t)
	waiting, cancel := context.WithCancel(ctx)
	l := acquire(waiting, t, c, long)
	cancel()
	require.NoError(t, l.Context().Err(), "the context limits only the wait")
	require.Equal(t, l.Value(), get(t, c, name))

	_, err := lock.TryAcquire(ctx, c, name, long)
	require.ErrorIs(t, err, lock.ErrHeld)
	waiting, cancel = context.WithTimeout(ctx, 50*time.Millisecond)
	defer cancel()
	_, err = lock.Acquire(waiting, c, name, long)
	require.ErrorIs(t, err, context.DeadlineExceeded)

	require.NoError(t, l.Release())
	require.Equal(t, context.Canceled, context.Cause(l.Context()))
	require.ErrorIs(t, l.Update(ctx, put("data", "x")), lock.ErrLost)

	next, err := lock.TryAcquire(ctx, c, name, lock.Options{})
	require.NoError(t, err)
	require.NoError(t, l.Release())
	require.NoError(t, next.Release())
}

func TestBadInput(t *testing.T) {
	ctx, _, c := start(t)
	require.NoError(t, c.Update(ctx, put("plain", "x")))

	_, err := lock.Acquire(ctx, c, "plain", long)
	require.ErrorContains(t, err, "never expires")
	_, err = lock.Leader(ctx, c, "plain")
	require.ErrorContains(t, err, "never expires")
	_, err = lock.Acquire(ctx, c, "", long)
	require.ErrorContains(t, err, "name is empty")
	_, err = lock.Acquire(ctx, c, name, lock.Options{TTL: 10})
	require.ErrorContains(t, err, "at least 1s")
	_, err = lock.Campaign(ctx, c, name, "", long)
	require.ErrorContains(t, err, "candidate is empty")

	l := acquire(ctx, t, c, long)
	require.ErrorContains(t, l.Update(ctx, put(name, l.Value())), "own key")
	require.Panics(t, func() { _ = l.Update(ctx, func(*client.Tx) error { panic("in fn") }) })
	require.NoError(t, l.Update(ctx, put("data", "x")))
}

// The holder's own clock tells it nothing here, as after a suspension of its machine.
func TestFormerHolderChangesNothing(t *testing.T) {
	ctx, cluster, c := start(t)
	former := acquire(ctx, t, c, long)

	var next *lock.Lock
	err := former.Update(ctx, func(tx *client.Tx) error {
		cluster.Advance(long.TTL)
		next = acquire(ctx, t, c, long)
		return put("data", "late")(tx)
	})
	require.ErrorIs(t, err, lock.ErrLost)
	require.Empty(t, get(t, c, "data"))
	awaitLoss(t, former)

	require.ErrorIs(t, former.Release(), lock.ErrLost)
	require.Equal(t, next.Value(), get(t, c, name))
}

func TestRenewalLeavesAnotherHolderAlone(t *testing.T) {
	ctx, _, c := start(t)
	l := acquire(ctx, t, c, short)
	_, err := c.Txn().PutTTL(ctx, []byte(name), []byte("other"), time.Hour)
	require.NoError(t, err)

	awaitLoss(t, l)
	leader, err := lock.Leader(ctx, c, name)
	require.NoError(t, err)
	require.Equal(t, "other", leader)
}

func TestSlowAndBlockedWritesDelayNoRenewal(t *testing.T) {
	testlength.SkipIfShort(t)
	ctx, _, c := start(t)
	l := acquire(ctx, t, c, short)

	blocked, calls := make(chan error, 1), 0
	require.NoError(t, l.Update(ctx, func(tx *client.Tx) error {
		calls++
		require.Equal(t, 1, calls)
		_, _, err := tx.GetForUpdate(ctx, []byte("data"))
		require.NoError(t, err)

		go func() { blocked <- l.Update(ctx, put("data", "second")) }()
		awaitRenewals(t, l, 2)
		return put("data", "first")(tx)
	}))
	require.NoError(t, <-blocked)
	require.Equal(t, "second", get(t, c, "data"))
}

func TestGuardedTransactionsAreSerializable(t *testing.T) {
	ctx, _, c := start(t)
	l := acquire(ctx, t, c, long)

	// attempts counts the runs of a function whose read is outdated by another transaction.
	attempts := func(o client.TxOptions, then func(*client.Tx) error) (n int) {
		require.NoError(t, l.UpdateWith(ctx, o, func(tx *client.Tx) error {
			_, _, err := tx.Get(ctx, []byte("read"))
			require.NoError(t, err)
			n++
			if n == 1 {
				require.NoError(t, c.Update(ctx, put("read", "changed")))
			}
			return then(tx)
		}))
		return n
	}
	require.Equal(t, 2, attempts(client.TxOptions{}, put("data", "1")))
	require.Equal(t, 1, attempts(client.TxOptions{SnapshotIsolation: true}, put("data", "2")))
	require.Equal(t, 1, attempts(client.TxOptions{}, func(*client.Tx) error { return nil }), "a reader never conflicts")
}

func TestARenewalIsNoConflictForAScanOverTheLock(t *testing.T) {
	testlength.SkipIfShort(t)
	ctx, _, c := start(t)
	l := acquire(ctx, t, c, short)

	calls := 0
	require.NoError(t, l.Update(ctx, func(tx *client.Tx) error {
		calls++
		require.Equal(t, 1, calls)
		for _, err := range tx.Range(ctx, client.Scan{}) {
			require.NoError(t, err)
		}
		awaitRenewals(t, l, 2)
		return put("data", "written")(tx)
	}))
	require.Equal(t, "written", get(t, c, "data"))
}

// keepWriting runs guarded increments until the lock is lost. The result waits for that, and checks
// that exactly the acknowledged ones have committed.
func keepWriting(ctx context.Context, t *testing.T, c *client.Client, l *lock.Lock) (check func()) {
	var writers sync.WaitGroup
	commits := make([]atomic.Int64, 8)
	for i := range commits {
		writers.Go(func() {
			for {
				err := l.Update(ctx, func(tx *client.Tx) error {
					_, err := tx.Increment(ctx, fmt.Append(nil, "data/", i), 1)
					return err
				})
				if err != nil {
					assert.ErrorIs(t, err, lock.ErrLost)
					return
				}
				commits[i].Add(1)
			}
		})
		wait.Until(t, "a guarded write", func() bool { return commits[i].Load() > 0 })
	}

	return func() {
		writers.Wait()
		for i := range commits {
			require.Equal(t, fmt.Sprint(commits[i].Load()), get(t, c, fmt.Sprint("data/", i)))
		}
	}
}

func TestRenewalUnderGuardedWrites(t *testing.T) {
	testlength.SkipIfShort(t)
	ctx, _, c := start(t)
	l := acquire(ctx, t, c, short)
	check := keepWriting(ctx, t, c, l)

	awaitRenewals(t, l, 5) // beyond the first deadline
	require.NoError(t, l.Release())
	check()
}

func TestExpiryUnderGuardedWrites(t *testing.T) {
	ctx, _, c := start(t)
	l := acquire(ctx, t, c, long)
	check := keepWriting(ctx, t, c, l)

	require.NoError(t, c.UpdateWith(ctx, client.TxOptions{Pessimistic: true}, func(tx *client.Tx) error {
		return tx.PutTTL([]byte(name), []byte(l.Value()), 100*time.Millisecond)
	}))
	check()
	require.Empty(t, get(t, c, name))
}

func TestElection(t *testing.T) {
	ctx, cluster, _ := start(t)
	c := cluster.Keyspace("app")
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	next, stop := iter.Pull2(lock.Observe(ctx, c, name))
	defer stop()
	observes := func(want string) {
		leader, err, _ := next()
		require.NoError(t, err)
		require.Equal(t, want, leader)
	}

	observes("")
	for _, candidate := range []string{"ada@host:1", "bob", "bob"} {
		l, err := lock.Campaign(ctx, c, name, candidate, long)
		require.NoError(t, err)
		observes(candidate)
		require.NoError(t, l.Release())
	}
	observes("")

	cancel()
	_, err, _ := next()
	require.ErrorIs(t, err, context.Canceled)
}
