package txn

import (
	"bytes"
	"context"
	"slices"

	"github.com/flotillakv/flotilla/kv/internal/lockwait"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// PessimisticLock locks keys before their prewrite, and returns a result for each, in the order of
// the request. It never waits for another transaction. It fails with Locked, WriteConflict,
// AlreadyExists, LockRejected, Committed, TooOld, Overdue or a store error.
//
// It checks all keys before it locks any. A request that exceeds one write is written in pieces,
// so a store error, or a transaction that comes between two pieces, may leave some keys locked.
func (kv *KV) PessimisticLock(ctx context.Context, ref region.Ref, p percolator.PessimisticLock) ([]percolator.LockResult, error) {
	return kv.attemptLock(ctx, ref, p, nil)
}

// attemptLock is one attempt of a request. w is nil unless the request takes part in the queues.
func (kv *KV) attemptLock(ctx context.Context, ref region.Ref, p percolator.PessimisticLock, w *lockwait.Waiter) ([]percolator.LockResult, error) {
	if err := kv.checkPessimisticLock(&p); err != nil {
		return nil, err
	}
	if err := kv.times.check(ctx, max(p.Start, p.ForUpdate, max(p.MinCommit, 1)-1)); err != nil {
		return nil, err
	}
	// The request is a read at ForUpdate, and a key that it has read may be left without a lock. It
	// need not look for flights, because they hold the latches of their keys.
	if err := kv.raiseMaxTS(ctx, ref, max(p.Start, p.ForUpdate)); err != nil {
		return nil, err
	}

	l := &locking{kv: kv, request: &p, waiter: w, results: make([]percolator.LockResult, len(p.Keys))}
	order := make([]int, len(p.Keys))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(a, b int) int { return bytes.Compare(p.Keys[a].Key, p.Keys[b].Key) })
	if err := l.run(ctx, ref, order); err != nil {
		return nil, err
	}
	return l.results, nil
}

func (kv *KV) checkPessimisticLock(p *percolator.PessimisticLock) error {
	if err := checkStart(p.Start); err != nil {
		return err
	}
	if err := request.CheckPromotion(kv.catalog(), p.Start); err != nil {
		return err
	}
	if err := kv.limits.CheckKey(p.Primary); err != nil {
		return request.Invalidf("primary lock: %v", err)
	}
	size := 0
	for _, k := range p.Keys {
		if err := kv.limits.CheckKey(k.Key); err != nil {
			return err
		}
		size += len(k.Key)
	}
	switch {
	case len(p.Keys) == 0:
		return request.Invalidf("a pessimistic lock needs a key")
	case p.ForUpdate == 0 || p.ForUpdate == percolator.Newest:
		return request.Invalidf("%d is not the for_update_ts of a pessimistic lock", p.ForUpdate)
	case p.OnlyIfExists && !p.ReturnValues:
		return request.Invalidf("lock_only_if_exists needs return_values")
	case p.Force && len(p.Keys) > 1:
		return request.Invalidf("the wake-up mode ForceLock takes one key, not %d", len(p.Keys))
	case size > kv.limits.BatchBytes:
		return request.Invalidf("pessimistic lock of %d bytes of keys is larger than %d: send fewer keys at once", size, kv.limits.BatchBytes)
	}
	return checkPrimaryCopies(len(p.Keys), p.Primary)
}

// locking is one call of KV.PessimisticLock. Its methods name keys by their indexes in the request,
// sorted by key.
type locking struct {
	kv      *KV
	request *percolator.PessimisticLock
	waiter  *lockwait.Waiter
	results []percolator.LockResult
}

func (l *locking) run(ctx context.Context, ref region.Ref, all []int) error {
	write := func(c *command) error { return l.kv.execute(ctx, ref, c) }
	if l.fit(all) {
		if err := l.pass(all, false, write); !tooLarge(err) {
			return err
		}
	}
	err := l.pass(all, true, func(c *command) error {
		_, err := l.kv.rehearse(ctx, ref, c)
		return err
	})
	if err != nil {
		return err
	}
	return l.pass(all, true, write)
}

// pass serves all keys once, and limits the size of their values.
func (l *locking) pass(all []int, divide bool, serve func(*command) error) error {
	size := request.NewAnswer(l.kv.limits.AnswerBytes, l.kv.room)
	defer size.Done()
	piece := func(some []int) error { return serve(queueing(l.command(some, &size), l.waiter)) }
	if !divide {
		return piece(all)
	}
	// A resolver takes the other locks for abandoned while the primary key has none.
	primary := slices.IndexFunc(all, func(i int) bool { return bytes.Equal(l.request.Keys[i].Key, l.request.Primary) })
	return inPieces(all, primary, l.fit, piece)
}

func (l *locking) command(some []int, size *request.Answer) *command {
	keys := make([]percolator.Key, len(some))
	for n, i := range some {
		keys[n] = percolator.KeyOf(l.request.Keys[i].Key)
	}
	return &command{keys: keys, decide: func(d *draft) (err error) {
		// Other leaders can have committed only transactions that began before the region was settled.
		settled := l.kv.settler.settled(d.view.Region(), d.view.Term())
		d.reader.Unwritten = func(start uint64) bool { return settled != 0 && start > settled && d.writers.lacks(start) }
		for n, i := range some {
			l.results[i], err = l.request.Key(d.reader, &d.writes, keys[n], l.request.Keys[i].NotExists)
			if err = l.checkOverdue(d, keys[n], &l.results[i], err); err != nil {
				return err
			}
			if l.request.ReturnValues || l.request.Force {
				if err := size.Add(nil, l.results[i].Value); err != nil {
					return err
				}
			}
		}
		return nil
	}}
}

// fit estimates whether one write can take the locks of some keys.
func (l *locking) fit(some []int) bool {
	size := len(some) * len(l.request.Primary)
	for _, i := range some {
		size += len(l.request.Keys[i].Key)
	}
	return len(some) <= l.kv.limits.WriteKeys/rowsOfKey && size <= l.kv.limits.BatchBytes
}

// PessimisticRollback removes the pessimistic locks that a transaction has taken up to forUpdate, on
// the given keys or, without keys, in the whole region. It leaves the locks of a prewrite, and
// writes no record.
func (kv *KV) PessimisticRollback(ctx context.Context, ref region.Ref, start, forUpdate uint64, users [][]byte) error {
	if err := checkStart(start); err != nil {
		return err
	}
	step := func(r *mvcc.Reader, w *mvcc.Writes, k percolator.Key, _, _ uint64) error {
		return percolator.PessimisticRollback(r, w, k, start, forUpdate)
	}
	if len(users) == 0 {
		return kv.resolveRegion(ctx, ref, Resolution{Start: start}, step)
	}
	users, err := kv.sortedKeys(kv.lockable(users))
	if err != nil {
		return err
	}
	return kv.resolve(ctx, ref, Resolution{Start: start}, users, step)
}
