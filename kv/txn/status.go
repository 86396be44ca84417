package txn

import (
	"context"

	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// CheckStatus returns a transaction's status, and rolls it back if its lock has expired.
// It fails with NotFound, PrimaryMismatch or a store error.
func (kv *KV) CheckStatus(ctx context.Context, ref region.Ref, c percolator.CheckStatus) (s percolator.Status, err error) {
	for _, at := range []uint64{c.Start, c.Caller, c.Now} { // the check counts as a read at each
		if err := kv.noteRead(ctx, ref, at); err != nil {
			return s, err
		}
	}

	spared, err := kv.changeExpiring(ctx, ref, c.Start, c.Primary, c.Now, func(r *mvcc.Reader, w *mvcc.Writes, k percolator.Key, now uint64) error {
		check := c
		check.Now = now
		s, err = kv.steps.Status(&check, r, w, k)
		return err
	})
	if err != nil {
		return percolator.Status{}, err
	}

	if spared && s.Lock != nil {
		s.TTL = max(s.TTL, sparedTTL(c.Start, c.Now))
		s.Lock.Lock.TTL = s.TTL
	}
	return s, nil
}

// CheckSecondaries returns the state of an async commit on keys, and rolls the transaction
// back if it has not reached one of them.
func (kv *KV) CheckSecondaries(ctx context.Context, ref region.Ref, start uint64, users [][]byte) (s percolator.Secondaries, err error) {
	return kv.secondaries(ctx, ref, start, users, percolator.CheckSecondaries)
}

// ReadSecondaries is like CheckSecondaries, but fails with NotFound instead of writing a rollback.
func (kv *KV) ReadSecondaries(ctx context.Context, ref region.Ref, start uint64, users [][]byte) (percolator.Secondaries, error) {
	return kv.secondaries(ctx, ref, start, users, readSecondaries)
}

func readSecondaries(r *mvcc.Reader, _ *mvcc.Writes, keys []percolator.Key, start uint64) (percolator.Secondaries, error) {
	var discarded mvcc.Writes
	s, err := percolator.CheckSecondaries(r, &discarded, keys, start)
	if err == nil && discarded.Len() > 0 {
		err = &percolator.NotFound{Start: start, Primary: keys[0].User}
	}
	return s, err
}

type secondariesStep func(r *mvcc.Reader, w *mvcc.Writes, keys []percolator.Key, start uint64) (percolator.Secondaries, error)

func (kv *KV) secondaries(ctx context.Context, ref region.Ref, start uint64, users [][]byte, step secondariesStep) (s percolator.Secondaries, err error) {
	if err := checkStart(start); err != nil {
		return s, err
	}
	if err := kv.limits.CheckKeys(users); err != nil {
		return s, err
	}
	sorted, err := kv.sortedKeys(users)
	if err != nil {
		return s, err
	}
	if len(sorted) != len(users) { // the client would take fewer locks than keys for a rollback
		return s, request.Invalidf("a key occurs more than once")
	}
	if err := kv.noteRead(ctx, ref, start); err != nil {
		return s, err
	}
	size := request.NewAnswer(kv.limits.AnswerBytes, kv.room)
	defer size.Done()
	err = inPieces(sorted, noPrimary, kv.keysFit, func(users [][]byte) error {
		if s.Commit != 0 {
			return nil
		}
		found, err := kv.checkSecondaries(ctx, ref, start, encodeKeys(users), step)
		for i := 0; i < len(found.Locks) && err == nil; i++ {
			err = size.Add(found.Locks[i].Key, found.Locks[i].Lock.Primary)
		}
		s.Locks, s.Commit = append(s.Locks, found.Locks...), found.Commit
		return err
	})
	switch {
	case err != nil:
		return percolator.Secondaries{}, err
	case len(s.Locks) < len(users): // one piece has found the outcome
		s.Locks = nil
	}
	return s, nil
}

func (kv *KV) checkSecondaries(ctx context.Context, ref region.Ref, start uint64, keys []percolator.Key, step secondariesStep) (s percolator.Secondaries, err error) {
	if err := ctx.Err(); err != nil {
		return s, err
	}
	err = kv.change(ctx, ref, keys, func(r *mvcc.Reader, w *mvcc.Writes) error {
		s, err = step(r, w, keys, start)
		return err
	})
	return s, err
}

// Heartbeat extends the time to live of a transaction's primary lock to at least ttl
// milliseconds, and returns the result. It fails with NotFound if the lock is gone.
//
// It never asks the scheduler: the start of an existing lock has been checked.
func (kv *KV) Heartbeat(ctx context.Context, ref region.Ref, start uint64, primary []byte, ttl, minCommit uint64) (now uint64, err error) {
	if err := checkStart(start); err != nil {
		return 0, err
	}
	err = kv.changeKey(ctx, ref, primary, func(r *mvcc.Reader, w *mvcc.Writes, k percolator.Key) error {
		now, err = percolator.Heartbeat(r, w, k, start, ttl, minCommit)
		return err
	})
	return now, err
}
