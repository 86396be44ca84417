package client_test

import (
	"bytes"
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
)

func locksKey(key string) func(*request) bool {
	return func(q *request) bool {
		return isLock(q) && bytes.HasSuffix(q.GetPessimisticLock().Mutations[0].Key, []byte(key))
	}
}

// overtake lets the next request for the lock of one key finish before that of another is sent.
func (r *relay) overtake(t *testing.T, fast, slow string) {
	_, resume := r.delay(t, locksKey(slow))
	r.once(locksKey(fast), func(ctx context.Context, q *request) (*response, error) {
		defer resume()
		return r.store.call(ctx, q)
	})
}

func lockedTogether(t *testing.T, s *realStore) {
	c, ctx := s.relay(t, client.Options{}), t.Context()
	tx, optimistic := c.begin(t, pessimistic), c.begin(t, client.TxOptions{})
	stale := c.begin(t, client.TxOptions{Pessimistic: true, Serializable: true})
	get(t, stale, "both/b")
	put(ctx, t, c.Client, "both/b", "new")
	keys := bytesOf("both/c", "both/b", "both/a", "both/b")

	_, err := stale.BatchGetForUpdate(ctx, keys)
	require.ErrorIs(t, err, client.ErrConflict)
	_, err = optimistic.BatchGetForUpdate(ctx, keys)
	require.NoError(t, err)
	require.ErrorIs(t, optimistic.Commit(ctx), client.ErrConflict)
	_, err = tx.BatchGetForUpdate(ctx, append(bytesOf("both/a"), make([]byte, 9<<10)))
	require.ErrorAs(t, err, new(*client.Refused))
	require.Empty(t, s.locks(t, "both/"))

	set(t, tx, "own", "both/c")
	c.overtake(t, "both/c", "both/a")
	got, err := tx.BatchGetForUpdate(ctx, keys)
	require.NoError(t, err)
	require.Equal(t, [][]byte{[]byte("own"), []byte("new"), nil, []byte("new")}, got)

	locks := s.locks(t, "both/")
	require.Len(t, locks, 3)
	for _, l := range locks {
		require.Equal(t, "both/a", string(l.Primary))
	}
	require.NoError(t, tx.Commit(ctx))
}

// While a transaction waits for a key, it holds no later one.
func waitsInKeyOrder(t *testing.T, s *realStore) {
	c, ctx := s.relay(t, client.Options{}), t.Context()
	for name, lockBoth := range map[string]func(tx *client.Tx, keys ...string) error{
		"commit": func(tx *client.Tx, _ ...string) error { return tx.Commit(ctx) },
		"read": func(tx *client.Tx, keys ...string) error {
			_, err := tx.BatchGetForUpdate(ctx, bytesOf(keys...))
			return err
		},
	} {
		first, second := "order/"+name, "z/turn/"+name
		holder, waiter := c.begin(t, noWait), c.begin(t, pessimistic)
		lock(t, holder, first)
		set(t, waiter, "mine", first, second)
		c.overtake(t, second, first)
		done := make(chan error, 1)
		go func() { done <- lockBoth(waiter, second, first) }()

		s.awaitWaiter(t, first)
		lock(t, holder, second)
		require.NoError(t, holder.Commit(ctx))
		require.NoError(t, <-done)
		require.NoError(t, waiter.Rollback(ctx))
	}
}

// No lock remains that names a primary key which the transaction has not got.
func firstKeyIsTaken(t *testing.T, s *realStore) {
	c, ctx := s.relay(t, client.Options{}), t.Context()
	holder, tx := c.begin(t, noWait), c.begin(t, noWait)
	lock(t, holder, "taken/a")
	c.overtake(t, "taken/b", "taken/a")
	_, err := tx.BatchGetForUpdate(ctx, bytesOf("taken/a", "taken/b"))
	require.ErrorIs(t, err, client.ErrLockWait)
	require.NoError(t, holder.Rollback(ctx))
	require.Empty(t, s.locks(t, "taken/"))

	set(t, tx, "mine", "taken/b")
	require.NoError(t, tx.Commit(ctx))
}

// A lock that has expired before the primary key was locked is taken again, with its new value.
func firstKeyIsSlow(t *testing.T, s *realStore) {
	c, ctx := s.relay(t, client.Options{Patience: time.Minute}), t.Context()
	tx := c.begin(t, pessimistic)
	_, resume := c.delay(t, locksKey("slow/a"))
	c.once(locksKey("slow/b"), func(ctx context.Context, q *request) (*response, error) {
		q.GetPessimisticLock().LockTtl -= uint64(time.Hour.Milliseconds()) // which the relay has added
		return s.call(ctx, q)
	})

	var got [][]byte
	done := make(chan error, 1)
	go func() {
		var err error
		got, err = tx.BatchGetForUpdate(ctx, bytesOf("slow/a", "slow/b"))
		done <- err
	}()

	wait.Until(t, "the second key is locked", func() bool { return len(s.locks(t, "slow/")) == 1 })
	other := c.begin(t, pessimistic)
	set(t, other, "new", "slow/b")
	require.NoError(t, other.Commit(ctx))

	resume()
	require.NoError(t, <-done)
	require.Equal(t, [][]byte{nil, []byte("new")}, got)
	require.NoError(t, tx.Commit(ctx))
}
