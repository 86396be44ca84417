package txnsuite

import (
	"fmt"
	"reflect"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	tikverr "github.com/tikv/client-go/v2/error"
	"github.com/tikv/client-go/v2/kv"
	"github.com/tikv/client-go/v2/tikvrpc"
	"github.com/tikv/client-go/v2/txnkv"
	"github.com/tikv/client-go/v2/txnkv/transaction"
)

// pessimistic makes the calls of pessimistic transactions. Its parts share the keys a, b and c,
// which lie in three regions, and each part must leave them unlocked.
func (s *suite) pessimistic(t *testing.T) {
	s.split(t, keyA, keyB, keyC, afterLocked)
	s.spreadLeaders(t, keyA, keyB, keyC)
	for _, part := range slices.Concat([]part{
		{"LocksReturnTheNewestValues", (*suite).lockedValues},
		{"LockOnlyIfExists", (*suite).lockOnlyIfExists},
		{"Inserts", (*suite).lockedInserts},
		{"AllCommitProtocols", (*suite).lockedCommits},
		{"RollbackWithAndWithoutKeys", (*suite).lockedRollbacks},
		{"ReadCommittedWithCheck", (*suite).readCommitted},
		{"NoWaitAndTimeOut", (*suite).timeOuts},
		{"WaitersGetTheLock", (*suite).waiters},
		{"FairLocking", (*suite).fairLocking},
		{"CounterLosesNoUpdate", (*suite).counter},
		{"DeadlockHasItsWaitChain", (*suite).deadlockRing},
		{"DeadlockHasItsKeyHash", (*suite).deadlockHash},
		{"HeartbeatsExtendTheLock", (*suite).lockedHeartbeats},
		{"LocksOfADeadClientExpire", (*suite).expiredLocks},
		{"GarbageCollection", (*suite).lockedGarbage},
	}, rejectedParts) {
		passed := t.Run(part.name, func(t *testing.T) {
			s.put(t, keyA, "1", keyB, "1", keyC, "")
			s.awaitUnlocked(t)
			part.run(s, t)
			s.awaitUnlocked(t)
		})
		if !passed {
			return // its locks would hold up the others
		}
	}
}

const keyA, keyB, keyC, afterLocked = "locked/a", "locked/b", "locked/c", "locked0"

func (s *suite) beginPessimistic(t *testing.T) *txnkv.KVTxn {
	t.Helper()
	txn := s.begin(t)
	txn.SetPessimistic(true)
	return txn
}

// lockOptions returns the options of a lock as of now. wait is in milliseconds.
func (s *suite) lockOptions(t *testing.T, wait int64) *kv.LockCtx {
	t.Helper()
	return kv.NewLockCtx(s.now(t), wait, time.Now())
}

func lockWith(t *testing.T, txn *txnkv.KVTxn, o *kv.LockCtx, keys ...string) error {
	var asked [][]byte
	for _, key := range keys {
		asked = append(asked, []byte(key))
	}
	return txn.LockKeys(within(t, time.Minute), o, asked...)
}

// tryLock waits for the locks of keys, and returns their values. It asks again after a write
// conflict, as the client expects of its caller. Any goroutine may call it.
func (s *suite) tryLock(t *testing.T, txn *txnkv.KVTxn, keys ...string) (map[string]kv.ReturnedValue, error) {
	for ctx := within(t, time.Minute); ; {
		now, err := s.GetTimestamp(ctx)
		if err != nil {
			return nil, err
		}
		o := kv.NewLockCtx(now, time.Minute.Milliseconds(), time.Now())
		o.InitReturnValues(len(keys))
		o.ResourceGroupTag = tagOf(txn.StartTS())
		if err := lockWith(t, txn, o, keys...); !tikverr.IsErrWriteConflict(err) {
			return o.Values, err
		}
	}
}

func tagOf(start uint64) []byte { return fmt.Append(nil, "tag of ", start) }

// locking begins a transaction that holds the locks of keys.
func (s *suite) locking(t *testing.T, keys ...string) *txnkv.KVTxn {
	t.Helper()
	txn := s.beginPessimistic(t)
	_, err := s.tryLock(t, txn, keys...)
	check(t, err)
	return txn
}

// locks returns the locks in the regions of the keys a, b and c.
func (s *suite) locks(t *testing.T) (locks []*kvrpcpb.LockInfo) {
	t.Helper()
	bounds := []string{keyA, keyB, keyC, afterLocked}
	for i, key := range bounds[:3] {
		scan := &kvrpcpb.ScanLockRequest{MaxVersion: s.now(t), StartKey: []byte(key), EndKey: []byte(bounds[i+1]), Limit: 100}
		answer := s.send(t, key, tikvrpc.CmdScanLock, scan).(*kvrpcpb.ScanLockResponse)
		if answer.Error != nil {
			t.Fatal(answer.Error)
		}
		locks = append(locks, answer.Locks...)
	}
	return locks
}

