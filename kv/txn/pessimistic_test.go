package txn_test

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/kv/mvcc"
	kvrequest "github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// early returns a request for pessimistic locks. The first key is the primary one.
func early(start, forUpdate uint64, keys ...string) percolator.PessimisticLock {
	p := percolator.PessimisticLock{Start: start, ForUpdate: forUpdate, Primary: []byte(keys[0]), TTL: 1000, MinCommit: forUpdate + 1}
	for _, key := range keys {
		p.Keys = append(p.Keys, percolator.LockKey{Key: []byte(key)})
	}
	return p
}

// writeLocked returns the prewrite of keys that the transaction has locked.
func writeLocked(start, forUpdate uint64, keys ...string) percolator.Prewrite {
	p := write(start, keys...)
	p.ForUpdate = forUpdate
	for i := range p.Mutations {
		p.Mutations[i].Check = percolator.CheckLock
	}
	return p
}

func byteKeys(keys ...string) (all [][]byte) {
	for _, key := range keys {
		all = append(all, []byte(key))
	}
	return all
}

func (o *one) tryEarly(p percolator.PessimisticLock) error {
	_, err := o.PessimisticLock(o.t.Context(), o.ref, p)
	return err
}

func (o *one) takeEarly(p percolator.PessimisticLock) []percolator.LockResult {
	o.t.Helper()
	results, err := o.PessimisticLock(o.t.Context(), o.ref, p)
	require.NoError(o.t, err)
	return results
}

func (o *one) prewriteOK(p percolator.Prewrite) uint64 {
	o.t.Helper()
	commit, err := o.Prewrite(o.t.Context(), o.ref, p)
	require.NoError(o.t, err)
	return commit
}

// rejected requires that a prewrite fails on one key for a reason.
func (o *one) rejected(p percolator.Prewrite, why percolator.Rejection) {
	o.t.Helper()
	require.Equal(o.t, percolator.KeyErrors{&percolator.LockRejected{Start: p.Start, Why: why}}, errOf(o.Prewrite(o.t.Context(), o.ref, p)))
}

func (o *one) status(c percolator.CheckStatus) percolator.Status {
	o.t.Helper()
	s, err := o.CheckStatus(o.t.Context(), o.ref, c)
	require.NoError(o.t, err)
	return s
}

func (o *one) history(key string) txn.History {
	o.t.Helper()
	h, err := o.History(o.t.Context(), o.ref, []byte(key))
	require.NoError(o.t, err)
	return h
}

func (o *one) lockedKeys() (keys []string) {
	o.t.Helper()
	locks, err := o.ScanLocks(o.t.Context(), o.ref, percolator.Newest, nil, nil, 0)
	require.NoError(o.t, err)
	for _, l := range locks {
		keys = append(keys, string(l.Key))
	}
	return keys
}

func TestPessimisticWriteOverALaterCommit(t *testing.T) {
	for _, protocol := range []percolator.Protocol{percolator.TwoPhase, percolator.Async, percolator.OnePhase} {
		o := newOne(t, txn.Options{})
		o.lock(20, "a")
		o.commit(20, 30, "a")
		var conflict *percolator.WriteConflict
		require.ErrorAs(t, o.tryEarly(early(10, 29, "b", "a")), &conflict)
		require.EqualValues(t, 30, conflict.ConflictCommit)
		require.Empty(t, o.lockedKeys(), "all keys or none")

		p := early(10, 40, "b", "a", "b")
		p.ReturnValues, p.MinCommit = true, 0
		require.Equal(t, []percolator.LockResult{{}, {Value: []byte("a20"), Exists: true, Commit: 30}, {}}, o.takeEarly(p))
		require.Equal(t, "a20", o.scan(txn.Read{At: 35}, false), "reads ignore the locks")
		require.ErrorAs(t, o.tryEarly(early(11, 41, "a")), new(*percolator.Locked))

		w := writeLocked(10, 60, "b", "a")
		w.Protocol = protocol
		if commit := o.prewriteOK(w); protocol != percolator.TwoPhase {
			require.EqualValues(t, 61, commit, "it follows the transaction's latest lock, on whatever store that is")
		}
		if protocol != percolator.OnePhase {
			o.commit(10, 61, "a", "b")
		}
		require.Empty(t, o.lockedKeys())
		require.Equal(t, "10 10", o.scan(txn.Read{At: 61}, false))
	}
}

