package surrealdb

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"golang.org/x/sync/errgroup"
)

// pessimistic is a transaction with client-rust's default options. It locks a key before it writes
// it, and commits in two phases.
type pessimistic struct {
	*txn
	ttl time.Duration // of its pessimistic locks, from its start
}

func (c *client) beginPessimistic(ctx context.Context) (*pessimistic, error) {
	tx, err := c.begin(ctx)
	tx.twoPhases = true
	return &pessimistic{tx, 20 * time.Second}, err
}

// lock locks keys as of a new timestamp, and returns the pairs that exist if it is asked for values.
// If one region fails, it releases the locks of the others.
func (t *pessimistic) lock(ctx context.Context, assertion kvrpcpb.Assertion, values bool, keys ...string) (pairs []pair, err error) {
	if t.forUpdate, err = t.now(ctx); err != nil {
		return nil, err
	}
	var mu sync.Mutex
	var locked []string
	primary := slices.Concat(t.keys, keys)[0]
	_, err = t.eachKey(ctx, keys, func(r *region, keys [][]byte) (response, error) {
		req := &kvrpcpb.PessimisticLockRequest{
			Context: r.context, PrimaryLock: []byte(primary), StartVersion: t.start, ForUpdateTs: t.forUpdate,
			LockTtl: uint64(t.ttl.Milliseconds()), ReturnValues: values,
		}
		for _, key := range keys {
			req.Mutations = append(req.Mutations, &kvrpcpb.Mutation{Op: kvrpcpb.Op_PessimisticLock, Key: key, Assertion: assertion})
		}
		answer, err := t.unlocked(ctx, func() (response, error) { return r.KvPessimisticLock(ctx, req) })
		if err != nil || answer.GetRegionError() != nil {
			return answer, err
		}
		got := answer.(*kvrpcpb.PessimisticLockResponse)
		if values && len(got.Values) != len(keys) || len(got.NotFounds) != len(got.Values) {
			return nil, fmt.Errorf("the client would panic at this response to %d keys: %v", len(keys), got)
		}
		mu.Lock()
		defer mu.Unlock()
		for i, key := range keys {
			if locked = append(locked, string(key)); values && !got.NotFounds[i] {
				pairs = append(pairs, pair{string(key), string(got.Values[i])})
			}
		}
		return answer, nil
	})
	if err != nil {
		return nil, errors.Join(err, t.unlock(ctx, locked))
	}
	for _, key := range keys {
		if t.mutations[key] == nil {
			t.write(kvrpcpb.Op_Lock, key, "")
		}
	}
	slices.SortFunc(pairs, byKey)
	return pairs, nil
}

func (t *pessimistic) getForUpdate(ctx context.Context, keys ...string) ([]pair, error) {
	return t.lock(ctx, kvrpcpb.Assertion_None, true, keys...)
}

// change puts, deletes or inserts a key. It asks for the lock even if it has it.
func (t *pessimistic) change(ctx context.Context, op kvrpcpb.Op, key, value string) error {
	assertion := kvrpcpb.Assertion_None
	if op == kvrpcpb.Op_Insert {
		assertion = kvrpcpb.Assertion_NotExist
	}
	_, err := t.lock(ctx, assertion, false, key)
	if err == nil {
		t.write(op, key, value)
	}
	return err
}

// unlock releases pessimistic locks.
func (t *txn) unlock(ctx context.Context, keys []string) error {
	_, err := t.eachKey(ctx, keys, func(r *region, keys [][]byte) (response, error) {
		answer, err := r.KVPessimisticRollback(ctx, &kvrpcpb.PessimisticRollbackRequest{
			Context: r.context, Keys: keys, StartVersion: t.start, ForUpdateTs: t.forUpdate,
		})
		return answer, refusal(answer, err)
	})
	return err
}

// lockedRegions is twoRegions for a pessimistic transaction, which has locked and put both keys.
func lockedRegions(t *testing.T, prefix string, ttl time.Duration) (context.Context, *pessimistic) {
	ctx, old := twoRegions(t, prefix)
	tx := beginLocking(ctx, t, old.client)
	tx.ttl = ttl
	for _, key := range old.keys {
		check(t, tx.change(ctx, kvrpcpb.Op_Put, key, "new"))
	}
	return ctx, tx
}

func beginLocking(ctx context.Context, t *testing.T, c *client) *pessimistic {
	t.Helper()
	tx, err := c.beginPessimistic(ctx)
	check(t, err)
	return tx
}

// takeOver locks keys in a new transaction as soon as it can, expects a value in each, and rolls back.
func takeOver(ctx context.Context, t *testing.T, c *client, value string, keys ...string) {
	t.Helper()
	tx := beginLocking(ctx, t, c)
	for _, key := range keys {
		got, err := tx.getForUpdate(ctx, key)
		for conflicted(err) {
			got, err = tx.getForUpdate(ctx, key)
		}
		wantPairs(t, "a locking read", got, err, []pair{{key, value}})
	}
	check(t, tx.rollback(ctx))
}

