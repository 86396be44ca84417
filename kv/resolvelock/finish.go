package resolvelock

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/internal/rpc/backoff"
	"github.com/flotillakv/flotilla/kv/backend"
	kv "github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/raftstore/region"
)

const (
	// maxFinishers limits the deletions that have their own connections at once.
	maxFinishers = 32

	lockBatch = 256

	// The pause between two looks at a live transaction doubles from the first to the last.
	firstPause, lastPause = 5 * time.Millisecond, 500 * time.Millisecond
)

// A Finisher ends the transactions that have written to a range, before the range is deleted.
//
// The outcome of a lock anywhere in the cluster may depend on a row of the range: that of its
// primary key, or of a secondary key of async commit. Without that row, a reader would roll back the
// lock of a committed transaction. The steps are:
//
//  1. It ends the prewritten locks in the range, and waits for live transactions.
//  2. It lists the locks of the whole cluster. A transaction writes all its locks before it commits,
//     so an earlier list will do if no commit in the range is newer. A store therefore visits the
//     regions once for a deletion, however many of them the deletion covers.
//  3. It ends the listed locks of the transactions that have a row in the range.
//
// The caller keeps new prewrites out of the range, from before step 1 until the rows are deleted.
type Finisher struct {
	o       Options
	regions backend.Backend
	turns   *env.Slots

	listing *env.Slots // its one slot guards list
	list    *lockList
}

// NewFinisher returns the Finisher for the regions of a store.
func NewFinisher(o Options, regions backend.Backend) *Finisher {
	return &Finisher{o: o, regions: regions, turns: env.NewSlots(env.Real(), maxFinishers), listing: env.NewSlots(env.Real(), 1)}
}

// Finish implements server.Options.BeforeDeleteRange. After region.Busy, the next call continues
// the work.
func (f *Finisher) Finish(ctx context.Context, ref region.Ref, start, end []byte) error {
	rows := rowsOf(f.regions, ref, start, end)
	locked, err := rows.locked(ctx)
	if err == nil && locked {
		err = f.asClient(ctx, ref, func(ctx context.Context, c *kv.Client, _ kv.Timestamp) error {
			return endLocks(ctx, c, &span{from: start, to: end}, ^kv.Timestamp(0))
		})
	}
	if err != nil {
		return err
	}

	newest, err := rows.newestCommit(ctx)
	if err != nil || newest == 0 {
		return err
	}

	var list *lockList
	err = f.asClient(ctx, ref, func(ctx context.Context, c *kv.Client, now kv.Timestamp) (err error) {
		list, err = f.listLocks(ctx, c, newest, now)
		return err
	})
	if err != nil {
		return err
	}

	spans, err := list.spansOf(ctx, rows, newest)
	if err != nil || len(spans) == 0 {
		return err
	}
	return f.asClient(ctx, ref, func(ctx context.Context, c *kv.Client, now kv.Timestamp) error {
		for _, s := range spans {
			if err := endLocks(ctx, c, s, now); err != nil {
				return err
			}
		}
		return nil
	})
}

// obstacle is why a range cannot be deleted yet. Only the reason is shown to the caller, because the
// cause may name the keys of other keyspaces.
type obstacle struct {
	reason string
	cause  error
}

func (o *obstacle) Error() string { return fmt.Sprintf("%s: %v", o.reason, o.cause) }

// asClient runs a step with a client and a new timestamp. It returns any failure as region.Busy,
// after which clients repeat their request.
func (f *Finisher) asClient(ctx context.Context, ref region.Ref, step func(context.Context, *kv.Client, kv.Timestamp) error) error {
	busy := func(reason string) error {
		return &region.Busy{Region: ref.Region, Reason: "cannot delete a range " + reason}
	}
	ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
	defer cancel()
	if f.turns.Acquire(ctx) != nil {
		return busy("while many other deletions wait")
	}
	defer f.turns.Release()

	now, err := f.o.Timestamp(ctx)
	if err != nil {
		return busy("while the scheduler does not respond")
	}

	c := f.o.newClient()
	defer c.Close()
	if err = step(ctx, c, kv.Timestamp(now)); err == nil {
		return nil
	}

	f.o.Logger.Debug("a range cannot be deleted yet", "region", ref.Region, "err", err)
	if o, ok := errors.AsType[*obstacle](err); ok {
		return busy(o.reason)
	}
	return busy("until all regions have listed their locks: repeat the call, and see flotilla status")
}

// endLocks returns when a span has no prewritten lock that began by upTo.
func endLocks(ctx context.Context, c *kv.Client, s *span, upTo kv.Timestamp) error {
	var batch []kv.Lock
	for l, err := range c.Locks(ctx, s.from, s.to, upTo) {
		if err != nil {
			return err
		}
		if !l.Pessimistic && (s.start == 0 || l.Start == s.start) {
			batch = append(batch, l)
		}
		if len(batch) == lockBatch {
			if err := awaitEnd(ctx, c, batch); err != nil {
				return err
			}
			batch = nil
		}
	}
	if err := awaitEnd(ctx, c, batch); err != nil {
		return err
	}

	s.ended.Store(true)
	return nil
}

// awaitEnd resolves locks until none belongs to a live transaction.
func awaitEnd(ctx context.Context, c *kv.Client, locks []kv.Lock) error {
	pause := backoff.Backoff{First: firstPause, Max: lastPause}
	for len(locks) > 0 {
		alive, err := c.Internal().ResolveLocks(ctx, locks)
		if err == nil && alive == 0 {
			break
		}
		if err == nil {
			err = pause.Sleep(ctx, env.Real())
		}
		if err == nil {
			locks, err = remaining(ctx, c, locks)
		}
		if err != nil {
			return &obstacle{"until the transactions that wrote there have ended: see flotilla txn locks and flotilla status", err}
		}
	}
	return nil
}

// remaining returns the locks that the transactions of some sorted locks still hold among those
// keys. Their status alone would not do: the deletion in another region may have ended them and
// removed their primary key, after which they appear alive until they expire.
func remaining(ctx context.Context, c *kv.Client, locks []kv.Lock) (left []kv.Lock, _ error) {
	held := map[string]kv.Timestamp{}
	for _, l := range locks {
		held[string(l.Key)] = l.Start
	}

	for l, err := range c.Locks(ctx, locks[0].Key, base.NextKey(locks[len(locks)-1].Key), ^kv.Timestamp(0)) {
		if err != nil {
			return nil, err
		}
		if held[string(l.Key)] == l.Start {
			left = append(left, l)
		}
	}
	return left, nil
}