// The key stays without a lock, so only max_ts keeps a commit from landing below the read.
func TestPessimisticReadOfAMissingKeyIsRepeatable(t *testing.T) {
	o := newOne(t, txn.Options{})
	p := early(10, 50, "k")
	p.ReturnValues, p.OnlyIfExists = true, true
	require.Equal(t, []percolator.LockResult{{}}, o.takeEarly(p))
	w := write(20, "k")
	w.Protocol = percolator.OnePhase
	require.EqualValues(t, 51, o.prewriteOK(w))
}

func TestPessimisticLockWaitsForACommitInFlight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBoth(t)
		b.hold = true
		w, p := write(10, "k"), early(20, 20, "k")
		w.Protocol, p.Keys[0].NotExists = percolator.OnePhase, true
		var first, second error
		go func() { first = errOf(b.kv.Prewrite(t.Context(), b.ref, w)) }()
		synctest.Wait()
		go func() { _, second = b.kv.PessimisticLock(t.Context(), b.ref, p) }()
		synctest.Wait()
		require.Len(t, b.held, 1)
		b.held[0]()
		synctest.Wait()
		require.NoError(t, first)
		require.ErrorAs(t, second, new(*percolator.AlreadyExists))
	})
}

// Another leader must know a lock that the client knows.
func TestPessimisticLockIsAnsweredAfterItsWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBoth(t)
		b.hold = true
		answered := make(chan error, 1)
		go func() {
			_, err := b.kv.PessimisticLock(t.Context(), b.ref, early(10, 10, "k"))
			answered <- err
		}()
		synctest.Wait()
		require.Empty(t, answered)
		b.local[b.ref.Region].Change(b.regions[0], 2)
		b.held[0]()
		require.ErrorAs(t, <-answered, new(*region.StaleCommand))
	})
}

func TestPessimisticLockConflictsWithACommittedLock(t *testing.T) {
	o := newOne(t, txn.Options{})
	o.takeEarly(early(10, 10, "k"))
	w := writeLocked(10, 10, "k")
	w.Mutations[0].Op, w.Mutations[0].Value = percolator.LockOnly, nil
	o.prewriteOK(w)
	o.commit(10, 30, "k")
	require.ErrorAs(t, o.tryEarly(early(20, 20, "k")), new(*percolator.WriteConflict))
	require.ErrorContains(t, errOf(o.Prewrite(t.Context(), o.ref, write(20, "k"))), "write conflict")
	o.takeEarly(early(20, 30, "k"))
}

// The lock expires, another transaction writes the key, and a late copy of the request forces a new
// lock. Only its time shows that the value which the client has read is outdated.
func TestPessimisticLockThatWasTakenAgainIsFound(t *testing.T) {
	o := newOne(t, txn.Options{})
	o.takeEarly(early(10, 11, "a"))
	p := early(10, 11, "k")
	p.Force, p.Primary = true, []byte("a")
	require.Equal(t, []percolator.LockResult{{}}, o.takeEarly(p))
	require.NoError(t, o.PessimisticRollback(t.Context(), o.ref, 10, percolator.Newest, byteKeys("k")))
	o.lock(20, "k")
	o.commit(20, 30, "k")
	w := writeLocked(10, 11, "a", "k")
	w.Mutations[1].LockedAt = 11
	o.rejected(w, percolator.Lost)
	for range 2 {
		require.Equal(t, []percolator.LockResult{{Value: []byte("k20"), Exists: true, Conflict: 30, Commit: 30}}, o.takeEarly(p))
	}
	o.rejected(w, percolator.Replaced)
	w.Mutations[1].LockedAt = 30
	o.prewriteOK(w)
}

// client-rust takes an expired pessimistic lock for a rollback, and ends the other locks.
func TestPessimisticPrimaryLockThatExpiredStaysLost(t *testing.T) {
	o := newOne(t, txn.Options{})
	o.takeEarly(early(10, 11, "a", "b"))
	s := o.status(percolator.CheckStatus{Primary: []byte("a"), Start: 10, Now: percolator.Newest, Pessimistic: true})
	require.Equal(t, percolator.Status{Action: percolator.TTLExpirePessimisticRollback}, s)
	require.Equal(t, txn.History{}, o.history("a"), "the transaction may go on with another primary key")
	require.NoError(t, o.PessimisticRollback(t.Context(), o.ref, 10, 11, nil))
	o.rejected(writeLocked(10, 11, "a", "b"), percolator.Lost)
}

