package percolator

import (
	"bytes"

	"github.com/flotillakv/flotilla/kv/mvcc"
)

// A pessimistic lock keeps other writers off a key until its transaction prewrites it. It promises
// nothing to readers, and is never committed. Two invariants let a prewrite rely on it:
//
//   - No commit of the key is later than the lock's ForUpdate.
//   - The lock's transaction has not ended on the key. So the key never has both a pessimistic lock
//     and an outcome of one transaction, even if a request for a forced lock arrives late.

// PessimisticLock is a request that locks keys before their prewrite.
type PessimisticLock struct {
	Start     uint64
	ForUpdate uint64 // a later commit of a key is a conflict
	Primary   []byte
	Keys      []LockKey
	TTL       uint64 // milliseconds
	MinCommit uint64

	ReturnValues   bool // the result has the values, and whether they exist
	CheckExistence bool // the result reports whether the values exist
	OnlyIfExists   bool // a key without a value is not locked; it needs ReturnValues

	// Force locks a single key in spite of a conflict, which is then part of the result.
	Force bool

	// Current makes package txn reject the request while a key is long past its deadline. The lock
	// would keep that key from being deleted.
	Current bool
}

// LockKey is one key of a PessimisticLock.
type LockKey struct {
	Key       []byte
	NotExists bool // fail with AlreadyExists if the key has a value
}

// LockResult is what a PessimisticLock has found on one key.
type LockResult struct {
	Value  []byte // the newest, if it was asked for or there is a Conflict
	Exists bool

	// Conflict is not 0 if a forced lock holds the key at this time instead of at ForUpdate.
	Conflict uint64

	Commit, Deadline uint64 // of the newest version, if the key exists
}

// Key locks one key. It fails with Locked, WriteConflict, AlreadyExists, LockRejected or TooOld.
func (p *PessimisticLock) Key(r *mvcc.Reader, w *mvcc.Writes, k Key, notExists bool) (result LockResult, err error) {
	own, held, err := r.Lock(k.Stored)
	switch {
	case err != nil:
		return result, err
	case p.Start <= r.Floor:
		return result, &TooOld{Asked: p.Start, Floor: r.Floor}
	case held && own.Start != p.Start:
		return result, &Locked{Key: k.User, Lock: own}
	case held && own.Kind != mvcc.Pessimistic:
		return result, &LockRejected{Start: p.Start, Why: Prewritten}
	}
	front, newest, found, err := r.Latest(k.Stored)
	if err != nil {
		return result, err
	}
	result.Exists = found && newest.Kind == mvcc.Put
	if result.Exists {
		result.Commit, result.Deadline = newest.Commit, newest.Deadline
	}
	conflict := newerCommit(front, newest, p.ForUpdate)
	if conflict != nil {
		conflict.Start, conflict.Key, conflict.Primary, conflict.Reason = p.Start, k.User, p.Primary, PessimisticRetry
	}
	fails, skips := notExists && result.Exists, p.OnlyIfExists && !result.Exists
	switch {
	case conflict != nil && !held && (!p.Force || fails || skips):
		// Even a forced request must not judge the key by a version that is later than ForUpdate.
		return result, conflict
	case p.Force && own.ForUpdate > p.ForUpdate: // a repeated request learns what the first one did
		result.Conflict = own.ForUpdate
	case conflict != nil && !held:
		result.Conflict = conflict.ConflictCommit
	}
	if result.Exists && (p.ReturnValues || result.Conflict != 0) {
		if result.Value, err = r.Value(k.Stored, newest); err != nil {
			return result, err
		}
	}
	if !held {
		if err := p.undecided(r, k, front, newest, found); err != nil {
			return result, err
		}
	}
	switch {
	case fails:
		return result, &AlreadyExists{Key: k.User}
	case held:
		p.renew(w, k, own)
	case !skips:
		w.Lock(k.Stored, mvcc.Lock{
			Kind: mvcc.Pessimistic, Start: p.Start, Primary: p.Primary, TTL: max(p.TTL, 1), MinCommit: p.MinCommit,
			ForUpdate: max(p.ForUpdate, result.Conflict),
		})
	}
	return result, nil
}

// undecided returns an error if the transaction has ended on the key. It continues from the results
// of Reader.Latest.
func (p *PessimisticLock) undecided(r *mvcc.Reader, k Key, front mvcc.Front, newest mvcc.Version, found bool) error {
	if r.Unwritten != nil && r.Unwritten(p.Start) {
		found = false // which saves a step over each version since the transaction began
	}
	switch end, err := r.EndBelow(k.Stored, p.Start, front, newest, found); {
	case err != nil:
		return err
	case end.RolledBack:
		return &LockRejected{Start: p.Start, Why: RolledBack}
	case end.Commit != 0:
		return &Committed{Start: p.Start, Commit: end.Commit}
	}
	return nil
}

// renew raises the times of a lock that the transaction holds already. A client chooses another
// primary key if it has failed to lock the first, so the request with the later time names it.
func (p *PessimisticLock) renew(w *mvcc.Writes, k Key, own mvcc.Lock) {
	if p.ForUpdate <= own.ForUpdate && p.TTL <= own.TTL && p.MinCommit <= own.MinCommit {
		return
	}
	if p.ForUpdate > own.ForUpdate {
		own.ForUpdate, own.Primary = p.ForUpdate, p.Primary
	}
	own.TTL, own.MinCommit = max(own.TTL, p.TTL), max(own.MinCommit, p.MinCommit)
	w.Relock(k.Stored, own)
}

// PessimisticRollback removes a transaction's pessimistic lock, unless a request later than
// forUpdate has taken or renewed it. It leaves no record, so the transaction may lock the key again.
func PessimisticRollback(r *mvcc.Reader, w *mvcc.Writes, k Key, start, forUpdate uint64) error {
	lock, locked, err := r.Lock(k.Stored)
	if locked && lock.Start == start && lock.Kind == mvcc.Pessimistic && lock.ForUpdate <= forUpdate {
		w.Unlock(k.Stored)
	}
	return err
}

// dropUnwritten is the commit of a key on which the transaction has only a pessimistic lock. The
// transaction did not write that key, so the lock just goes. A client must not take that for the
// commit of its primary key, though.
func dropUnwritten(w *mvcc.Writes, k Key, lock *mvcc.Lock, commit uint64, by committer) error {
	if by == byOwner && bytes.Equal(lock.Primary, k.User) {
		return &LockNotFound{Start: lock.Start, Commit: commit, Key: k.User}
	}
	w.Unlock(k.Stored)
	return nil
}
