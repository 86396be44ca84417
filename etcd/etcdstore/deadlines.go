package etcdstore

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/kv/client"
)

const (
	// A sequencer stores a deadline that is between one and two times leaseReserve too late. The
	// difference keeps leases that began together from being written together for ever.
	leaseReserve = 5 * time.Minute

	// A lease with a longer time to live gets its reserve only with a renewal, because many never have one.
	shortTTL = 60

	// maxDeadlines limits the leases with a reserve. Further ones are renewed through the journal.
	maxDeadlines = 1 << 18

	// A lease without a reserve gets a deadline in memory only while there are fewer than so many.
	// Further leases end by their stored deadlines.
	crowdedDeadlines = maxDeadlines / 2

	// shortTermMargin is the time that a sequencer may need to end a lease after its time.
	shortTermMargin = 5 * time.Second
)

// deadlines has the true deadlines of leases, on the monotonic clock. Only the sequencer has any. The
// package comment has the rules.
type deadlines struct {
	mu     sync.Mutex
	term   term // zero unless the Store keeps deadlines
	leases map[int64]*deadline

	// unread counts the times that the Store has missed changes of leases since it last read all of them.
	unread int
}

type deadline struct {
	stored   lease // the deadline applies only while the row has this value
	index    int64 // of a state that had this value
	storedAt int64 // the time of the entry that wrote this value, or 0 if that is unknown

	// The lease had so many milliseconds left at the moment since.
	left  int64
	since time.Time

	reserved  bool // renewals may stay in memory
	inherited bool // the Store has seen no renewal, and has assumed one

	// frozen is set once a write relies on the deadline. Its commit may be in progress or have an unknown
	// outcome, so the next renewal must follow it in the journal.
	frozen bool
}

// actual returns the lease with its true deadline. clock is now in Unix milliseconds.
func (d *deadline) actual(now time.Time, clock int64) lease {
	l := d.stored
	l.deadline = clock + d.left - now.Sub(d.since).Milliseconds()
	return l
}

// isOutrun reports whether a jump of the timestamps to a time may have made the stored deadline early.
func (d *deadline) isOutrun(jump int64) bool {
	return d.storedAt < jump && d.stored.deadline < jump+1000*d.stored.ttl
}

// hasReserve reports whether a stored deadline would cover a renewal at a time.
func (l lease) hasReserve(clock int64) bool { return l.deadline > clock+1000*l.ttl }

// with calls use if the table has a deadline for a lease of a state, and returns its result.
func (t *deadlines) with(st *state, l lease, use func(*deadline) bool) bool {
	t.mu.Lock()
	defer t.mu.Unlock()

	d := t.leases[l.id]
	return d != nil && d.stored == l && t.term == st.term() && use(d)
}

// add keeps a deadline unless there are too many. REQUIRES: t.mu.
func (t *deadlines) add(d *deadline) {
	if d.stored.live() && (d.reserved || len(t.leases) < crowdedDeadlines) {
		d.left = min(d.left, 1000*d.stored.ttl)
		t.leases[d.stored.id] = d
	}
}

// touch keeps leases from ending while their renewals wait. It promises nothing, and reports whether
// any of the leases can be renewed in memory.
func (t *deadlines) touch(ids []int64, now time.Time) (found bool) {
	t.mu.Lock()
	defer t.mu.Unlock()

	for _, id := range ids {
		if d := t.leases[id]; d != nil && d.renew(now) {
			found = true
		}
	}
	return found
}

func (d *deadline) renew(now time.Time) (inMemory bool) {
	if now.After(d.since) {
		d.since = now
	}
	d.left, d.inherited = 1000*d.stored.ttl, false
	return d.reserved && !d.frozen
}

// reserveFor returns the time that a write adds to the stored deadline of a lease.
func (e *evaluation) reserveFor(id int64) time.Duration {
	s, t := e.store, &e.store.deadlines
	t.mu.Lock()
	defer t.mu.Unlock()

	full := len(t.leases) >= maxDeadlines && t.leases[id] == nil
	if full || !s.sequences(e.state) || s.contested(e.state) {
		return 0
	}
	return leaseReserve + rand.N(leaseReserve)
}

// actual returns a lease with its true deadline, as far as the Store knows it.
func (e *evaluation) actual(l lease, clock int64) lease {
	actual := e.store.expiry.afterJump(l)
	e.store.deadlines.with(e.state, l, func(d *deadline) bool {
		actual = d.actual(e.store.expiry.now(), clock)
		return true
	})
	return actual
}

