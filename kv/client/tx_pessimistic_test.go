package client_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/internal/txnend"
	"github.com/flotillakv/flotilla/kv/client"
)

// The stories share a store, and each has keys of its own. A key that begins with "z" is in a second
// region.
func TestPessimisticStories(t *testing.T) {
	t.Parallel()
	s := startRealStore(t, "z")
	for name, story := range map[string]func(*testing.T, *realStore){
		"hot key":           hotKey,
		"newest value":      newestValue,
		"no lost update":    noLostUpdate,
		"protocols":         pessimisticProtocols,
		"many keys":         manyKeys,
		"every exit":        everyExit,
		"lock wait":         lockWait,
		"deadlock":          deadlock,
		"optimistic writer": optimisticWriter,
		"dead holder":       deadHolder,
		"impatient waiters": impatientWaiters,
		"primary cut off":   unreachablePrimary,
		"lost response":     lostLockResponse,
		"lock in doubt":     lockOfUnknownOutcome,
		"ahead of a loop":   lockAheadOfALoop,
		"late lock":         lateLock,
		"replayed lock":     replayedLock,
		"late prewrite":     latePrewrite,
		"settle":            settlePessimistic,
		"bad input":         badLockInput,
		"together":          lockedTogether,
		"key order":         waitsInKeyOrder,
		"first key taken":   firstKeyIsTaken,
		"first key slow":    firstKeyIsSlow,
		"latest":            latestValues,
		"latest, 2 phases":  latestDuringTwoPhases,
		"latest, async":     latestAfterAsyncCommit,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			story(t, s)
		})
	}
}

// Writers of one key run once each, even if they also overwrite a key that they have not read.
func hotKey(t *testing.T, s *realStore) {
	c, ctx := s.relay(t, client.Options{}), t.Context()
	var runs atomic.Int64
	var writers sync.WaitGroup
	for range 20 {
		writers.Go(func() {
			assert.NoError(t, c.UpdateWith(ctx, pessimistic, func(tx *client.Tx) error {
				runs.Add(1)
				value, _, err := tx.GetForUpdate(ctx, []byte("hot/n"))
				if err != nil {
					return err
				}
				n, _ := strconv.Atoi(string(value)) // absent at first
				value = []byte(strconv.Itoa(n + 1))
				return errors.Join(tx.Put([]byte("hot/n"), value), tx.Put([]byte("hot/copy"), value))
			}))
		})
	}
	writers.Wait()
	require.Equal(t, []string{"20", "20"}, values(ctx, t, c.Client, "hot/n", "hot/copy"))
	require.EqualValues(t, 20, runs.Load())
}

func newestValue(t *testing.T, s *realStore) {
	c, ctx := s.relay(t, client.Options{}), t.Context()
	put(ctx, t, c.Client, "new/a", "old", "new/b", "old", "new/c", "old")
	tx := c.begin(t, pessimistic)
	require.NoError(t, c.Update(ctx, func(tx *client.Tx) error {
		set(t, tx, "new", "new/a", "new/b")
		set(t, tx, "", "new/empty")
		return tx.Delete([]byte("new/c"))
	}))
	require.Equal(t, "old", get(t, tx, "new/a"))
	require.Equal(t, "new", lock(t, tx, "new/a"))
	require.True(t, c.last(isLock).GetPessimisticLock().IsFirstLock)
	require.Equal(t, []string{"-", ""}, []string{lock(t, tx, "new/c"), lock(t, tx, "new/empty")})
	require.False(t, c.last(isLock).GetPessimisticLock().IsFirstLock)
	require.Equal(t, "new", get(t, tx, "new/a"))
	require.Equal(t, []string{"new/a=new", "new/b=old", "new/empty="}, collect(t, tx, client.Scan{From: []byte("new/"), To: []byte("new0")}))
	require.Equal(t, []string{"new"}, values(ctx, t, c.Client, "new/a"), "readers do not wait")

	set(t, tx, "mine", "new/c", "new/d")
	require.Equal(t, []string{"mine", "mine"}, []string{lock(t, tx, "new/c"), lock(t, tx, "new/d")})
	require.Len(t, s.locks(t, "new/"), 4)
	require.NoError(t, tx.Commit(ctx))
	require.Equal(t, []string{"new", "mine", "mine", ""}, values(ctx, t, c.Client, "new/a", "new/c", "new/d", "new/empty"))
	h, err := s.Client().History(ctx, []byte("new/a"))
	require.NoError(t, err)
	require.NotContains(t, h.Records, client.Record{Effect: client.EffectPut, Start: tx.StartTS(), Commit: tx.CommitTS(), Value: []byte("new")})
}

