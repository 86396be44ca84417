package percolator

import (
	"bytes"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/kv/mvcc"
)

// Newest is a special timestamp. A read at Newest returns the newest versions, and a
// CheckStatus at Newest treats every lock as expired.
const Newest = ^uint64(0)

// LogicalBits is the width of a timestamp's counter, below its milliseconds.
const LogicalBits = base.LogicalBits

// expired reports whether a lock's time to live has passed at now. It compares only
// timestamps, and never reads the store's clock.
func expired(l *mvcc.Lock, now uint64) bool {
	return now == Newest || now > l.Start && base.Physical(now)-base.Physical(l.Start) > l.TTL
}

// CheckStatus asks for the status of a transaction at its primary key.
type CheckStatus struct {
	Primary            []byte
	Start              uint64
	Caller             uint64 // start time of the transaction that asks; 0: none does
	Now                uint64 // the time for expiry; Newest expires every lock
	RollbackIfNotExist bool
	Pessimistic        bool // the lock that the caller has met is a pessimistic one
	VerifyPrimary      bool
	TwoPhase           bool // the caller has found that an async commit fell back on another key
}

// Action is the effect or finding of a CheckStatus.
type Action uint8

const (
	NoAction Action = iota
	TTLExpireRollback
	LockNotExistRollback
	MinCommitPushed
	TTLExpirePessimisticRollback
	LockNotExistDoNothing
)

// Status is the state of a transaction: locked when TTL is not 0, committed when Commit is
// not 0, else rolled back.
type Status struct {
	TTL    uint64
	Commit uint64
	Action Action
	Lock   *Locked // as it is now, nil when there is none
}

// Key returns the transaction's status, and rolls it back if its lock has expired.
func (c *CheckStatus) Key(r *mvcc.Reader, w *mvcc.Writes, k Key) (Status, error) {
	lock, locked, err := r.Lock(k.Stored)
	switch {
	case err != nil:
		return Status{}, err
	case !locked || lock.Start != c.Start:
		return c.missing(r, w, k)
	case lock.Kind == mvcc.Pessimistic && !c.Pessimistic && c.VerifyPrimary && !bytes.Equal(lock.Primary, k.User):
		// The lock is left from before the transaction made this key its primary one.
		w.Unlock(k.Stored)
		return c.missing(r, w, k)
	case c.VerifyPrimary && !bytes.Equal(lock.Primary, k.User):
		return Status{}, &PrimaryMismatch{Key: k.User, Lock: lock}
	case c.Pessimistic && lock.Kind != mvcc.Pessimistic && !bytes.Equal(lock.Primary, k.User):
		// The caller's lock names a former primary key. This lock must follow the present one, which
		// may be committed. The caller cannot read PrimaryMismatch, and just removes its lock.
		return Status{Action: LockNotExistDoNothing}, nil
	case c.Pessimistic && lock.Kind == mvcc.Pessimistic && expired(&lock, c.Now):
		// A record would end the transaction, which may have chosen another primary key since.
		w.Unlock(k.Stored)
		return Status{Action: TTLExpirePessimisticRollback}, nil
	case lock.Async && !c.TwoPhase: // only all of its keys together tell its status
		return Status{TTL: lock.TTL, Lock: &Locked{Key: k.User, Lock: lock}}, nil
	case expired(&lock, c.Now):
		return Status{Action: TTLExpireRollback}, rollBackLock(r, w, k, c.Start)
	}
	return c.alive(w, k, lock), nil
}

// alive pushes a live lock's minimum commit timestamp past the caller's, so that the
// caller can ignore the lock. A lock without a minimum cannot be pushed, because its
// client does not expect that.
func (c *CheckStatus) alive(w *mvcc.Writes, k Key, lock mvcc.Lock) Status {
	if lock.MinCommit != 0 && c.Caller != Newest && c.Caller >= lock.MinCommit {
		lock.MinCommit = max(c.Caller+1, c.Now)
		w.Relock(k.Stored, lock)
	}
	s := Status{TTL: lock.TTL, Lock: &Locked{Key: k.User, Lock: lock}}
	if c.Caller == Newest || c.Caller != 0 && lock.MinCommit > c.Caller {
		s.Action = MinCommitPushed
	}
	return s
}

// missing returns the status of a transaction without a lock on its primary key.
func (c *CheckStatus) missing(r *mvcc.Reader, w *mvcc.Writes, k Key) (Status, error) {
	front, newest, found, err := r.Latest(k.Stored)
	if err != nil {
		return Status{}, err
	}
	end, err := r.EndBelow(k.Stored, c.Start, front, newest, found)
	switch {
	case err != nil:
		return Status{}, err
	case end.Known():
		return Status{Commit: end.Commit}, nil
	case c.Start <= r.Floor && !c.Pessimistic:
		// It can lock this key no more. Had it committed and been collected, none of its
		// locks would be left for the caller to end.
		//
		// A pessimistic lock may name a former primary key. Its transaction may then still commit,
		// because a recovery raises the floors of only some regions, and past running transactions.
		return Status{}, r.VerifyMissing(k.Stored, c.Start)
	case !c.RollbackIfNotExist:
		return Status{}, &NotFound{Start: c.Start, Primary: k.User}
	case c.Pessimistic:
		return Status{Action: LockNotExistDoNothing}, nil
	}
	w.Rollback(k.Stored, c.Start, front, false)
	return Status{Action: LockNotExistRollback}, r.VerifyMissing(k.Stored, c.Start)
}

// Heartbeat extends a lock's time to live and returns the result.
func Heartbeat(r *mvcc.Reader, w *mvcc.Writes, k Key, start, ttl, minCommit uint64) (uint64, error) {
	lock, locked, err := r.Lock(k.Stored)
	if err != nil {
		return 0, err
	}
	if !locked || lock.Start != start {
		return 0, &NotFound{Start: start, Primary: k.User}
	}
	if lock.Async { // its client has calculated the commit time from the minimum
		minCommit = 0
	}
	if ttl > lock.TTL || minCommit > lock.MinCommit {
		lock.TTL, lock.MinCommit = max(ttl, lock.TTL), max(minCommit, lock.MinCommit)
		w.Relock(k.Stored, lock)
	}
	return lock.TTL, nil
}