// wantLocks expects that a transaction has pessimistic locks on exactly these keys.
func (s *suite) wantLocks(t *testing.T, txn *txnkv.KVTxn, keys ...string) {
	t.Helper()
	var got []string
	for _, lock := range s.locks(t) {
		if lock.LockVersion != txn.StartTS() {
			continue
		}
		if got = append(got, string(lock.Key)); lock.LockType != kvrpcpb.Op_PessimisticLock || lock.LockForUpdateTs < txn.StartTS() {
			t.Fatalf("not a pessimistic lock: %v", lock)
		}
	}
	if !slices.Equal(got, keys) {
		t.Fatalf("the locks are on %q, want %q", got, keys)
	}
}

// awaitUnlocked waits for what the client commits or rolls back in the background.
func (s *suite) awaitUnlocked(t *testing.T) {
	t.Helper()
	waitFor(t, "no lock is left", func() bool { return len(s.locks(t)) == 0 })
}

func wantReturned(t *testing.T, values map[string]kv.ReturnedValue, pairs ...string) {
	t.Helper()
	for i := 0; i < len(pairs); i += 2 {
		if got, ok := values[pairs[i]]; !ok || string(got.Value) != pairs[i+1] || got.Exists != (pairs[i+1] != "") {
			t.Fatalf("the lock of %s has returned %+v, want %q", pairs[i], got, pairs[i+1])
		}
	}
}

func (s *suite) lockedValues(t *testing.T) {
	const beside = keyA + "/absent" // in one request with a key that exists
	txn, tooEarly := s.beginPessimistic(t), s.lockOptions(t, kv.LockAlwaysWait)
	s.put(t, keyA, "2")
	if err := lockWith(t, txn, tooEarly, keyA); !tikverr.IsErrWriteConflict(err) {
		t.Fatalf("a lock as of a time before the newest commit: %v", err)
	}
	values, err := s.tryLock(t, txn, keyC, beside, keyA)
	check(t, err)
	wantReturned(t, values, keyA, "2", beside, "", keyC, "")
	want(t, txn, keyA, "1") // a read without a lock stays at the start

	existence := s.lockOptions(t, kv.LockAlwaysWait)
	existence.InitCheckExistence(2)
	check(t, lockWith(t, txn, existence, keyB, keyB+"/absent"))
	if v := existence.Values; len(v) != 2 || !v[keyB].Exists || v[keyB+"/absent"].Exists {
		t.Errorf("existence: %+v", v)
	}
	s.wantLocks(t, txn, keyA, beside, keyB, keyB+"/absent", keyC)

	asked := s.link.Sent(tikvrpc.CmdCheckTxnStatus)
	want(t, s.begin(t), keyA, "2", keyB, "1", keyC, "")
	if s.link.Sent(tikvrpc.CmdCheckTxnStatus) != asked {
		t.Error("a reader has met a pessimistic lock")
	}
	set(t, txn, keyA, "3", keyB, "", keyC, "3")
	commit(t, txn) // although keyA was written after its start
	want(t, s.begin(t), keyA, "3", beside, "", keyB, "", keyC, "3")
}

func (s *suite) lockOnlyIfExists(t *testing.T) {
	txn, o := s.locking(t, keyA), s.lockOptions(t, kv.LockAlwaysWait)
	defer func() { check(t, txn.Rollback()) }()
	option := reflect.ValueOf(o).Elem().FieldByName("LockOnlyIfExists")
	if !option.IsValid() {
		t.Skip("SKIPPED: this release of the client does not have the option")
	}
	option.SetBool(true)
	o.InitReturnValues(2)
	check(t, lockWith(t, txn, o, keyB, keyC))
	wantReturned(t, o.Values, keyB, "1", keyC, "")
	s.wantLocks(t, txn, keyA, keyB)
}

// lockedInserts learn at the lock, and not at the commit, that a key exists.
func (s *suite) lockedInserts(t *testing.T) {
	txn := s.beginPessimistic(t)
	for _, key := range []string{keyA, keyC} {
		txn.GetMemBuffer().UpdateFlags([]byte(key), kv.SetPresumeKeyNotExists)
		if _, err := s.tryLock(t, txn, key); tikverr.IsErrKeyExist(err) != (key == keyA) || (err == nil) != (key == keyC) {
			t.Fatalf("a lock to insert %s: %v", key, err)
		}
	}
	s.wantLocks(t, txn, keyC)
	set(t, txn, keyC, "2")
	commit(t, txn)
	want(t, s.begin(t), keyA, "1", keyC, "2")
}