func noLostUpdate(t *testing.T, s *realStore) {
	c, ctx := s.relay(t, client.Options{}), t.Context()
	for name, read := range map[string]func(tx *client.Tx, key string){
		"get":   func(tx *client.Tx, key string) { get(t, tx, key) },
		"batch": func(tx *client.Tx, key string) { _, err := tx.BatchGet(ctx, bytesOf(key)); require.NoError(t, err) },
		"range": func(tx *client.Tx, key string) { collect(t, tx, client.Scan{From: []byte(key), To: []byte(key + "0")}) },
	} {
		for _, locksLater := range []bool{false, true} {
			key := fmt.Sprint("lost/", name, locksLater)
			tx := c.begin(t, pessimistic)
			read(tx, key)
			put(ctx, t, c.Client, key, "other")
			set(t, tx, "mine", "lost/a", key, "lost/z")
			if locksLater { // it returns the transaction's own value, so the caller does not see the other
				_, _, err := tx.GetForUpdate(ctx, []byte(key))
				require.ErrorIs(t, err, client.ErrConflict, key)
			}
			require.ErrorIs(t, tx.Commit(ctx), client.ErrConflict, key)
			require.Equal(t, []string{"other", "-"}, values(ctx, t, c.Client, key, "lost/a"))
			require.Empty(t, s.locks(t, "lost/"))
		}
	}
}

// The primary key is in the middle of the keys, and is not written.
func pessimisticProtocols(t *testing.T, s *realStore) {
	for _, protocol := range protocols {
		for _, last := range []string{"pro/x", "zpro/x"} {
			c, ctx, value := s.relay(t, client.Options{Protocol: protocol}), t.Context(), protocol.String()+last
			tx := c.begin(t, pessimistic)
			lock(t, tx, "pro/m")
			set(t, tx, value, "pro/a", last)
			require.NoError(t, tx.Commit(ctx))
			q := c.last(func(q *request) bool { return isPrewrite(q) && string(q.GetPrewrite().Mutations[0].Key) == "pro/a" }).GetPrewrite()
			require.Equal(t, "pro/m", string(q.PrimaryLock))
			require.Equal(t, protocol == client.OnePhase && last == "pro/x", q.TryOnePc)
			if !q.TryOnePc && protocol != client.TwoPhases {
				require.Equal(t, bytesOf("pro/a", last), q.Secondaries)
			}
			s.awaitNoLocks(t, "pro/")
			s.awaitNoLocks(t, "zpro/")
			require.Equal(t, []string{value, "-", value}, values(ctx, t, c.Client, "pro/a", "pro/m", last))
		}
	}

	// The commit of the primary key decides, so it goes first although it is in the last region.
	c := s.relay(t, client.Options{Protocol: client.TwoPhases})
	c.once(func(q *request) bool { return q.GetCommit() != nil }, func(ctx context.Context, q *request) (*response, error) {
		assert.Equal(t, bytesOf("zpro/x"), q.GetCommit().Keys)
		return s.call(ctx, q)
	})
	tx := c.begin(t, pessimistic)
	lock(t, tx, "zpro/x")
	set(t, tx, "last", "pro/a")
	require.NoError(t, tx.Commit(t.Context()))
	s.awaitNoLocks(t, "pro/")
}

// The commit locks written keys in batches and in key order, and waits for one in the middle.
func manyKeys(t *testing.T, s *realStore) {
	c, ctx := s.relay(t, client.Options{}), t.Context()
	holder, tx := c.begin(t, pessimistic), c.begin(t, pessimistic)
	lock(t, holder, "many/1100")
	put(ctx, t, c.Client, "many/0007", "other")
	for i := range 1200 {
		set(t, tx, "mine", fmt.Sprintf("many/%04d", i))
	}
	committed := make(chan error, 1)
	go func() { committed <- tx.Commit(ctx) }()
	s.awaitWaiter(t, "many/1100")
	require.Len(t, s.locks(t, "many/"), 1101)
	require.NoError(t, holder.Commit(ctx))
	require.NoError(t, <-committed)
	require.Equal(t, []string{"mine", "mine", "mine"}, values(ctx, t, c.Client, "many/0007", "many/1100", "many/1199"))
	s.awaitNoLocks(t, "many/")
}