func TestPessimisticLockDoesNotFollowItsOwnOutcome(t *testing.T) {
	o := newOne(t, txn.Options{})
	p := early(10, 11, "k")
	p.Force = true
	o.takeEarly(p)
	o.prewriteOK(writeLocked(10, 11, "k"))
	require.Equal(t, &percolator.LockRejected{Start: 10, Why: percolator.Prewritten}, o.tryEarly(p))
	o.commit(10, 20, "k")
	o.lock(30, "k")
	o.commit(30, 40, "k")
	require.Equal(t, &percolator.Committed{Start: 10, Commit: 20}, o.tryEarly(p))
	require.Equal(t, percolator.Status{Commit: 20}, o.status(percolator.CheckStatus{Primary: []byte("k"), Start: 10, Now: percolator.Newest}))

	require.NoError(t, o.Rollback(t.Context(), o.ref, 50, byteKeys("k")))
	require.Equal(t, &percolator.LockRejected{Start: 50, Why: percolator.RolledBack}, o.tryEarly(early(50, 51, "k")))
}

// A store knows from memory which transactions it has committed, but not those of other leaders.
func TestPessimisticLockLooksForItsCommitOnlyIfNeeded(t *testing.T) {
	s, now := newStore(t, 1000), uint64(0)
	lead := func(at uint64) *one {
		now = at
		o := &one{t: t, ref: refOf(s.regions[0]), KV: txn.New(s, txn.Options{
			Env: atOnce{env.Real()}, Locks: s.locks, Now: func(context.Context) (uint64, error) { return now, nil },
		})}
		for range 2 { // the second finds the region settled
			o.takeEarly(early(1, 1, "other"))
		}
		now = 100
		return o
	}
	late := early(10, 10, "k")
	late.Force = true
	first := lead(5)
	first.lock(10, "k")
	first.commit(10, 20, "k")
	first.lock(30, "k")
	first.commit(30, 40, "k")
	require.ErrorAs(t, first.tryEarly(late), new(*percolator.Committed))

	// A request that stepped over the versions would meet this damaged one.
	row := binary.BigEndian.AppendUint64(mvcc.EncodeKey([]byte("k")), ^uint64(15))
	var damage engine.Batch
	damage.Put(engine.Write, row, []byte("damaged"))
	_, err := s.engine.Write(&damage)
	require.NoError(t, err)
	waiter := late
	waiter.Start = 9
	first.takeEarly(waiter)
	require.NoError(t, first.PessimisticRollback(t.Context(), first.ref, 9, percolator.Newest, nil))

	require.ErrorAs(t, lead(50).tryEarly(late), new(*percolator.Committed))
}

// The transaction has given up the primary key "a", and commits with "c". Its lock on "b" is left.
func TestPessimisticLockOfAFormerPrimaryKey(t *testing.T) {
	o := newOne(t, txn.Options{})
	o.takeEarly(early(10, 11, "a", "b"))
	o.takeEarly(early(10, 12, "c", "a"))
	require.Equal(t, "c", string(o.history("a").Lock.Primary))
	o.takeEarly(early(10, 11, "a", "b"))
	require.Equal(t, "c", string(o.history("a").Lock.Primary), "a late copy changes nothing")
	o.prewriteOK(writeLocked(10, 12, "c", "a"))
	o.commit(10, 20, "c")

	c := percolator.CheckStatus{Primary: []byte("a"), Start: 10, Now: percolator.Newest, Pessimistic: true, RollbackIfNotExist: true}
	require.Equal(t, percolator.Status{Action: percolator.LockNotExistDoNothing}, o.status(c))
	c.VerifyPrimary = true
	_, err := o.CheckStatus(t.Context(), o.ref, c)
	require.ErrorAs(t, err, new(*percolator.PrimaryMismatch))

	require.NoError(t, o.ResolveLocks(t.Context(), o.ref, []txn.Resolution{{Start: 10, Commit: 20}}, nil))
	require.Equal(t, "10 10", o.scan(txn.Read{At: 20}, false))
	require.Equal(t, txn.History{}, o.history("b"))
}