func TestPessimisticCalls(t *testing.T) {
	t.Parallel()
	ctx, c := connect(t)
	split(t, "calls/c")
	for _, twoPhases := range []bool{true, false} {
		tx, before := beginLocking(ctx, t, c), begin(ctx, t, c, "calls/a", "1", "calls/b", "", "calls/d", "1")
		tx.twoPhases = twoPhases
		before.delete("calls/c")
		check(t, before.commit(ctx)) // after the start, which is no conflict

		got, err := tx.getForUpdate(ctx, "calls/d", "calls/c", "calls/b", "calls/a", "calls/d")
		wantPairs(t, "locking reads", got, err, []pair{{"calls/a", "1"}, {"calls/b", ""}, {"calls/d", "1"}, {"calls/d", "1"}})
		var e keyError
		if err := tx.change(ctx, kvrpcpb.Op_Insert, "calls/a", "2"); !errors.As(err, &e) || e.AlreadyExist == nil {
			t.Errorf("an insert of a key that exists: %v", err)
		}
		check(t, tx.change(ctx, kvrpcpb.Op_Put, "calls/a", "2"))
		check(t, tx.change(ctx, kvrpcpb.Op_Del, "calls/b", ""))
		check(t, tx.change(ctx, kvrpcpb.Op_Insert, "calls/c", "2"))
		all := scan{span: span{"calls/", "calls0"}, limit: 10}
		got, err = begin(ctx, t, c).scan(ctx, all)
		wantPairs(t, "a scan past the locks", got, err, []pair{{"calls/a", "1"}, {"calls/b", ""}, {"calls/d", "1"}})

		check(t, tx.commit(ctx))
		got, err = begin(ctx, t, c).scan(ctx, all)
		wantPairs(t, "after the commit", got, err, []pair{{"calls/a", "2"}, {"calls/c", "2"}, {"calls/d", "1"}})
	}
}

// The client reports a commit during its wait as a conflict, and the application asks again. No
// commit fails.
func TestPessimisticCounter(t *testing.T) {
	t.Parallel()
	const writers, steps, key = 8, 10, "counter"
	ctx, c := connect(t)
	check(t, begin(ctx, t, c, key, "0").commit(ctx))
	var running errgroup.Group
	for range writers {
		running.Go(func() error {
			for range steps {
				tx, err := c.beginPessimistic(ctx)
				if err != nil {
					return err
				}
				tx.ttl = time.Hour // instead of heartbeats
				got, err := tx.getForUpdate(ctx, key)
				for conflicted(err) {
					got, err = tx.getForUpdate(ctx, key)
				}
				if err != nil {
					return err
				}
				n, err := strconv.Atoi(got[0].value)
				if err = errors.Join(err, tx.change(ctx, kvrpcpb.Op_Put, key, strconv.Itoa(n+1)), tx.commit(ctx)); err != nil {
					return err
				}
			}
			return nil
		})
	}
	check(t, running.Wait())
	takeOver(ctx, t, c, strconv.Itoa(writers*steps), key)
}

// A heartbeat keeps both locks, although the second one looks expired. A waiter asks for the status
// after the store's default wait, and goes on waiting.
func TestPessimisticHeartbeat(t *testing.T) {
	ctx, tx := lockedRegions(t, "beating/", time.Millisecond)
	if ttl, err := tx.heartbeat(ctx); err != nil || ttl < 20*time.Second {
		t.Fatalf("heartbeat: a TTL of %v, %v", ttl, err)
	}
	waiter := beginLocking(ctx, t, tx.client)
	waiter.lockWaits = 0
	if _, err := waiter.getForUpdate(ctx, tx.keys[1]); !errors.Is(err, errLocked) {
		t.Fatalf("a locking read of a live lock: %v", err)
	}
	check(t, tx.commit(ctx))
	wantBoth(ctx, t, tx.txn, "new")
}

func TestPessimisticRollback(t *testing.T) {
	ctx, tx := lockedRegions(t, "undone/", time.Hour)
	check(t, tx.rollback(ctx))
	takeOver(ctx, t, tx.client, "old", tx.keys...)
}

// The client sends only a pessimistic rollback, which leaves prewritten keys locked until they expire.
func TestPessimisticRollbackAfterThePrewrite(t *testing.T) {
	ctx, tx := lockedRegions(t, "prewritten/", time.Millisecond)
	check(t, tx.prewrite(ctx, tx.keys...))
	check(t, tx.rollback(ctx))
	wantBoth(ctx, t, tx.txn, "old")
}

func TestPessimisticClientDiesWithItsLocks(t *testing.T) {
	ctx, tx := lockedRegions(t, "expired/", time.Millisecond)
	takeOver(ctx, t, tx.client, "old", tx.keys[1], tx.keys[0])
	if err := tx.commit(ctx); !errors.As(err, new(keyError)) {
		t.Errorf("a commit after the locks have expired: %v", err)
	}
	wantBoth(ctx, t, tx.txn, "old")
}

// A lock that was not prewritten must go, and leave no version, when its region is resolved as committed.
func TestPessimisticClientDiesAfterCommittingThePrimary(t *testing.T) {
	ctx, tx := lockedRegions(t, "decided/", time.Hour)
	const forgotten = "decided/c"
	check(t, begin(ctx, t, tx.client, forgotten, "old").commit(ctx))
	check(t, tx.change(ctx, kvrpcpb.Op_Put, forgotten, "new"))
	check(t, tx.prewrite(ctx, tx.keys[:2]...))
	_, err := tx.commitPrimary(ctx)
	check(t, err)
	takeOver(ctx, t, tx.client, "old", forgotten)
	takeOver(ctx, t, tx.client, "new", tx.keys[:2]...)
}