func everyExit(t *testing.T, s *realStore) {
	c, failure := s.relay(t, client.Options{}), errors.New("failure")
	update := func(exit func(cancel func()) error) error {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		return c.UpdateWith(ctx, pessimistic, func(tx *client.Tx) error {
			lock(t, tx, "exit/a")
			lock(t, tx, "exit/b")
			return exit(cancel)
		})
	}
	require.Equal(t, failure, update(func(func()) error { return failure }))
	require.Empty(t, s.locks(t, "exit/"))
	require.Panics(t, func() { _ = update(func(func()) error { panic(failure) }) })
	s.awaitNoLocks(t, "exit/")
	require.Equal(t, failure, update(func(cancel func()) error { cancel(); return failure }))
	s.awaitNoLocks(t, "exit/")
	require.ErrorIs(t, update(func(cancel func()) error { cancel(); return nil }), context.Canceled)
	s.awaitNoLocks(t, "exit/")
	require.NoError(t, update(func(func()) error { return nil }))
	s.awaitNoLocks(t, "exit/")

	tx := c.begin(t, pessimistic)
	lock(t, tx, "exit/a")
	set(t, tx, "1", "exit/a")
	require.NoError(t, tx.Rollback(t.Context()))
	require.Empty(t, s.locks(t, "exit/"))
	require.NoError(t, tx.Rollback(t.Context()))
	require.ErrorAs(t, tx.Commit(t.Context()), new(*client.Refused))
	require.Equal(t, []string{"-", "-"}, values(t.Context(), t, c.Client, "exit/a", "exit/b"))
}

// A transaction may continue without a lock that it has not got, and that key is not its primary key.
func lockWait(t *testing.T, s *realStore) {
	c, ctx := s.relay(t, client.Options{}), t.Context()
	holder := c.begin(t, pessimistic)
	lock(t, holder, "wait/a")
	for _, wait := range []time.Duration{-1, time.Nanosecond, 30 * time.Millisecond} {
		runs, began := 0, time.Now()
		err := c.UpdateWith(ctx, client.TxOptions{Pessimistic: true, LockWait: wait}, func(tx *client.Tx) error {
			runs++
			return tx.Put([]byte("wait/a"), nil)
		})
		require.ErrorIs(t, err, client.ErrLockWait)
		require.ErrorContains(t, err, fmt.Sprint(holder.StartTS()))
		require.Equal(t, 1, runs)
		require.GreaterOrEqual(t, time.Since(began), wait)
	}
	tx := c.begin(t, noWait)
	_, _, err := tx.GetForUpdate(ctx, []byte("wait/a"))
	require.ErrorIs(t, err, client.ErrLockWait)
	lock(t, tx, "wait/b")
	second := s.locks(t, "wait/")[1]
	require.True(t, second.Pessimistic)
	require.Equal(t, "wait/b", string(second.Primary))
	require.NoError(t, tx.Commit(ctx))
	require.NoError(t, holder.Commit(ctx))
}

func deadlock(t *testing.T, s *realStore) {
	c, ctx := s.relay(t, client.Options{}), t.Context()
	var both, done sync.WaitGroup
	both.Add(2)
	victims := make(chan *client.Deadlock, 100)
	for _, keys := range [][][]byte{bytesOf("dead/a", "zdead/b"), bytesOf("zdead/b", "dead/a")} {
		done.Go(func() {
			meet := sync.OnceFunc(func() { both.Done(); both.Wait() })
			defer meet()
			assert.NoError(t, c.UpdateWith(ctx, pessimistic, func(tx *client.Tx) error {
				for _, key := range keys {
					value, _, err := tx.GetForUpdate(ctx, key)
					if found := new(client.Deadlock); errors.As(err, &found) {
						victims <- found
						assert.Equal(t, tx.StartTS(), found.Chain[len(found.Chain)-1].Waiter)
						assert.ErrorIs(t, tx.Put(key, nil), client.ErrDeadlock)
					}
					if err != nil {
						return fmt.Errorf("not even wrapped: %v", err.Error())
					}
					assert.NoError(t, tx.Put(key, append(value, '+')))
					meet()
				}
				return nil
			}))
		})
	}
	done.Wait()
	require.Equal(t, []string{"++", "++"}, values(ctx, t, c.Client, "dead/a", "zdead/b"))
	require.NotEmpty(t, victims)
	first := <-victims
	require.Len(t, first.Chain, 2)
	require.Equal(t, first.Chain[0].Waiter, first.Chain[1].Holder)
	require.NotContains(t, first.Error(), "dead/")
}

// An optimistic commit does not wait for a pessimistic lock, whose holder may wait for it in turn.
func optimisticWriter(t *testing.T, s *realStore) {
	c, ctx := s.relay(t, client.Options{}), t.Context()
	holder := c.begin(t, pessimistic)
	lock(t, holder, "opt/a")
	tx := c.begin(t, client.TxOptions{})
	set(t, tx, "1", "opt/a", "zopt/b")
	require.ErrorIs(t, tx.Commit(withTimeout(t)), client.ErrConflict)
	require.Equal(t, "-", lock(t, holder, "zopt/b"))
	require.NoError(t, holder.Commit(ctx))
}

