package gc

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/rpc/backoff"
	"github.com/flotillakv/flotilla/scheduler/gc/safepoint"
)

const (
	// tick is the longest time for which Run does not look at the clock, which may jump.
	tick = time.Second

	// maxPause is the longest pause before a round is tried again.
	maxPause = time.Minute

	// maxRequests limits the callers that wait for the next round.
	maxRequests = 64
)

var errStopped = errors.New("the scheduler stopped leading before the round ended")

// request is a caller that waits for a round.
type request struct {
	done env.Event
	err  error // set before done
}

// RunRound makes Run start a round, and returns its result. If ctx ends first, a round that has
// started goes on.
func (c *Collector) RunRound(ctx context.Context) error {
	if !c.o.Transactional() {
		return safepoint.Refuse(safepoint.Conflict, "the cluster holds no transactions, so it has no old versions to collect")
	}
	if c.unconfirmed.Load() {
		return errUnconfirmed
	}
	r := &request{done: env.NewEvent(c.o.Env)}
	if err := c.enqueue(r); err != nil {
		return err
	}
	if err := r.done.Wait(ctx); err != nil {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.requests = slices.DeleteFunc(c.requests, func(other *request) bool { return other == r })
		return err
	}
	return r.err
}

func (c *Collector) enqueue(r *request) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.stopped:
		return errStopped
	case len(c.requests) >= maxRequests:
		return safepoint.Refuse(safepoint.Conflict, "%d requests wait for the next round already", maxRequests)
	}
	c.requests = append(c.requests, r)
	c.wake()
	return nil
}

// schedule is what Run remembers between rounds.
type schedule struct {
	last  time.Time     // when the last full round began
	owed  bool          // a full round is due, or has failed
	tried time.Time     // when the last round ended
	pause time.Duration // after tried; 0 if that round left nothing to do
	gc    uint64        // the GC safe point when that round began

	// These are like last and owed, for the safe points of keyspaces.
	keyspacesLast time.Time
	keyspacesOwed bool
}

// Run runs rounds until ctx ends.
func (c *Collector) Run(ctx context.Context) {
	s := schedule{last: c.o.Env.Now()}
	if last := c.Points().LastRound; last != 0 {
		s.last = safepoint.Time(last)
	}
	s.keyspacesLast = s.last
	for stopped := false; !stopped; {
		asleep, wake := context.WithCancel(ctx)
		stopped = ctx.Err() != nil
		c.mu.Lock()
		requests := c.requests
		c.requests, c.wake, c.stopped = nil, wake, stopped
		c.mu.Unlock()
		err := errStopped
		if !stopped {
			err = c.step(ctx, &s, len(requests) > 0)
		}
		for _, r := range requests {
			r.err = err
			r.done.Wake()
		}
		_ = c.o.Env.Sleep(asleep, min(tick, c.Settings().Interval)) // an error means that it was woken
		wake()
	}
}

// step runs a round if one is requested or due.
func (c *Collector) step(ctx context.Context, s *schedule, requested bool) error {
	c.settle(ctx, s.last)
	if !c.o.Transactional() || c.unconfirmed.Load() {
		return nil
	}
	// Distances are absolute, so that a clock that steps back does not stop the rounds.
	now, points, set := c.o.Env.Now(), c.Points(), c.Settings()
	s.owed = s.owed || requested || set.Enabled && now.Sub(s.last).Abs() >= set.Interval
	s.keyspacesOwed = s.keyspacesOwed || s.owed || set.Enabled && now.Sub(s.keyspacesLast).Abs() >= c.keyspaceInterval()
	failing := c.Progress().Failures > 0
	rested := now.Sub(s.tried).Abs() >= s.pause
	switch {
	case requested:
	case failing && !rested:
		return nil
	case !failing && !s.keyspacesOwed && !(points.AwaitsLocks() && (rested || points.GC > s.gc)):
		return nil
	}
	c.began()
	err := c.runOwed(ctx, s, now)
	if ctx.Err() != nil {
		return errStopped
	}
	c.ended(err)
	s.tried, s.gc = c.o.Env.Now(), points.GC
	s.pause = backoff.Double(s.pause, tick, min(maxPause, set.Interval))
	if err == nil && !c.Points().AwaitsLocks() {
		s.pause = 0
	}
	return err
}

// runOwed runs the cluster's part of a round, the keyspaces' part, or both. The second is due more
// often. It then leaves the cluster's safe point alone, whose every move makes the stores scan.
func (c *Collector) runOwed(ctx context.Context, s *schedule, now time.Time) error {
	if s.owed || !s.keyspacesOwed || c.Points().AwaitsLocks() {
		if err := c.round(ctx, s.owed); err != nil {
			return err
		}
	}
	if s.owed {
		s.last, s.owed = now, false
	}

	if s.keyspacesOwed {
		if err := c.advanceKeyspaces(ctx); err != nil {
			return err
		}
		s.keyspacesLast, s.keyspacesOwed = now, false
	}
	return nil
}

// settle writes the state if the last write has an unknown outcome. It also stores when the
// first interval began, so that a scheduler that often restarts still collects.
func (c *Collector) settle(ctx context.Context, began time.Time) {
	c.mu.Lock()
	unsure := c.unsure
	c.mu.Unlock()
	first := c.Points().LastRound == 0 && c.o.Transactional()
	if !unsure && !first {
		return
	}
	_, _ = c.Change(ctx, func(s *safepoint.State, _ uint64) error { // the next step tries again
		if first {
			s.LastRound = safepoint.Timestamp(began)
		}
		return nil
	})
}

func (c *Collector) began() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.progress.Running = true
}

// ended reports the result of a round.
func (c *Collector) ended(err error) {
	var p Progress
	if err == nil {
		points := c.Points()
		c.o.Logger.Debug("garbage collection round ended", "txn_safe_point", points.Txn, "collect_point", points.CollectPoint())
	} else {
		if p = c.Progress(); p.Failures == 0 {
			p.FailingSince = c.o.Env.Now()
		}
		p.Running, p.Failures, p.Failure = false, p.Failures+1, err.Error()
		c.o.Logger.Warn("garbage collection round failed, and will be retried", "failures", p.Failures, "err", err)
	}
	c.mu.Lock()
	c.progress = p
	c.mu.Unlock()
	if c.o.Ended != nil {
		c.o.Ended(err)
	}
}