// lockedCommits writes one key and only locks another. The commit must come after a version that is
// newer than the start, also if the client does not ask for a timestamp.
func (s *suite) lockedCommits(t *testing.T) {
	for mode, other := range map[string]string{"2pc": keyB, "async_commit": keyB, "1pc": keyA + "/beside"} {
		waitFor(t, "a commit in the mode "+mode, func() bool { // a store may fall back
			txn := s.beginPessimistic(t)
			txn.SetEnable1PC(mode == "1pc")
			txn.SetEnableAsyncCommit(mode == "async_commit")
			txn.SetCausalConsistency(true)
			s.put(t, keyA, "before")
			before := s.now(t)
			_, err := s.tryLock(t, txn, keyA, other)
			check(t, err)
			set(t, txn, keyA, mode)
			info := commitInfoOf(t, txn)
			commit(t, txn)
			s.awaitUnlocked(t)
			want(t, s.GetSnapshot(before), keyA, "before")
			want(t, s.begin(t), keyA, mode, keyB, "1", keyA+"/beside", "")
			return info.Mode == mode && !info.AsyncFellBack && !info.OneFellBack
		})
	}
}

func (s *suite) lockedRollbacks(t *testing.T) {
	txn := s.locking(t, keyA, keyB, keyC)
	set(t, txn, keyA, "2")
	check(t, txn.Rollback())
	s.wantLocks(t, txn)
	want(t, s.begin(t), keyA, "1")

	// Without keys, a rollback means all locks of the transaction in one region.
	txn, other := s.locking(t, keyA, keyB, keyB+"/2"), s.locking(t, keyB+"/1")
	rollback := &kvrpcpb.PessimisticRollbackRequest{StartVersion: txn.StartTS(), ForUpdateTs: s.now(t)}
	if answer := s.send(t, keyB, tikvrpc.CmdPessimisticRollback, rollback).(*kvrpcpb.PessimisticRollbackResponse); len(answer.Errors) > 0 {
		t.Fatal(answer)
	}
	s.wantLocks(t, txn, keyA)
	s.wantLocks(t, other, keyB+"/1")
	check(t, txn.Rollback())
	check(t, other.Rollback())
}

// readCommitted reads at the isolation level RCCheckTS, which fails if a newer version exists.
func (s *suite) readCommitted(t *testing.T) {
	old := s.now(t)
	s.put(t, keyB, "2")
	s.awaitUnlocked(t)
	txn := s.locking(t, keyA)
	at := func(ts uint64) *txnkv.KVSnapshot {
		snapshot := s.GetSnapshot(ts)
		snapshot.SetIsolationLevel(txnkv.RCCheckTS)
		return snapshot
	}
	want(t, at(old), keyA, "1", keyC, "")
	want(t, at(s.now(t)), keyA, "1", keyB, "2")
	for how, read := range readers {
		if rows, err := read(t, at(old), keyB); !tikverr.IsErrWriteConflict(err) {
			t.Errorf("%s of a key with a newer version: %q, %v", how, rows, err)
		}
	}
	check(t, txn.Rollback())
}

// shortLocks makes the pessimistic locks that are taken until the end of the test live briefly.
// The client sends a heartbeat twice in that time.
func shortLocks(t *testing.T) (undo func()) {
	before := atomic.SwapUint64(&transaction.ManagedLockTTL, 200)
	undo = func() { atomic.StoreUint64(&transaction.ManagedLockTTL, before) }
	t.Cleanup(undo)
	return undo
}

func (s *suite) lockedHeartbeats(t *testing.T) {
	shortLocks(t)
	txn := s.locking(t, keyA)
	first := s.locks(t)[0].LockTtl
	waitFor(t, "the lock lives longer", func() bool { return s.locks(t)[0].LockTtl > first })
	set(t, txn, keyA, "2")
	commit(t, txn)
	want(t, s.begin(t), keyA, "2")
}

// abandonLocks has a client of its own lock keys and die.
func (s *suite) abandonLocks(t *testing.T, keys ...string) *txnkv.KVTxn {
	t.Helper()
	dying := open(t, s.settings)
	defer dying.link.Cut()
	return dying.locking(t, keys...)
}

// expiredLocks has a pessimistic and an optimistic transaction meet the locks of a client that has
// stopped. When that client goes on, its commit must fail.
func (s *suite) expiredLocks(t *testing.T) {
	undo, stopped := shortLocks(t), open(t, s.settings)
	heartbeats := stopped.link.Hold(tikvrpc.CmdTxnHeartBeat, 0)
	defer heartbeats.Release()
	late := stopped.locking(t, keyA, keyB, keyB+"/2", keyC)
	undo()

	txn := s.locking(t, keyB, keyB+"/2")
	set(t, txn, keyB, "2")
	commit(t, txn)
	s.put(t, keyC, "2")

	set(t, late, keyA, "late", keyB, "late", keyC, "late")
	if err := late.Commit(within(t, time.Minute)); err == nil || tikverr.IsErrorUndetermined(err) {
		t.Errorf("a commit after others have taken its locks: %v", err)
	}
	want(t, s.begin(t), keyA, "1", keyB, "2", keyC, "2")
}

// lockedGarbage has the client's own garbage collection end locks that have not expired.
func (s *suite) lockedGarbage(t *testing.T) {
	txn := s.abandonLocks(t, keyA, keyB, keyC)
	_, err := s.GC(within(t, time.Minute), s.now(t))
	check(t, err)
	s.wantLocks(t, txn)
	want(t, s.begin(t), keyA, "1", keyB, "1", keyC, "")
}