// abandon leaves expired pessimistic locks, the first key being the primary.
func (s *realStore) abandon(t *testing.T, keys ...string) client.Timestamp {
	c := s.relay(t, client.Options{})
	c.hook = func(ctx context.Context, q *request) (*response, error) {
		if !isLock(q) {
			return nil, errLost
		}
		q.GetPessimisticLock().LockTtl = 1
		return s.call(ctx, q)
	}
	tx := c.begin(t, pessimistic)
	for _, key := range keys {
		lock(t, tx, key)
	}
	c.Close()
	wait.Until(t, "the locks have expired", func() bool {
		now, err := s.Client().Now(t.Context())
		return err == nil && now.Time().Sub(tx.StartTS().Time()) > 2*time.Millisecond
	})
	return tx.StartTS()
}

func deadHolder(t *testing.T, s *realStore) {
	c, ctx := s.relay(t, client.Options{}), t.Context()
	s.abandon(t, "gone/primary", "gone/a", "gone/b", "gone/c")
	tx := c.begin(t, noWait)
	lock(t, tx, "gone/a")
	require.NoError(t, tx.Rollback(ctx))
	put(ctx, t, c.Client, "gone/b", "1")
	alive, err := c.Internal().ResolveLocks(ctx, s.locks(t, "gone/c"))
	require.NoError(t, err)
	require.Zero(t, alive)
	s.awaitNoLocks(t, "gone/")
	s.requireNoRecords(t, "gone/primary", "gone/a", "gone/c")
}

// Every caller gives up before the store has ended its wait, and so never sees the lock in its way.
func impatientWaiters(t *testing.T, s *realStore) {
	const patience = 500 * time.Millisecond
	c := s.relay(t, client.Options{})
	tryLock := func(key string) error {
		ctx, cancel := context.WithCancel(t.Context()) // without a deadline, like an HTTP request
		defer cancel()
		defer time.AfterFunc(patience, cancel).Stop()

		return c.UpdateWith(ctx, pessimistic, func(tx *client.Tx) error {
			_, _, err := tx.GetForUpdate(ctx, []byte(key))
			return err
		})
	}

	// Heartbeats extend only the primary key's lock, so the others of a live transaction expire.
	holder := c.begin(t, pessimistic)
	lock(t, holder, "hurry/first")
	c.once(isLock, func(ctx context.Context, q *request) (*response, error) {
		q.GetPessimisticLock().LockTtl = 1
		return s.call(ctx, q)
	})
	set(t, holder, lock(t, holder, "hurry/live")+"+", "hurry/live")
	require.ErrorIs(t, tryLock("hurry/live"), context.Canceled)

	s.abandon(t, "hurry/primary", "hurry/secondary")
	for _, key := range []string{"hurry/secondary", "hurry/primary"} {
		wait.NoError(t, "a lock of "+key, func() error { return tryLock(key) })
	}
	require.Len(t, s.locks(t, "hurry/live"), 1)
	require.NoError(t, holder.Commit(t.Context()))
}

// A rollback record on a key that a lock has named as its primary key could pass for the outcome.
func (s *realStore) requireNoRecords(t *testing.T, keys ...string) {
	t.Helper()
	for _, key := range bytesOf(keys...) {
		h, err := s.Client().History(t.Context(), key)
		require.NoError(t, err)
		require.Empty(t, h.Records, "%s", key)
	}
}

func lostLockResponse(t *testing.T, s *realStore) {
	c, ctx := s.relay(t, client.Options{}), t.Context()
	tx := c.begin(t, pessimistic)
	put(ctx, t, c.Client, "again/a", "newer")
	for _, kind := range []func(*request) bool{isLock, isPrewrite} {
		c.once(kind, func(ctx context.Context, q *request) (*response, error) {
			_, err := s.call(ctx, q)
			return nil, errors.Join(err, errLost)
		})
	}
	set(t, tx, lock(t, tx, "again/a")+"+", "again/a")
	require.NoError(t, tx.Commit(ctx))
	require.Equal(t, []string{"newer+"}, values(ctx, t, c.Client, "again/a"))
	s.awaitNoLocks(t, "again/")
}