// A prewrite lock names "b" as the primary key, whose own lock is from before that choice.
func TestPessimisticLockOnALaterPrimaryKey(t *testing.T) {
	o := newOne(t, txn.Options{})
	o.takeEarly(early(10, 11, "a", "b"))
	s := o.status(percolator.CheckStatus{Primary: []byte("b"), Start: 10, Now: 12, VerifyPrimary: true, RollbackIfNotExist: true})
	require.Equal(t, percolator.Status{Action: percolator.LockNotExistRollback}, s)
	require.Equal(t, txn.History{RolledBack: []uint64{10}}, o.history("b"))
}

func TestPessimisticLockPassesItsTimesOn(t *testing.T) {
	o := newOne(t, txn.Options{})
	o.takeEarly(early(10, 11, "k"))
	require.Equal(t, percolator.MinCommitPushed, o.status(percolator.CheckStatus{Primary: []byte("k"), Start: 10, Caller: 50, Now: 50}).Action)
	_, err := o.Heartbeat(t.Context(), o.ref, 10, []byte("k"), 5000, 0)
	require.NoError(t, err)
	o.takeEarly(early(10, 12, "k"))
	o.prewriteOK(writeLocked(10, 12, "k"))
	require.EqualValues(t, 5000, o.history("k").Lock.TTL)
	_, err = o.Commit(t.Context(), o.ref, 10, 50, byteKeys("k"))
	require.ErrorAs(t, err, new(*percolator.CommitExpired))
}

func TestPessimisticLockIsNoPrewrite(t *testing.T) {
	o := newOne(t, txn.Options{})
	o.takeEarly(early(10, 11, "a", "b", "c"))
	_, err := o.Commit(t.Context(), o.ref, 10, 20, byteKeys("a"))
	require.ErrorAs(t, err, new(*percolator.LockNotFound))
	o.commit(10, 20, "c")
	require.Equal(t, txn.History{}, o.history("c"))
	o.rejected(write(10, "a"), percolator.NotOptimistic)

	s, err := o.CheckSecondaries(t.Context(), o.ref, 10, byteKeys("b"))
	require.NoError(t, err)
	require.Zero(t, s)
	require.Equal(t, txn.History{RolledBack: []uint64{10}}, o.history("b"))
}

func TestPessimisticRollbackTakesOnlyItsOwnLocks(t *testing.T) {
	o := newOne(t, txn.Options{})
	var many []string
	for i := range 600 {
		many = append(many, fmt.Sprintf("k%03d", i))
	}
	o.takeEarly(early(10, 11, many...))
	o.takeEarly(early(10, 12, "k100"))
	o.prewriteOK(writeLocked(10, 11, "k300"))
	o.takeEarly(early(9, 9, "other"))
	require.NoError(t, o.PessimisticRollback(t.Context(), o.ref, 10, 11, nil))
	require.Equal(t, []string{"k100", "k300", "other"}, o.lockedKeys())
	o.takeEarly(early(10, 13, "k000"))
}

func TestPessimisticPrewriteOfKeysWithoutLocks(t *testing.T) {
	o := newOne(t, txn.Options{})
	o.lock(20, "k")
	o.commit(20, 30, "k")
	o.takeEarly(early(9, 9, "held"))
	try := func(key string, check percolator.Check, retry bool) string {
		p := write(10, key)
		p.ForUpdate, p.Retry, p.Mutations[0].Check = 11, retry, check
		return show(errOf(o.Prewrite(t.Context(), o.ref, p)))
	}
	require.Contains(t, try("held", percolator.CheckNothing, false), "ttl 0,")
	require.Contains(t, try("held", percolator.CheckLock, false), percolator.Lost)
	require.Equal(t, show(&percolator.WriteConflict{Reason: percolator.LazyCheck}), try("k", percolator.CheckConflict, false))
	require.Equal(t, show(&percolator.WriteConflict{Reason: percolator.NotLocked}), try("k", percolator.CheckNothing, true))

	leftover := early(10, 11, "k")
	leftover.Force = true
	o.takeEarly(leftover)
	require.Equal(t, show(&percolator.WriteConflict{Reason: percolator.LazyCheck}), try("k", percolator.CheckConflict, false), "the lock hides no conflict")
	require.Equal(t, "done", try("k", percolator.CheckNothing, false))
}

