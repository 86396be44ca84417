package expiry

import (
	"context"
	"errors"
	"time"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/kv/internal/lockwait"
	"github.com/flotillakv/flotilla/kv/internal/txnwire"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/raftstore/region"
)

const (
	// lockWait is how long a deletion waits before it checks whether the holder is alive.
	lockWait = 500 * time.Millisecond

	// lockTTL is how long after its start the deletion's own lock outlives a store that has died.
	lockTTL = attemptTimeout
)

// startContended deletes a user key in a task of its own, so that it holds up no other key.
func (e *Expirer) startContended(ctx context.Context, ref region.Ref, user []byte) {
	if !e.queues.beginContended(user) {
		e.retry(user)
		return
	}

	e.o.Go(func() {
		defer e.queues.endContended(user)
		if err := e.deleteContended(ctx, ref, user); err != nil {
			e.failed(ref, err)
			e.retry(user)
		}
	})
}

// deleteContended waits for the lock of a user key, and deletes the key if it is then still due.
func (e *Expirer) deleteContended(ctx context.Context, ref region.Ref, user []byte) error {
	ctx, cancel := env.WithTimeout(ctx, e.o.Env, attemptTimeout)
	defer cancel()

	start, now, err := e.begin(ctx)
	if err != nil {
		return err
	}
	newest, err := e.lock(ctx, ref, start, user)
	if err != nil {
		return err
	}

	forUpdate := max(start, newest.Conflict)
	if e.confirm(user, newest.Deadline, now) {
		err = e.commit(ctx, ref, start, forUpdate, []txn.Pair{{Key: user, Deadline: newest.Deadline}})
		if err == nil {
			return nil
		}
	}
	return errors.Join(err, e.o.KV.PessimisticRollback(ctx, ref, start, forUpdate, [][]byte{user}))
}

// lock waits until ctx ends. All attempts have one start, and so keep their place in the key's queue.
func (e *Expirer) lock(ctx context.Context, ref region.Ref, start uint64, user []byte) (percolator.LockResult, error) {
	request := percolator.PessimisticLock{
		Start: start, ForUpdate: start, Primary: user, Keys: []percolator.LockKey{{Key: user}},
		TTL: uint64(lockTTL.Milliseconds()), Force: true,
	}
	for {
		results, err := e.o.KV.AwaitLock(ctx, ref, request, lockwait.Request{Timeout: lockWait, First: true})
		if err == nil {
			return results[0], nil
		}
		timeout, ok := errors.AsType[*lockwait.Timeout](err)
		if !ok {
			return percolator.LockResult{}, err
		}

		now, err := e.o.Timestamp(ctx)
		if err != nil {
			return percolator.LockResult{}, err
		}
		e.o.Resolve(ctx, txnwire.LockInfo(&timeout.Locked), now)
	}
}
