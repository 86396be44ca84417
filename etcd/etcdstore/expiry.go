package etcdstore

import (
	"context"
	"errors"
	"math"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/kv/client"
)

const (
	expiryTick    = 500 * time.Millisecond
	expiryLeases  = 2048 // in one step
	expiryWorkers = 256

	// lookAhead is how far a scan for leases that are due looks for the next one.
	lookAhead = time.Minute
)

// expiry decides when leases end. Times are Unix milliseconds.
type expiry struct {
	leaseClock
	ignoresDelays bool // set by tests that stop the clock, and expect exact deadlines on a slow machine

	mu sync.Mutex
	availability

	// No lease has a deadline below earliest. The index has a deleted row there for each renewal, which
	// a scan would have to pass.
	earliest int64
}

// noteChanges looks for new deadlines after a state has been published. See state.entriesSince.
func (x *expiry) noteChanges(added []*entry, complete bool) {
	if !complete {
		x.noteDeadline(0)
		return
	}

	for _, e := range added {
		for _, c := range e.changes {
			if c.row[0] == etcdrow.Due && c.value != nil {
				l, _ := decodeLease(c.value) // the scan reports a damaged row
				x.noteDeadline(l.deadline)
			}
		}
	}
}

func (x *expiry) noteDeadline(deadline int64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.earliest = min(x.earliest, deadline)
}

// takeEarliest returns where a scan must begin. The caller then notes where the next one must begin.
func (x *expiry) takeEarliest() (deadline int64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	deadline, x.earliest = x.earliest, math.MaxInt64
	return deadline
}

// expireLeases revokes the leases that are due. Stored deadlines are never early, so a Store that
// writes without the term acts on them too.
func (s *Store) expireLeases(ctx context.Context, _ *state) error {
	if !s.writesItself() {
		return nil
	}

	s.probeLinks()
	inMemory := s.expireInMemory(ctx)

	due, err := s.dueLeases(ctx)
	if err != nil {
		s.expiry.noteOutage()
		return err
	}
	return errors.Join(inMemory, s.expireEach(ctx, due, s.isOverdue))
}

func (s *Store) isOverdue(e *evaluation, l lease) bool { return s.endsByStoredDeadline(e.state, l) }

// endsByStoredDeadline reports whether a lease is due, and has no deadline in memory to decide that.
func (s *Store) endsByStoredDeadline(st *state, l lease) bool {
	inMemory := s.deadlines.with(st, l, func(*deadline) bool { return true })
	return !inMemory && !s.expiry.spares(l)
}

func (x *expiry) mayBeDue() bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.earliest < x.earliestTime()-commitAllowance.Milliseconds()
}

// dueLeases returns leases whose stored deadlines have passed.
func (s *Store) dueLeases(ctx context.Context) (due []lease, _ error) {
	if !s.expiry.mayBeDue() {
		return nil, nil
	}

	asked := s.expiry.now()
	fresh, err := s.kv.Now(ctx)
	if err != nil {
		return nil, err
	}
	s.expiry.observe(fresh, asked)
	now := s.expiry.earliestTime() - commitAllowance.Milliseconds()

	// In this order, a new deadline is either in the state, or noted for the next scan.
	from := s.expiry.takeEarliest()
	st := s.current.Load()
	if st == nil {
		return nil, nil
	}

	// Renewals need these rows too. Only the wait for the first one counts, since a backlog is no outage.
	responded := sync.OnceFunc(func() {
		if s.expiry.now().Sub(asked) > outage {
			s.expiry.noteOutage()
		}
	})
	defer responded()

	var damaged error
	horizon := now + lookAhead.Milliseconds()
	rows := client.Scan{From: rowKey(etcdrow.Due, from), To: rowKey(etcdrow.Due, horizon), Limit: 1}
	err = st.scan(ctx, s.kv, rows, func(_, value []byte) bool {
		responded()

		var l lease
		l, damaged = decodeLease(value)
		s.expiry.noteDeadline(l.deadline)
		if l.deadline >= now {
			return false
		}
		if s.endsByStoredDeadline(st, l) {
			due = append(due, l)
		}
		return damaged == nil && len(due) < expiryLeases
	})

	if err = errors.Join(err, damaged); err != nil {
		s.expiry.noteDeadline(from)
		return nil, err
	}
	s.expiry.noteDeadline(horizon)
	return due, nil
}

// expireEach revokes leases that were found to be due, unless they have changed since. Their writes
// ask isDue once more, because they may have waited as long as the renewals.
func (s *Store) expireEach(ctx context.Context, leases []lease, isDue func(*evaluation, lease) bool) error {
	var workers errgroup.Group
	workers.SetLimit(expiryWorkers)
	for _, l := range leases {
		workers.Go(func() error { return s.expire(ctx, l, isDue) })
	}
	return workers.Wait()
}

func (s *Store) expire(ctx context.Context, l lease, isDue func(*evaluation, lease) bool) error {
	var changed bool
	ended, err := serveRevoke(ctx, s, l.id, func(e *evaluation) (bool, error) {
		changed = e.lease(l.id) != l
		if changed || l.live() && s.mayMissRenewals() {
			return false, nil
		}
		return isDue(e, l) && e.revoke(l), nil
	})

	if err == nil && changed {
		s.deadlines.forget(l)
	}
	if ended {
		s.totals.expired.Add(1)
	}
	return err
}