// lockInDoubt calls GetForUpdate, and gives up before the response. It returns the request.
func (r *relay) lockInDoubt(t *testing.T, tx *client.Tx, key string, arrives bool) *request {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	r.once(isLock, func(ctx context.Context, q *request) (*response, error) {
		defer cancel()
		if arrives {
			r.store.deliver(t, q)
		}
		return nil, errLost
	})
	_, _, err := tx.GetForUpdate(ctx, []byte(key))
	require.ErrorIs(t, err, context.Canceled)
	return r.last(isLock)
}

// deliver sends a copy of a request, and returns the response once it has no region error.
func (s *realStore) deliver(t *testing.T, q *request) (a *response) {
	wait.Until(t, "the store serves the request", func() bool {
		var err error
		a, err = s.call(t.Context(), q)
		require.NoError(t, err)
		return a.GetPessimisticLock().GetRegionError() == nil && a.GetPrewrite().GetRegionError() == nil
	})
	return a
}

// A transaction continues after a lock in doubt, unless that lock would have been its primary lock.
func lockOfUnknownOutcome(t *testing.T, s *realStore) {
	c, ctx := s.relay(t, client.Options{}), t.Context()
	require.ErrorIs(t, c.UpdateWith(ctx, pessimistic, func(tx *client.Tx) error {
		c.lockInDoubt(t, tx, "doubt/first", true)
		require.Error(t, tx.Put([]byte("doubt/b"), nil))
		return nil
	}), context.Canceled)
	s.awaitNoLocks(t, "doubt/")

	tx := c.begin(t, pessimistic)
	set(t, tx, lock(t, tx, "doubt/b"), "doubt/b")
	c.lockInDoubt(t, tx, "doubt/a", true)
	require.NoError(t, tx.Commit(ctx))
	s.awaitNoLocks(t, "doubt/")
	s.requireNoRecords(t, "doubt/a")
}

// A loop locks keys that it has not reached yet.
func lockAheadOfALoop(t *testing.T, s *realStore) {
	c, ctx := s.relay(t, client.Options{}), t.Context()
	put(ctx, t, c.Client, "ahead/a", "old", "ahead/b", "old", "ahead/c", "old", "ahead/d", "old")
	tx := c.begin(t, pessimistic)
	require.NoError(t, c.Update(ctx, func(tx *client.Tx) error {
		set(t, tx, "new", "ahead/b")
		return tx.Delete([]byte("ahead/c"))
	}))
	var pairs []string
	for p, err := range tx.Range(ctx, client.Scan{From: []byte("ahead/"), Limit: 3}) {
		require.NoError(t, err)
		lock(t, tx, "ahead/b")
		lock(t, tx, "ahead/c")
		pairs = append(pairs, fmt.Sprintf("%s=%s", p.Key, p.Value))
	}
	require.Equal(t, []string{"ahead/a=old", "ahead/b=new", "ahead/d=old"}, pairs)
	require.NoError(t, tx.Rollback(ctx))
}

// A request that arrives after the rollback locks nothing.
func lateLock(t *testing.T, s *realStore) {
	c := s.relay(t, client.Options{})
	tx := c.begin(t, pessimistic)
	q := c.lockInDoubt(t, tx, "late/a", false)
	wait.Until(t, "the canceled call has rolled back in the background", func() bool {
		h, err := s.Client().History(t.Context(), []byte("late/a"))
		require.NoError(t, err)
		return len(h.Records) > 0
	})
	s.deliver(t, q)
	require.Empty(t, s.locks(t, "late/"))
}

// A lock expires, another transaction writes the key, and a copy of the request locks it again.
func replayedLock(t *testing.T, s *realStore) {
	for _, protocol := range protocols {
		for _, replays := range []bool{false, true} {
			c, ctx, key := s.relay(t, client.Options{Protocol: protocol}), t.Context(), fmt.Sprint("replay/", protocol, replays)
			tx := c.begin(t, pessimistic)
			set(t, tx, lock(t, tx, key)+"+", key)
			q := c.last(isLock)
			s.expire(t, q)
			put(ctx, t, c.Client, key, "other")
			s.awaitNoLocks(t, key)
			if replays {
				require.Empty(t, s.deliver(t, q).GetPessimisticLock().Errors)
			}
			require.ErrorIs(t, tx.Commit(ctx), client.ErrConflict, key)
			require.Equal(t, []string{"other"}, values(ctx, t, c.Client, key))
			s.awaitNoLocks(t, key)
		}
	}
}

