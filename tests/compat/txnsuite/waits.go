package txnsuite

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/deadlock"
	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	tikverr "github.com/tikv/client-go/v2/error"
	"github.com/tikv/client-go/v2/kv"
	"github.com/tikv/client-go/v2/tikvrpc"
	"github.com/tikv/client-go/v2/txnkv"
)

// timeOuts asks for a lock that stays taken. The client does not pause between its requests, so
// their number shows that the store has waited.
func (s *suite) timeOuts(t *testing.T) {
	const patience = 200 * time.Millisecond
	holder, txn := s.locking(t, keyA), s.beginPessimistic(t)
	if err := lockWith(t, txn, s.lockOptions(t, kv.LockNoWait), keyA); !errors.Is(err, tikverr.ErrLockAcquireFailAndNoWaitSet) {
		t.Errorf("a lock without waiting: %v", err)
	}
	sent, began := s.link.Sent(tikvrpc.CmdPessimisticLock), time.Now()
	err := lockWith(t, txn, s.lockOptions(t, patience.Milliseconds()), keyA)
	took, sent := time.Since(began), s.link.Sent(tikvrpc.CmdPessimisticLock)-sent
	if t.Logf("a wait of %v took %v", patience, took); !errors.Is(err, tikverr.ErrLockWaitTimeout) || took < patience || sent > 5 {
		t.Errorf("after %v and %d requests: %v", took, sent, err)
	}
	s.wantLocks(t, holder, keyA)
	check(t, txn.Rollback())
	check(t, holder.Rollback())
}

// A lockOutcome is the end of a wait for locks.
type lockOutcome struct {
	txn    *txnkv.KVTxn
	values map[string]kv.ReturnedValue
	err    error
}

// goLock waits for locks in the background.
func (s *suite) goLock(t *testing.T, outcomes chan<- lockOutcome, txn *txnkv.KVTxn, keys ...string) {
	go func() {
		values, err := s.tryLock(t, txn, keys...)
		outcomes <- lockOutcome{txn, values, err}
	}()
}

// awaitWaiter returns when a store says that one transaction waits for the key of another.
func (s *suite) awaitWaiter(t *testing.T, waiter, holder *txnkv.KVTxn, key string) {
	t.Helper()
	if s.inKeyspace != nil {
		key = "x\x00\x00\x00" + key // the client leaves the prefix of DEFAULT in this response
	}
	waitFor(t, "a store lists the waiter", func() bool {
		for _, store := range s.stores(t) {
			answer := s.sendTo(t, store.Address, tikvrpc.NewRequest(tikvrpc.CmdLockWaitInfo, &kvrpcpb.GetLockWaitInfoRequest{}))
			if slices.ContainsFunc(answer.(*kvrpcpb.GetLockWaitInfoResponse).Entries, isWait(waiter, holder, key)) {
				return true
			}
		}
		return false
	})
}

func isWait(waiter, holder *txnkv.KVTxn, key string) func(*deadlock.WaitForEntry) bool {
	return func(e *deadlock.WaitForEntry) bool {
		return e.Txn == waiter.StartTS() && e.WaitForTxn == holder.StartTS() && string(e.Key) == key &&
			bytes.Equal(e.ResourceGroupTag, tagOf(e.Txn))
	}
}

// waiters get a lock when its holder rolls back or commits, and see what it has left.
func (s *suite) waiters(t *testing.T) {
	for _, value := range []string{"1", "2"} {
		holder, waiter, outcomes := s.locking(t, keyA), s.beginPessimistic(t), make(chan lockOutcome, 1)
		s.goLock(t, outcomes, waiter, keyA)
		s.awaitWaiter(t, waiter, holder, keyA)
		s.put(t, keyA+"/beside", "") // the waiter holds up no other key of its region
		if set(t, holder, keyA, "2"); value == "2" {
			commit(t, holder)
		} else {
			check(t, holder.Rollback())
		}
		got := <-outcomes
		check(t, got.err)
		wantReturned(t, got.values, keyA, value)
		check(t, waiter.Rollback())
	}
}

// fair is a transaction of a release with fair locking, which the client calls aggressive.
type fair interface {
	StartAggressiveLocking()
	RetryAggressiveLocking(context.Context)
	CancelAggressiveLocking(context.Context)
	DoneAggressiveLocking(context.Context)
}

// conflictOf returns the time of the newer commit in spite of which a fair lock was granted, or 0.
func conflictOf(o *kv.LockCtx) uint64 {
	return reflect.ValueOf(o).Elem().FieldByName("MaxLockedWithConflictTS").Uint()
}