func TestPessimisticLockBelowTheFloor(t *testing.T) {
	o := newOne(t, txn.Options{})
	o.takeEarly(early(15, 15, "held"))
	require.NoError(t, o.Rollback(t.Context(), o.ref, 10, byteKeys("k")))
	_, err := o.Collect(t.Context(), o.ref, 20, txn.CollectOptions{})
	require.NoError(t, err)
	require.ErrorAs(t, o.tryEarly(early(10, 30, "k")), new(*percolator.TooOld))
	require.ErrorAs(t, errOf(o.Prewrite(t.Context(), o.ref, writeLocked(15, 15, "held"))), new(*percolator.TooOld))
}

func TestPessimisticLockInPieces(t *testing.T) {
	b := newBoth(t)
	b.mostRows = 2
	keys := []string{"h", "a", "c", "e", "g", "b", "d", "f"}
	require.NoError(t, errOf(b.kv.Prewrite(t.Context(), b.ref, write(5, "f"))))
	before := b.engine.LastSeq()
	_, err := b.kv.PessimisticLock(t.Context(), b.ref, early(10, 11, keys...))
	require.ErrorAs(t, err, new(*percolator.Locked))
	require.Equal(t, before, b.engine.LastSeq(), "all keys are checked first")
	_, err = b.kv.Commit(t.Context(), b.ref, 5, 6, byteKeys("f"))
	require.NoError(t, err)

	p := early(10, 11, keys...)
	p.ReturnValues = true
	for b.failure = new(region.NotLeader); ; before++ { // the leader leaves at each step in turn
		b.failing = int(before)
		results, err := b.kv.PessimisticLock(t.Context(), b.ref, p)
		if err == nil {
			require.Equal(t, append(make([]percolator.LockResult, 7), percolator.LockResult{Value: []byte("5"), Exists: true, Commit: 6}), results)
			break
		}
		if view := b.locks.View(); view.Len() > 0 {
			require.False(t, view.Unlocked(mvcc.EncodeKey(p.Primary)), "the primary key is locked first")
		}
	}
	require.Equal(t, len(keys), b.locks.View().Len())
}

func TestPessimisticLocksThatMakeNoSense(t *testing.T) {
	long := make([]byte, 8<<10)
	for name, change := range map[string]func(*percolator.PessimisticLock){
		"start 0":               func(p *percolator.PessimisticLock) { p.Start = 0 },
		"for update newest":     func(p *percolator.PessimisticLock) { p.ForUpdate = percolator.Newest },
		"no primary":            func(p *percolator.PessimisticLock) { p.Primary = nil },
		"no keys":               func(p *percolator.PessimisticLock) { p.Keys = nil },
		"empty key":             func(p *percolator.PessimisticLock) { p.Keys[1].Key = nil },
		"forced keys":           func(p *percolator.PessimisticLock) { p.Force = true },
		"exists without values": func(p *percolator.PessimisticLock) { p.OnlyIfExists = true },
		"many bytes":            func(p *percolator.PessimisticLock) { p.Keys = slices.Repeat([]percolator.LockKey{{Key: long}}, 1000) },
		"many primary keys":     func(p *percolator.PessimisticLock) { p.Primary, p.Keys = long, slices.Repeat(p.Keys, 20_000) },
	} {
		p := early(10, 11, "a", "b")
		change(&p)
		require.ErrorAs(t, newOne(t, txn.Options{}).tryEarly(p), new(*kvrequest.Invalid), name)
	}

	o := newOne(t, txn.Options{AnswerBytes: 5, Now: func(context.Context) (uint64, error) { return 100, nil }, Env: atOnce{env.Real()}})
	require.ErrorAs(t, o.tryEarly(early(10, 1<<60, "a")), new(*txn.FutureTime))
	o.lock(10, "a", "b")
	o.commit(10, 20, "a", "b")
	p := early(30, 30, "a", "b")
	p.ReturnValues = true
	require.ErrorAs(t, o.tryEarly(p), new(*kvrequest.TooLarge))
	require.Empty(t, o.lockedKeys())
}