// noteLeases takes in a state before it is published. added has its new entries, or only the last
// ones unless complete is set.
func (s *Store) noteLeases(st *state, added []*entry, complete bool) {
	t := &s.deadlines
	t.mu.Lock()
	defer t.mu.Unlock()

	if !s.sequences(st) {
		t.term, t.leases, t.unread = term{}, nil, 0
		return
	}
	if t.term != st.term() {
		t.term, t.leases, complete = st.term(), make(map[int64]*deadline), false
	}
	if !complete {
		t.unread++
		return
	}

	for _, e := range added {
		for _, c := range e.changes {
			var id int64
			if c.row[0] != etcdrow.Lease || parseRowKey(c.row, &id) != nil {
				continue
			}

			delete(t.leases, id)
			if l, err := decodeLease(c.value); err == nil {
				written := s.expiry.timeOf(e.start)
				t.add(&deadline{
					stored: l, index: e.to.index, storedAt: written, left: l.deadline - written, since: s.expiry.now(),
					reserved: l.hasReserve(s.expiry.latestTime(e.start)),
				})
			}
		}
	}
}

// inheritLeases gives each lease the time until its stored deadline, but at most its time to live. So
// a lease with a reserve gets its full time, because another sequencer may have just renewed it.
func (s *Store) inheritLeases(ctx context.Context) error {
	t := &s.deadlines
	t.mu.Lock()
	own, unread := t.term, t.unread
	t.mu.Unlock()
	if unread == 0 {
		return nil
	}

	st := s.lastPublished()
	clock := s.expiry.latestTime(st.base.at)
	var leases []lease
	err := st.scan(ctx, s.kv, client.Prefix(rowKey(etcdrow.Lease)), func(_, value []byte) (more bool) {
		if l, err := decodeLease(value); err == nil && (l.hasReserve(clock) || len(leases) < crowdedDeadlines) {
			leases = append(leases, l)
		}
		return true
	})

	t.mu.Lock()
	defer t.mu.Unlock()
	if err != nil || t.term != own {
		return err
	}

	t.unread -= unread
	now, earliest := s.expiry.now(), s.expiry.earliestTime()
	for _, l := range leases {
		if d := t.leases[l.id]; d == nil || d.index < st.index && d.stored != l {
			t.add(&deadline{
				stored: l, index: st.index, left: s.expiry.afterJump(l).deadline - earliest, since: now,
				reserved: l.hasReserve(clock), inherited: l.hasReserve(clock),
			})
		}
	}
	return nil
}

// review returns the leases whose true deadlines have passed, and those whose true deadlines must be
// stored for the next sequencer:
//
//   - After a jump of the timestamps, that sequencer could take a lease for expired.
//   - Each new sequencer gives a lease with a reserve its full time. If sequencers change faster than
//     that, the lease would never expire.
func (t *deadlines) review(x *expiry) (due, unstable []lease) {
	t.mu.Lock()
	defer t.mu.Unlock()

	now, clock, jump := x.now(), x.earliestTime(), x.lastJump()
	lastTerm := t.term.began.Time().Sub(t.term.previous.Time()) - shortTermMargin
	for _, d := range t.leases {
		switch l := d.actual(now, clock); {
		case l.deadline < clock && !x.sparesAt(l, clock):
			due = append(due, d.stored)
		case d.inherited && (t.term.contested || int64(lastTerm.Seconds()) < 2*l.ttl), d.isOutrun(jump):
			unstable = append(unstable, d.stored)
		}
	}
	return due, unstable
}

// forget removes the deadline of a lease whose row is known to have changed.
func (t *deadlines) forget(l lease) {
	t.mu.Lock()
	defer t.mu.Unlock()

	if d := t.leases[l.id]; d != nil && d.stored == l {
		delete(t.leases, l.id)
	}
}

// expireInMemory revokes the leases whose true deadlines have passed.
func (s *Store) expireInMemory(ctx context.Context) error {
	err := s.inheritLeases(ctx)
	due, unstable := s.deadlines.review(&s.expiry)
	for some := range slices.Chunk(unstable, maxRenewals) {
		err = errors.Join(err, s.storeDeadlines(ctx, some))
	}

	return errors.Join(err, s.expireEach(ctx, due, func(e *evaluation, l lease) bool {
		return s.deadlines.with(e.state, l, func(d *deadline) bool {
			clock := s.expiry.earliestTime()
			ends := !s.expiry.sparesAt(d.actual(s.expiry.now(), clock), clock)
			d.frozen = d.frozen || ends
			return ends
		})
	}))
}

// storeDeadlines writes the true deadlines of leases. A lease keeps its reserve if it has been renewed
// in this term, unless a jump has used that up.
func (s *Store) storeDeadlines(ctx context.Context, leases []lease) error {
	var named namedRows
	for _, l := range leases {
		named.leases = append(named.leases, leaseRow(l.id))
	}

	_, err := serveWrite(ctx, s, named, func(e *evaluation) (struct{}, error) {
		clock, jump := s.expiry.latestTime(e.batch.entry.start), s.expiry.lastJump()
		for _, l := range leases {
			var actual lease
			freeze := func(d *deadline) bool {
				needed := d.inherited || d.isOutrun(jump)
				actual, d.frozen = d.actual(s.expiry.now(), clock), d.frozen || needed
				return needed
			}
			if e.lease(l.id) == l && s.deadlines.with(e.state, l, freeze) {
				e.replaceLease(l, actual)
			}
		}
		return struct{}{}, nil
	})
	return err
}
