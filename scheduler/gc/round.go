package gc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/scheduler/gc/safepoint"
)

// deadLocksLimit is the longest time for which the pass over young locks delays the next round.
const deadLocksLimit = time.Minute

// round runs the steps of the package comment. Unless it is full, it only ends the locks before a
// safe point that a client has chosen.
func (c *Collector) round(ctx context.Context, full bool) error {
	now, err := c.o.Timestamp(ctx)
	if err != nil {
		return err
	}
	r := safepoint.NewRound(now, c.Settings().Life)
	if !full {
		return c.endLocks(ctx, r, false, func(s *safepoint.State, spared uint64) { s.Spare(r, spared) })
	}
	err = c.advance(ctx, r)
	if err == nil {
		err = c.endOverdueBehindChains(ctx, r)
	}
	if err == nil || errors.As(err, new(stuck)) {
		c.endDeadLocks(ctx, r)
	}
	return err
}

// stuck is an error of Options.EndLocks that concerns single transactions, so that a pass over
// younger locks can still end those.
type stuck interface{ OthersEnded() }

// advance moves the safe points.
func (c *Collector) advance(ctx context.Context, r safepoint.Round) error {
	// A transaction that has used up its grace hides younger ones. The first turn ends it.
	for range 2 {
		alive, overdue, err := c.publish(ctx, r)
		if err != nil {
			return err
		}
		err = c.endLocks(ctx, r, overdue, func(s *safepoint.State, spared uint64) {
			s.Spare(r, cmp.Or(spared, alive))
			s.Finish(r)
		})
		if err != nil || !overdue {
			return err
		}
	}
	return nil
}

// publish chooses the transaction safe point and stores it. It returns the start of the live
// transaction that stopped it, or reports that the oldest live transaction is overdue.
func (c *Collector) publish(ctx context.Context, r safepoint.Round) (alive uint64, overdue bool, err error) {
	s := c.current()
	s.Expire(r.Now)
	target := s.Target(r)
	if target <= s.Txn {
		return 0, false, nil
	}
	if alive, err = c.o.EndLocks(ctx, target-1, 0); err != nil {
		return 0, false, fmt.Errorf("look for live transactions: %w", err)
	}
	published, err := c.Change(ctx, func(s *safepoint.State, _ uint64) error {
		s.Publish(r, target, alive)
		return nil
	})
	if err != nil {
		return 0, false, fmt.Errorf("publish the safe point: %w", err)
	}
	if alive != 0 && alive <= published.Overdue(r) {
		c.warnOverdue(alive)
		return 0, true, nil
	}
	return alive, false, nil
}

func (c *Collector) warnOverdue(start uint64) {
	c.o.Logger.Warn("a live transaction has held the safe point for too long, and is rolled back", "start", start, "limit", safepoint.Grace)
}

// endLocks ends the locks before the published safe point. It stores that together with the
// changes of then, which receives the start of the oldest transaction that was spared.
//
// With again it repeats a pass that an earlier round has made: a region without garbage has no
// floor, so a transaction may have written its locks there since.
func (c *Collector) endLocks(ctx context.Context, r safepoint.Round, again bool, then func(s *safepoint.State, spared uint64)) (err error) {
	published := c.current()
	upTo, spared := max(published.Txn, 1)-1, uint64(0)
	if again || upTo > published.LocksEnded {
		if spared, err = c.o.EndLocks(ctx, upTo, published.Overdue(r)); err != nil {
			return fmt.Errorf("end old locks: %w", err)
		}
	}
	_, err = c.Change(ctx, func(s *safepoint.State, _ uint64) error {
		s.EndedLocks(upTo, spared)
		then(s, spared)
		return nil
	})
	if err != nil {
		return fmt.Errorf("store the collect point: %w", err)
	}
	return nil
}

// endDeadLocks ends the locks of dead transactions of any age. Collection does not depend on that,
// so it stores nothing, and leaves to the next round what it cannot do.
func (c *Collector) endDeadLocks(ctx context.Context, r safepoint.Round) {
	limited, cancel := env.WithTimeout(ctx, c.o.Env, deadLocksLimit)
	defer cancel()
	if _, err := c.o.EndLocks(limited, r.Now, 0); err != nil && ctx.Err() == nil {
		c.o.Logger.Warn("some locks of dead transactions may remain until the next round of garbage collection", "err", err)
	}
}
