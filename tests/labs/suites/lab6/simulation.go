package lab6

import (
	"cmp"
	"errors"

	"github.com/flotillakv/flotilla/kv/mvcc"
	kvrequest "github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/tests/labs/judge"
	"github.com/flotillakv/flotilla/tests/labs/suites/twophase"
)

// simulate puts the steps into Flotilla's executor. Flotilla reads, and rolls back the locks that have expired.
func simulate(t *judge.T, steps func() Steps) {
	twophase.Simulate(t, twophase.Options{Steps: ForExecutor(steps())})
}

// ForExecutor returns the steps in the form that Flotilla's executor calls.
func ForExecutor(s Steps) txn.Steps {
	prewrite := func(r *mvcc.Reader, w *mvcc.Writes, key percolator.Key, p *percolator.Prewrite, m *percolator.Mutation) error {
		if m.Op != percolator.Put && m.Op != percolator.Delete {
			return kvrequest.Invalidf("the transactions of lab 6 only put and delete keys: they cannot lock a key without writing it, and lack TiKV's operation Insert")
		}
		lock := Lock{Start: p.Start, Primary: string(p.Primary), TTL: p.TTL, Delete: m.Op == percolator.Delete, Value: string(m.Value)}
		switch err := twophase.On(r, w, key, func(k *Key) error { return s.Prewrite(k, lock) }); {
		case errors.Is(err, ErrLocked):
			held, locked, err := r.Lock(key.Stored)
			if !locked {
				return cmp.Or(err, errors.New("ErrLocked for a key that has no lock"))
			}
			return &percolator.Locked{Key: key.User, Lock: held}
		case errors.Is(err, ErrConflict), errors.Is(err, ErrRolledBack):
			return &percolator.WriteConflict{Start: p.Start, Key: key.User, Primary: p.Primary, RolledBack: errors.Is(err, ErrRolledBack)}
		default:
			return err
		}
	}
	commit := func(r *mvcc.Reader, w *mvcc.Writes, key percolator.Key, start, commit uint64) (uint64, error) {
		err := twophase.On(r, w, key, func(k *Key) error { return s.Commit(k, start, commit) })
		if errors.Is(err, ErrNoLock) || errors.Is(err, ErrRolledBack) {
			return 0, &percolator.LockNotFound{Start: start, Commit: commit, Key: key.User, RolledBack: errors.Is(err, ErrRolledBack)}
		}
		return commit, err
	}
	return txn.Steps{Prewrite: prewrite, Commit: commit}
}
