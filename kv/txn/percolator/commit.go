package percolator

import (
	"bytes"

	"github.com/flotillakv/flotilla/kv/mvcc"
)

// Commit turns a transaction's lock into a version. If the key is already committed, it
// writes nothing and returns the original commit timestamp.
// Only the primary lock can reject the time: it has decided for the other keys.
func Commit(r *mvcc.Reader, w *mvcc.Writes, k Key, start, commit uint64) (uint64, error) {
	return commitKey(r, w, k, start, commit, byOwner)
}

// committer says who commits a key.
type committer uint8

const (
	byOwner committer = iota
	byResolver
	byDecided // a resolver that has found a secondary key committed
)

func commitKey(r *mvcc.Reader, w *mvcc.Writes, k Key, start, commit uint64, by committer) (uint64, error) {
	lock, locked, err := r.Lock(k.Stored)
	if err != nil {
		return 0, err
	}
	if locked && lock.Start == start {
		if lock.Kind == mvcc.Pessimistic {
			return commit, dropUnwritten(w, k, &lock, commit, by)
		}
		if commit < lock.MinCommit && by != byDecided && bytes.Equal(lock.Primary, k.User) {
			return 0, &CommitExpired{Start: start, Commit: commit, MinCommit: lock.MinCommit, Key: k.User}
		}
		var front mvcc.Front
		if lock.Kind == mvcc.LockOnly {
			if front, _, _, err = r.Latest(k.Stored); err != nil {
				return 0, err
			}
		}
		w.Commit(k.Stored, lock, front, commit)
		return commit, nil
	}
	end, err := r.End(k.Stored, start)
	switch {
	case err != nil || end.Commit != 0:
		return end.Commit, err
	case !end.RolledBack && start <= r.Floor:
		return 0, &TooOld{Asked: start, Floor: r.Floor}
	}
	return 0, &LockNotFound{Start: start, Commit: commit, Key: k.User, RolledBack: end.RolledBack}
}

// Rollback ends a transaction on a key permanently: a prewrite that comes later will fail.
// It returns TooOld if the key may have been committed and collected; a prewrite fails then too.
func Rollback(r *mvcc.Reader, w *mvcc.Writes, k Key, start uint64) error {
	lock, locked, err := r.Lock(k.Stored)
	if err != nil {
		return err
	}
	if locked && lock.Start == start {
		return rollBackLock(r, w, k, start)
	}
	return rollBackMissing(r, w, k, start)
}

func rollBackLock(r *mvcc.Reader, w *mvcc.Writes, k Key, start uint64) error {
	front, _, _, err := r.Latest(k.Stored)
	if err == nil {
		w.Rollback(k.Stored, start, front, true)
	}
	return err
}

// rollBackMissing is Rollback of a transaction that has no lock on the key.
func rollBackMissing(r *mvcc.Reader, w *mvcc.Writes, k Key, start uint64) error {
	front, newest, found, err := r.Latest(k.Stored)
	if err != nil {
		return err
	}
	end, err := r.EndBelow(k.Stored, start, front, newest, found)
	switch {
	case err != nil:
		return err
	case end.Commit != 0:
		return &Committed{Start: start, Commit: end.Commit}
	case end.RolledBack:
		return nil
	case start <= r.Floor:
		return &TooOld{Asked: start, Floor: r.Floor}
	}
	w.Rollback(k.Stored, start, front, false)
	return nil
}

// Cleanup is like Rollback, but only if the lock has expired at now, or now is 0. It leaves
// a lock of async commit alone, because that transaction may be committed.
func Cleanup(r *mvcc.Reader, w *mvcc.Writes, k Key, start, now uint64) error {
	lock, locked, err := r.Lock(k.Stored)
	switch {
	case err != nil:
		return err
	case !locked || lock.Start != start:
		return unlessTooOld(rollBackMissing(r, w, k, start))
	case lock.Async, now != 0 && !expired(&lock, now):
		return &Locked{Key: k.User, Lock: lock}
	}
	return rollBackLock(r, w, k, start)
}

// Resolve ends a transaction on a key for a client that has met its lock: at commit, or by
// a rollback if that is 0. A lock that is gone is not an error. As in Commit, only the primary
// lock can reject the time.
func Resolve(r *mvcc.Reader, w *mvcc.Writes, k Key, start, commit uint64) error {
	return resolve(r, w, k, start, commit, byResolver)
}

// ResolveDecided is Resolve for a transaction that is committed on a secondary key. The other
// keys must follow, so the primary lock accepts a time below its minimum.
func ResolveDecided(r *mvcc.Reader, w *mvcc.Writes, k Key, start, commit uint64) error {
	return resolve(r, w, k, start, commit, byDecided)
}

func resolve(r *mvcc.Reader, w *mvcc.Writes, k Key, start, commit uint64, by committer) error {
	if commit == 0 {
		return unlessTooOld(Rollback(r, w, k, start))
	}
	_, err := commitKey(r, w, k, start, commit, by)
	if missing, ok := err.(*LockNotFound); ok && !missing.RolledBack {
		return nil
	}
	return unlessTooOld(err)
}

func unlessTooOld(err error) error {
	if _, old := err.(*TooOld); old {
		return nil
	}
	return err
}
