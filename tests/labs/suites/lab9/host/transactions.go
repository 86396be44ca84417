package host

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"

	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/kv/txn/memlock"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/tests/labs/judge"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab6"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab7"
	"github.com/flotillakv/flotilla/tests/labs/suites/twophase"
)

// Transactions are the steps that Flotilla's executor runs on each key of a request.
type Transactions struct{ steps txn.Steps }

// ProductTransactions returns Flotilla's own steps.
func ProductTransactions() Transactions { return Transactions{} }

// OwnTransactions returns the steps of labs 6 and 7. Several goroutines call them at once, each for
// another key. Meet is not called, because clients have their own.
func OwnTransactions(six lab6.Steps, seven lab7.Steps) Transactions {
	s := ownSteps{six, seven}
	return Transactions{txn.Steps{Prewrite: s.prewrite, Commit: s.commit, Rollback: s.rollback, Resolve: s.resolve, Status: s.status}}
}

// newExecutor returns nil while the solution's choice is a gap, so that raw keys work without it.
func (h *host) newExecutor() *txn.KV {
	defer func() {
		if v := recover(); strings.HasPrefix(fmt.Sprint(v), judge.GapPanic) {
			slog.Warn("transactions are rejected until step 9e.2 is written")
		} else if v != nil {
			panic(v)
		}
	}()
	return txn.New(h, txn.Options{
		Steps: h.solution.Transactions().steps,
		Locks: memlock.NewTable(0), // all locks are read from the engine
		Now: func(ctx context.Context) (uint64, error) {
			physical, logical, err := h.client.GetTS(ctx)
			return txn.Timestamp(physical, logical), err
		},
	})
}

// ownSteps gives the answers of labs 6 and 7 the details that TiKV's clients need.
type ownSteps struct {
	six   lab6.Steps
	seven lab7.Steps
}

func (s ownSteps) prewrite(r *mvcc.Reader, w *mvcc.Writes, key percolator.Key, p *txn.Prewrite, m *txn.Mutation) error {
	if m.Op != txn.Put && m.Op != txn.Delete {
		return request.Invalidf("the transactions of lab 6 only put and delete keys: they cannot lock or insert one")
	}
	lock := lab6.Lock{Start: p.Start, Primary: string(p.Primary), TTL: p.TTL, Delete: m.Op == txn.Delete, Value: string(m.Value)}
	err := twophase.On(r, w, key, func(k *lab6.Key) error { return s.six.Prewrite(k, lock) })
	switch {
	case errors.Is(err, lab6.ErrLocked):
		held, err := lockOf(r, key)
		return cmp.Or(err, error(held))
	case errors.Is(err, lab6.ErrConflict), errors.Is(err, lab6.ErrRolledBack):
		return &txn.WriteConflict{Start: p.Start, Key: key.User, Primary: p.Primary, RolledBack: errors.Is(err, lab6.ErrRolledBack)}
	}
	return err
}

func (s ownSteps) commit(r *mvcc.Reader, w *mvcc.Writes, key percolator.Key, start, commit uint64) (uint64, error) {
	err := twophase.On(r, w, key, func(k *lab6.Key) error { return s.six.Commit(k, start, commit) })
	if errors.Is(err, lab6.ErrNoLock) || errors.Is(err, lab6.ErrRolledBack) {
		return 0, &txn.LockNotFound{Start: start, Commit: commit, Key: key.User, RolledBack: errors.Is(err, lab6.ErrRolledBack)}
	}
	return commit, err
}

func (s ownSteps) rollback(r *mvcc.Reader, w *mvcc.Writes, key percolator.Key, start uint64) error {
	err := twophase.On(r, w, key, func(k *lab7.Key) error { return s.seven.Rollback(k, start) })
	if errors.Is(err, lab7.ErrCommitted) {
		end, err := r.End(key.Stored, start)
		return cmp.Or(err, error(&percolator.Committed{Start: start, Commit: end.Commit}))
	}
	return err
}

func (s ownSteps) resolve(r *mvcc.Reader, w *mvcc.Writes, key percolator.Key, start, commit uint64) error {
	return twophase.On(r, w, key, func(k *lab7.Key) error {
		s.seven.Resolve(k, start, commit)
		return nil
	})
}

func (s ownSteps) status(c *txn.CheckStatus, r *mvcc.Reader, w *mvcc.Writes, key percolator.Key) (answer txn.Status, err error) {
	err = twophase.On(r, w, key, func(k *lab7.Key) (err error) {
		switch got := s.seven.Status(k, c.Start, c.Now, c.RollbackIfNotExist); got.State {
		case lab7.Alive:
			if answer.Lock, err = lockOf(r, key); err == nil {
				answer.TTL = max(answer.Lock.Lock.TTL, 1) // 0 would mean rolled back
			}
		case lab7.Committed:
			answer.Commit = got.Commit
		case lab7.RolledBack:
		case lab7.Missing:
			err = &txn.NotFound{Start: c.Start, Primary: key.User}
		default:
			err = fmt.Errorf("the state %q is none of the four", got.State)
		}
		return err
	})
	return answer, err
}

// lockOf returns the lock that a step has reported.
func lockOf(r *mvcc.Reader, key percolator.Key) (*txn.Locked, error) {
	held, locked, err := r.Lock(key.Stored)
	if !locked {
		return nil, cmp.Or(err, errors.New("a step has reported a lock on a key that has none"))
	}
	return &txn.Locked{Key: key.User, Lock: held}, nil
}