// A prewrite fails because another transaction has taken over its lock. That one rolls back, and then a
// copy of the prewrite succeeds. The client must not report a conflict.
func latePrewrite(t *testing.T, s *realStore) {
	c, ctx := s.relay(t, client.Options{}), t.Context()
	tx, other := c.begin(t, pessimistic), c.begin(t, pessimistic)
	lock(t, tx, "copy/primary")
	set(t, tx, lock(t, tx, "copy/a")+"+", "copy/a")
	s.expire(t, c.last(isLock))
	lock(t, other, "copy/a")
	committed := false
	c.once(isPrewrite, func(ctx context.Context, q *request) (*response, error) {
		refusal := s.deliver(t, q)
		require.NoError(t, other.Rollback(ctx))
		committed = s.deliver(t, q).GetPrewrite().OnePcCommitTs != 0 // a slow store falls back
		return refusal, nil
	})
	if err := tx.Commit(ctx); committed {
		require.NoError(t, err)
	} else {
		require.ErrorIs(t, err, client.ErrConflict)
	}
}

func settlePessimistic(t *testing.T, s *realStore) {
	for _, arrives := range []bool{false, true} {
		c, key := s.relay(t, client.Options{}), fmt.Sprint("settle/", arrives)
		ctx, cancel := context.WithCancel(t.Context())
		committed := false
		c.once(isPrewrite, func(_ context.Context, q *request) (*response, error) {
			committed = arrives && s.deliver(t, q).GetPrewrite().OnePcCommitTs != 0
			cancel()
			return nil, errLost
		})
		err := c.UpdateWith(ctx, pessimistic, func(tx *client.Tx) error {
			lock(t, tx, key+"/primary")
			return tx.Put([]byte(key), []byte("1"))
		})
		require.True(t, client.IsOutcomeUnknown(err), "%v", err)
		commit, err := s.Client().Settle(t.Context(), err)
		require.NoError(t, err)
		require.Equal(t, committed, commit != 0)
		s.awaitNoLocks(t, key)
		s.deliver(t, c.last(isPrewrite))
		require.Equal(t, committed, values(t.Context(), t, c.Client, key)[0] == "1")
	}
}

func badLockInput(t *testing.T, s *realStore) {
	c, ctx, refused := s.relay(t, client.Options{}), t.Context(), new(*client.Refused)
	require.NoError(t, c.UpdateWith(ctx, pessimistic, func(tx *client.Tx) error {
		for _, key := range [][]byte{nil, make([]byte, 8<<10+1)} {
			_, _, err := tx.GetForUpdate(ctx, key)
			require.ErrorAs(t, err, refused)
		}
		require.ErrorAs(t, tx.Rollback(ctx), refused)
		return nil
	}))
	require.ErrorAs(t, c.View(ctx, func(tx *client.Tx) error {
		_, _, err := tx.GetForUpdate(ctx, []byte("a"))
		return err
	}), refused)
	require.Nil(t, c.last(isLock))
	_, err := c.LockWaits(ctx)
	require.ErrorAs(t, err, refused)
}

// loseCommitOf leaves the lock on a secondary key, as if the client had died after its commit.
func (r *relay) loseCommitOf(key string) {
	r.once(func(q *request) bool { return q.GetCommit() != nil && string(q.GetCommit().Keys[0]) == key },
		func(context.Context, *request) (*response, error) {
			return &response{Cmd: &tikvpb.BatchCommandsResponse_Response_Commit{Commit: &kvrpcpb.CommitResponse{}}}, nil
		})
}