// fairLocking gets a lock in spite of a commit during the wait, and keeps it for the next attempt.
func (s *suite) fairLocking(t *testing.T) {
	txn, ctx := s.beginPessimistic(t), within(t, time.Minute)
	stages, ok := any(txn).(fair)
	if !ok {
		t.Skip("SKIPPED: this release of the client does not have fair locking")
	}
	holder, o, locked := s.locking(t, keyA), s.lockOptions(t, kv.LockAlwaysWait), make(chan error, 1)
	o.InitReturnValues(1)
	o.ResourceGroupTag = tagOf(txn.StartTS())
	stages.StartAggressiveLocking()
	go func() { locked <- lockWith(t, txn, o, keyA) }()
	s.awaitWaiter(t, txn, holder, keyA)
	set(t, holder, keyA, "2")
	info := commitInfoOf(t, holder)
	commit(t, holder)
	check(t, <-locked)
	if wantReturned(t, o.Values, keyA, "2"); conflictOf(o) != info.Commit {
		t.Errorf("the conflict is at %d, and the commit was at %d", conflictOf(o), info.Commit)
	}
	s.wantLocks(t, txn, keyA)
	stages.RetryAggressiveLocking(ctx)
	_, err := s.tryLock(t, txn, keyA)
	check(t, err)
	stages.DoneAggressiveLocking(ctx)

	stages.StartAggressiveLocking()
	values, err := s.tryLock(t, txn, keyB)
	check(t, err)
	wantReturned(t, values, keyB, "1")
	stages.CancelAggressiveLocking(ctx)
	waitFor(t, "the canceled lock is released", func() bool { return len(s.locks(t)) == 1 })
	set(t, txn, keyA, "3")
	commit(t, txn)
	want(t, s.begin(t), keyA, "3")
}

// counter has several writers add to one key under locks, every second one with fair locking. No
// commit may fail.
func (s *suite) counter(t *testing.T) {
	const writers, steps = 6, 5
	add := func(fairly bool) error {
		ctx := within(t, time.Minute)
		txn, err := s.Begin()
		if err != nil {
			return err
		}
		txn.SetPessimistic(true)
		stages, ok := any(txn).(fair)
		if fairly = fairly && ok; fairly {
			stages.StartAggressiveLocking()
		}
		values, err := s.tryLock(t, txn, keyA)
		if err != nil {
			return err
		}
		if fairly {
			stages.DoneAggressiveLocking(ctx)
		}
		n, err := strconv.Atoi(string(values[keyA].Value))
		return errors.Join(err, txn.Set([]byte(keyA), fmt.Append(nil, n+1)), txn.Commit(ctx))
	}
	failures := make(chan error, writers)
	for w := range writers {
		go func() {
			var err error
			for i := 0; i < steps && err == nil; i++ {
				err = add(w%2 == 0)
			}
			failures <- err
		}()
	}
	for range writers {
		check(t, <-failures)
	}
	want(t, s.begin(t), keyA, fmt.Sprint(1+writers*steps))
}

// endDeadlock rolls back n transactions as their waits end. Exactly one must have been told of a
// deadlock, and the others must get their locks.
func endDeadlock(t *testing.T, outcomes <-chan lockOutcome, n int) (victim *txnkv.KVTxn, told *tikverr.ErrDeadlock) {
	t.Helper()
	for range n {
		got := <-outcomes
		if victim == nil && errors.As(got.err, &told) {
			victim = got.txn
		} else {
			check(t, got.err)
		}
		check(t, got.txn.Rollback())
	}
	if victim == nil {
		t.Fatal("nobody was told of the deadlock")
	}
	return victim, told
}

// deadlockRing has three transactions wait for each other, on three stores.
func (s *suite) deadlockRing(t *testing.T) {
	keys, outcomes := []string{keyA, keyB, keyC}, make(chan lockOutcome, 3)
	var ring []*txnkv.KVTxn
	for _, key := range keys {
		ring = append(ring, s.locking(t, key))
	}
	for i, txn := range ring {
		s.goLock(t, outcomes, txn, keys[(i+1)%3])
	}
	victim, told := endDeadlock(t, outcomes, 3)
	at := slices.Index(ring, victim)
	if next := (at + 1) % 3; told.LockTs != ring[next].StartTS() || string(told.LockKey) != keys[next] || told.IsRetryable || len(told.WaitChain) != 3 {
		t.Fatalf("%d is told: %v", victim.StartTS(), told.Deadlock)
	}
	for i, wait := range told.WaitChain { // it ends with the victim's own wait
		if from, to := (at+1+i)%3, (at+2+i)%3; !isWait(ring[from], ring[to], keys[to])(wait) {
			t.Errorf("wait %d of the chain of %d: %v", i, victim.StartTS(), told.WaitChain)
		}
	}
}

// deadlockHash has a call lock one key, and then run into a deadlock at its second key. The client
// finds the hash of the first key in the error, and concludes that it may repeat just that call.
func (s *suite) deadlockHash(t *testing.T) {
	if s.inKeyspace != nil {
		t.Skip("SKIPPED: the hash is that of the whole key, and the client hashes its keys without the prefix")
	}
	waitFor(t, "a deadlock that is reported to the call with two keys", func() bool {
		client, outcomes := open(t, s.settings), make(chan lockOutcome, 2)
		other, both := s.locking(t, keyB), client.beginPessimistic(t)
		second := client.link.Hold(tikvrpc.CmdPessimisticLock, 1)
		client.goLock(t, outcomes, both, keyA, keyB)
		check(t, second.Wait(within(t, time.Minute)))
		if len(s.locks(t)) < 2 { // the held request repeats the first, after a region error
			second.Release()
			check(t, other.Rollback())
			check(t, (<-outcomes).err)
			check(t, both.Rollback())
			return false
		}
		s.goLock(t, outcomes, other, keyA)
		s.awaitWaiter(t, other, both, keyA)
		second.Release()
		victim, told := endDeadlock(t, outcomes, 2)
		if told.IsRetryable != (victim == both) {
			t.Fatalf("%d is told: %v; the client may retry: %v", victim.StartTS(), told.Deadlock, told.IsRetryable)
		}
		s.awaitUnlocked(t)
		return victim == both
	})
}
