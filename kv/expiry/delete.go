package expiry

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/raftstore/region"
)

const (
	// maxTransactions limits the regions in which a store deletes at once.
	maxTransactions = 64

	// failurePause is the time for which a region, or a contended key, is left alone after an error.
	failurePause = 300 * time.Millisecond
)

func (e *Expirer) startDeletions(ctx context.Context) {
	for _, q := range e.queues.takeUnserved() {
		e.o.Go(func() { e.serve(ctx, q) })
	}
}

// serve deletes the keys of a queue until it is empty. After an error, they return to the index.
func (e *Expirer) serve(ctx context.Context, q *queue) {
	for e.slots.Acquire(ctx) == nil {
		users := e.queues.takeBatch(q)
		if len(users) == 0 {
			e.slots.Release()
			return
		}

		// A key is queued twice if it was written again meanwhile.
		slices.SortFunc(users, bytes.Compare)
		users = slices.CompactFunc(users, bytes.Equal)
		contended, err := e.deleteBatch(ctx, q.ref, users)
		e.slots.Release()

		if err != nil {
			e.failed(q.ref, err)
			e.retry(append(users, e.queues.fail(q)...)...)
			_ = e.o.Env.Sleep(ctx, failurePause) // the loop checks the context
			continue
		}
		for _, user := range contended {
			e.startContended(ctx, q.ref, user)
		}
	}
}

func (e *Expirer) failed(ref region.Ref, err error) {
	e.metrics.failures.Inc()
	e.o.Logger.Debug("due keys could not be deleted, retrying", "region", ref.Region, "err", err)
}

// retry returns user keys to the index. Their time is not taken from the store's clock alone: if
// that had jumped ahead, they would wait for as long after its correction.
func (e *Expirer) retry(users ...[]byte) {
	due := e.lastNow.Load() + uint64(failurePause.Milliseconds())
	for _, user := range users {
		e.o.Index.Note(mvcc.EncodeKey(user), due)
	}
}

// deleteBatch deletes those of some sorted user keys that are due, in one optimistic transaction. It
// leaves out, and returns, the keys that other transactions are using.
func (e *Expirer) deleteBatch(ctx context.Context, ref region.Ref, users [][]byte) (contended [][]byte, _ error) {
	ctx, cancel := env.WithTimeout(ctx, e.o.Env, attemptTimeout)
	defer cancel()

	start, now, err := e.begin(ctx)
	if err != nil {
		return nil, err
	}

	// The read must heed locks. A renewal that holds one may commit below start, and would then not
	// conflict with the prewrite.
	pairs, err := e.o.KV.BatchGet(ctx, ref, txn.Read{At: start, NoValues: true}, users)
	if err != nil {
		return nil, err
	}

	var due []txn.Pair
	for _, user := range users {
		var p txn.Pair // a key may be missing only because its commit is a moment later than start
		if len(pairs) > 0 && bytes.Equal(pairs[0].Key, user) {
			p, pairs = pairs[0], pairs[1:]
		}
		if p.Locked != nil {
			contended = append(contended, user)
		} else if e.confirm(user, p.Deadline, now) {
			due = append(due, p)
		}
	}

	for len(due) > 0 {
		// A rejected prewrite has written nothing, so the transaction may try again with fewer keys.
		err := e.commit(ctx, ref, start, 0, due)
		inUse := keysInUse(err)
		if len(inUse) == 0 {
			return contended, err
		}

		contended = append(contended, inUse...)
		due = slices.DeleteFunc(due, func(p txn.Pair) bool {
			_, found := slices.BinarySearchFunc(inUse, p.Key, bytes.Compare)
			return found
		})
	}
	return contended, nil
}

// confirm reports whether a user key with this deadline must be deleted. Otherwise it returns the key
// to the index, where a new look at its newest version decides.
func (e *Expirer) confirm(user []byte, deadline, now uint64) bool {
	if deadline != 0 && deadline <= now && !e.o.Kept(user) {
		return true
	}
	e.retry(user)
	return false
}

// commit deletes keys in one phase. forUpdate is that of their pessimistic lock, or 0.
func (e *Expirer) commit(ctx context.Context, ref region.Ref, start, forUpdate uint64, due []txn.Pair) error {
	// Without MaxCommit, the prewrite fails instead of falling back to two phases.
	p := percolator.Prewrite{Start: start, ForUpdate: forUpdate, Primary: due[0].Key, Protocol: percolator.OnePhase}
	for _, pair := range due {
		m := percolator.Mutation{Op: percolator.Delete, Key: pair.Key}
		if forUpdate != 0 {
			m.Check, m.LockedAt = percolator.CheckLock, forUpdate
		}
		p.Mutations = append(p.Mutations, m)
	}
	if _, err := e.o.KV.Prewrite(ctx, ref, p); err != nil {
		return err
	}

	now := e.o.Env.Now()
	for _, pair := range due {
		e.metrics.delay.Observe(max(now.Sub(time.UnixMilli(int64(pair.Deadline))), 0).Seconds())
	}
	return nil
}

// keysInUse returns the user keys on which a prewrite has met locks or conflicts, in order.
func keysInUse(err error) (users [][]byte) {
	all, _ := errors.AsType[percolator.KeyErrors](err)
	for _, err := range all {
		if locked, ok := errors.AsType[*percolator.Locked](err); ok {
			users = append(users, locked.Key)
		} else if conflict, ok := errors.AsType[*percolator.WriteConflict](err); ok {
			if conflict.RolledBack { // a range deletion has ended the whole transaction
				return nil
			}
			users = append(users, conflict.Key)
		}
	}
	return users
}