func TestGarbageCollectionEndsPessimisticLocks(t *testing.T) {
	t.Parallel()
	s, ctx := startRealStore(t, "z"), t.Context()
	c := s.relay(t, client.Options{Protocol: client.TwoPhases})

	t.Run("a live transaction is spared, until it is too old", func(t *testing.T) {
		tx := c.begin(t, pessimistic)
		lock(t, tx, "live/b")
		lock(t, tx, "live/a")
		s.abandon(t, "dead/b", "dead/a")
		now, err := c.Now(ctx)
		require.NoError(t, err)
		spared, err := c.Internal().EndLocks(ctx, now, 0)
		require.NoError(t, err)
		require.Equal(t, tx.StartTS(), spared)
		require.Len(t, s.locks(t, ""), 2)
		spared, err = c.Internal().EndLocks(ctx, now, now)
		require.NoError(t, err)
		require.Zero(t, spared)
		require.Empty(t, s.locks(t, ""))
		require.NoError(t, tx.Rollback(ctx))
	})

	// The lock names a key that was not the primary key in the end (tidb#42937). After the sweep has read
	// the lock, the transaction prewrites its key and commits the primary key.
	t.Run("a stale primary key does not decide", func(t *testing.T) {
		writer := s.relay(t, client.Options{Protocol: client.TwoPhases})
		tx := writer.begin(t, pessimistic)
		lock(t, tx, "stale/primary")
		writer.once(isLock, func(ctx context.Context, q *request) (*response, error) {
			q.GetPessimisticLock().PrimaryLock = []byte("stale/former")
			return s.call(ctx, q)
		})
		lock(t, tx, "zstale")
		set(t, tx, "1", "stale/primary", "zstale")
		writer.loseCommitOf("zstale")
		stale := s.locks(t, "zstale")
		require.NoError(t, tx.Commit(ctx))
		c.once(func(q *request) bool { return q.GetScanLock() != nil && len(q.GetScanLock().StartKey) > 0 },
			func(context.Context, *request) (*response, error) {
				return &response{Cmd: &tikvpb.BatchCommandsResponse_Response_ScanLock{ScanLock: &kvrpcpb.ScanLockResponse{Locks: []*kvrpcpb.LockInfo{{
					Key: stale[0].Key, PrimaryLock: stale[0].Primary, LockVersion: uint64(stale[0].Start), LockType: kvrpcpb.Op_PessimisticLock,
				}}}}}, nil
			})
		_, err := c.Internal().EndLocks(ctx, tx.StartTS(), tx.StartTS())
		require.NoError(t, err)
		require.Equal(t, []string{"1", "1"}, values(ctx, t, c.Client, "stale/primary", "zstale"))
	})

	t.Run("a forced end is final, and its plan changes nothing", func(t *testing.T) {
		tx := c.begin(t, pessimistic)
		lock(t, tx, "force/b")
		c.once(isLock, func(ctx context.Context, q *request) (*response, error) {
			q.GetPessimisticLock().PrimaryLock = []byte("force/former")
			return s.call(ctx, q)
		})
		lock(t, tx, "force/former")
		lock(t, tx, "force/c")
		c.once(isLock, func(ctx context.Context, q *request) (*response, error) {
			q.GetPessimisticLock().PrimaryLock = []byte("force/c") // whose lock names another key
			return s.call(ctx, q)
		})
		lock(t, tx, "force/d")
		plan, err := c.Internal().PlanEnd(ctx, tx.StartTS())
		require.NoError(t, err)
		require.Len(t, plan.Parts, 3)
		require.Equal(t, txnend.FoundUndecided, plan.Parts[0].Found)
		require.Len(t, s.locks(t, "force/"), 4)
		_, err = c.Internal().ForceEnd(ctx, tx.StartTS(), "")
		require.NoError(t, err)
		require.Empty(t, s.locks(t, "force/"))
		s.requireNoRecords(t, "force/former")
		require.ErrorIs(t, tx.Commit(ctx), client.ErrConflict)
	})

	t.Run("a forced end follows a commit that began after its plan", func(t *testing.T) {
		writer := s.relay(t, client.Options{Protocol: client.TwoPhases})
		tx := writer.begin(t, pessimistic)
		lock(t, tx, "race/primary")
		primary := writer.last(isLock)
		lock(t, tx, "zrace")
		set(t, tx, "1", "race/primary", "zrace")
		writer.loseCommitOf("zrace")
		c.once(func(q *request) bool { return q.GetCheckTxnStatus().GetRollbackIfNotExist() }, func(ctx context.Context, q *request) (*response, error) {
			a, err := s.call(ctx, q)
			s.deliver(t, primary) // a late copy restores the lock
			require.NoError(t, tx.Commit(ctx))
			return a, err
		})
		_, err := c.Internal().ForceEnd(ctx, tx.StartTS(), "")
		require.NoError(t, err)
		require.Empty(t, s.locks(t, ""))
		require.Equal(t, []string{"1", "1"}, values(ctx, t, c.Client, "race/primary", "zrace"))
	})

	t.Run("the safe point passes a dead transaction", func(t *testing.T) {
		start := s.abandon(t, "old/b", "old/a", "zold")
		s.Advance(4 * time.Hour)
		wait.Until(t, "the safe point advances", func() bool { return s.RunGC() > start })
		require.Empty(t, s.locks(t, ""))
	})
}

func TestPessimisticUpdateWaitsForOneBudget(t *testing.T) {
	w := newScripted(t, client.Options{})
	w.serve = func(context.Context, uint64, *request) (*response, error) { return nil, errLost }
	began := w.Now()
	w.run(func() {
		err := w.UpdateWith(t.Context(), pessimistic, func(tx *client.Tx) error { return tx.Put([]byte("a"), nil) })
		assert.ErrorAs(t, err, new(*client.Unavailable))
	})
	require.LessOrEqual(t, w.Now().Sub(began), 20*time.Second)
}

