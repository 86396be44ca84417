package txn

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"github.com/flotillakv/flotilla/internal/phrase"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// Commit is the second phase: it commits some keys of a transaction. It returns the commit
// timestamp, which for a repeated request is the original one.
func (kv *KV) Commit(ctx context.Context, ref region.Ref, start, commit uint64, users [][]byte) (uint64, error) {
	at := commit
	e, err := kv.newCommit(start, commit, users, &at)
	if err != nil {
		return 0, err
	}
	if err := kv.times.check(ctx, commit); err != nil {
		return 0, err
	}
	if err := kv.end(ctx, ref, e); err != nil {
		return 0, err
	}
	return at, nil
}

// newCommit checks a request, except that its time has come. The ending leaves the commit
// timestamp of its last key in at.
func (kv *KV) newCommit(start, commit uint64, users [][]byte, at *uint64) (*ending, error) {
	if err := checkCommit(start, commit); err != nil {
		return nil, err
	}
	users, err := kv.sortedKeys(users)
	if err != nil {
		return nil, err
	}

	// Clients take a missing lock for a rollback, but a range deletion may have removed the commit.
	amend := func(d *draft, k percolator.Key, err error) error {
		if _, missing := err.(*percolator.LockNotFound); missing && kv.deletedSince(d.view, start, k, k) {
			return &phrase.ErasedError{Start: start}
		}
		return err
	}
	return &ending{start: start, users: users, amend: amend, step: func(r *mvcc.Reader, w *mvcc.Writes, k percolator.Key) error {
		committed, err := kv.steps.Commit(r, w, k, start, commit)
		if bytes.Equal(k.User, users[len(users)-1]) {
			*at = committed
		}
		return err
	}}, nil
}

func checkCommit(start, commit uint64) error {
	if err := checkStart(start); err != nil {
		return err
	}
	if commit <= start || commit == percolator.Newest {
		return request.Invalidf("commit time %d does not follow the start time %d", commit, start)
	}
	return nil
}

// checkBegun also refuses a start in the future, whose rollback would never be collected.
func (kv *KV) checkBegun(ctx context.Context, start uint64) error {
	if err := checkStart(start); err != nil {
		return err
	}
	return kv.times.check(ctx, start)
}

// Rollback ends a transaction on keys, so that it can never write them. It fails with
// Committed if the transaction has committed, and with TooOld if no key can tell any more.
func (kv *KV) Rollback(ctx context.Context, ref region.Ref, start uint64, users [][]byte) error {
	if err := kv.checkBegun(ctx, start); err != nil {
		return err
	}
	users, err := kv.sortedKeys(kv.lockable(users))
	if err != nil {
		return err
	}
	var tooOld error
	known := false // a key can tell
	return kv.end(ctx, ref, &ending{
		start: start, users: users,
		step: func(r *mvcc.Reader, w *mvcc.Writes, k percolator.Key) error {
			err := kv.steps.Rollback(r, w, k, start)
			if _, old := err.(*percolator.TooOld); old {
				tooOld = err
				return nil
			}
			known = true
			return err
		},
		verdict: func(bool) error {
			if known {
				return nil
			}
			return tooOld
		},
	})
}

// lockable returns the keys that a prewrite can have locked, or all keys if there is none. A client
// whose prewrite was rejected for a key rolls that key back together with the others.
func (kv *KV) lockable(users [][]byte) [][]byte {
	invalid := func(user []byte) bool { return kv.limits.CheckKey(user) != nil }
	if slices.ContainsFunc(users, invalid) {
		valid := moveToFront(kv.reorderable(users), func(user []byte) bool { return !invalid(user) })
		if len(valid) > 0 {
			return valid
		}
	}
	return users
}

// Cleanup rolls a transaction back on one key if its lock has expired at now, or always if
// now is 0. It fails with Committed, or with Locked if the lock has not expired.
func (kv *KV) Cleanup(ctx context.Context, ref region.Ref, start uint64, user []byte, now uint64) error {
	spared, err := kv.changeExpiring(ctx, ref, start, user, now, func(r *mvcc.Reader, w *mvcc.Writes, k percolator.Key, now uint64) error {
		return percolator.Cleanup(r, w, k, start, now)
	})
	if locked, ok := errors.AsType[*percolator.Locked](err); ok && spared {
		locked.Lock.TTL = max(locked.Lock.TTL, sparedTTL(start, now))
	}
	return err
}

// changeOne is changeKey for a transaction that must have begun.
func (kv *KV) changeOne(ctx context.Context, ref region.Ref, start uint64, user []byte,
	decide func(*mvcc.Reader, *mvcc.Writes, percolator.Key) error) error {
	if err := kv.checkBegun(ctx, start); err != nil {
		return err
	}
	return kv.changeKey(ctx, ref, user, decide)
}

// changeKey is change for a request about one key.
func (kv *KV) changeKey(ctx context.Context, ref region.Ref, user []byte, decide func(*mvcc.Reader, *mvcc.Writes, percolator.Key) error) error {
	if err := kv.limits.CheckKey(user); err != nil {
		return err
	}
	keys := []percolator.Key{percolator.KeyOf(user)}
	return kv.change(ctx, ref, keys, func(r *mvcc.Reader, w *mvcc.Writes) error { return decide(r, w, keys[0]) })
}