func TestPessimisticWaitForAFullQueue(t *testing.T) {
	w := newScripted(t, client.Options{})
	w.serve = func(_ context.Context, _ uint64, q *request) (*response, error) {
		a := &kvrpcpb.PessimisticLockResponse{RegionError: busy(nil)}
		if q.GetPessimisticLock().WaitTimeout < 0 {
			a = &kvrpcpb.PessimisticLockResponse{Errors: []*kvrpcpb.KeyError{{Locked: &kvrpcpb.LockInfo{DurationToLastUpdateMs: 5}}}}
		}
		return &response{Cmd: &tikvpb.BatchCommandsResponse_Response_PessimisticLock{PessimisticLock: a}}, nil
	}
	began, o := w.Now(), client.TxOptions{Pessimistic: true, LockWait: time.Minute}
	w.run(func() {
		assert.ErrorIs(t, w.UpdateWith(t.Context(), o, func(tx *client.Tx) error { return tx.Put([]byte("a"), nil) }), client.ErrLockWait)
	})
	require.InDelta(t, time.Minute, w.Now().Sub(began), float64(100*time.Millisecond))
}

// The checks on the holders get no response, as when a keyspace has used up its quota of requests.
func TestPessimisticWaitersThatGiveUpAllRollBack(t *testing.T) {
	const waiters = 300 // more than the client's background tasks
	w := newScripted(t, client.Options{})
	var giveUp context.CancelFunc
	rollbacks := 0
	w.serve = func(ctx context.Context, _ uint64, q *request) (*response, error) {
		if q.GetBatchRollback() != nil && ctx.Err() == nil {
			rollbacks++
			return &response{Cmd: &tikvpb.BatchCommandsResponse_Response_BatchRollback{BatchRollback: &kvrpcpb.BatchRollbackResponse{}}}, nil
		}
		if isLock(q) {
			giveUp()
		}
		return nil, cmp.Or(w.Sleep(ctx, time.Second), errLost)
	}

	w.run(func() {
		for i := range waiters {
			ctx, cancel := context.WithCancel(t.Context())
			giveUp = cancel
			err := w.UpdateWith(ctx, pessimistic, func(tx *client.Tx) error { return tx.Put(fmt.Append(nil, "a", i), nil) })
			assert.ErrorIs(t, err, context.Canceled)
			assert.NoError(t, w.Sleep(t.Context(), time.Millisecond))
		}
		assert.NoError(t, w.Sleep(t.Context(), time.Minute))
	})
	require.Equal(t, waiters, rollbacks)
}

// The transaction waits for ten seconds, holds its lock, and is then forgotten.
func TestLifeOfAPessimisticLock(t *testing.T) {
	w := newScripted(t, client.Options{})
	began := w.Now()
	var expires time.Time
	w.serve = func(ctx context.Context, _ uint64, q *request) (*response, error) {
		if beat := q.GetTxnHeartBeat(); beat != nil {
			assert.True(t, w.Now().Before(expires), "the lock has expired before a heartbeat")
			expires = began.Add(time.Duration(beat.AdviseLockTtl) * time.Millisecond)
			return &response{Cmd: &tikvpb.BatchCommandsResponse_Response_TxnHeartBeat{TxnHeartBeat: &kvrpcpb.TxnHeartBeatResponse{}}}, nil
		}
		lock, a := q.GetPessimisticLock(), &kvrpcpb.PessimisticLockResponse{}
		assert.EqualValues(t, 1000, lock.WaitTimeout)
		assert.NoError(t, w.Sleep(ctx, time.Second))
		if w.Now().Sub(began) < 10*time.Second {
			a.Errors = []*kvrpcpb.KeyError{{Locked: &kvrpcpb.LockInfo{LockVersion: 1, DurationToLastUpdateMs: 5}}}
		} else {
			a.Results, expires = []*kvrpcpb.PessimisticLockKeyResult{{}}, began.Add(time.Duration(lock.LockTtl)*time.Millisecond)
		}
		return &response{Cmd: &tikvpb.BatchCommandsResponse_Response_PessimisticLock{PessimisticLock: a}}, nil
	}
	w.run(func() {
		tx, err := w.BeginWith(t.Context(), pessimistic)
		assert.NoError(t, err)
		_, _, err = tx.GetForUpdate(t.Context(), []byte("a"))
		assert.NoError(t, err)
		assert.Equal(t, 1, w.timestamps, "locking needs no timestamp")
		assert.Equal(t, 3*time.Second, expires.Sub(w.Now()))
		assert.NoError(t, w.Sleep(t.Context(), 2*time.Hour))
	})
	require.Zero(t, w.Len(), "no task watches the forgotten transaction")
	require.InDelta(t, time.Hour, expires.Sub(began), float64(time.Minute))
}
