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

	// shortTermMargin is the time that a sequencer may need to end a lease after its time.
	shortTermMargin = 5 * time.Second
)

// deadlines has the true deadlines of the leases whose stored ones are later. Only the sequencer of
// an upgraded keyspace has any. The package comment has the rules.
type deadlines struct {
	mu     sync.Mutex
	term   term // zero unless the Store keeps deadlines
	leases map[int64]*deadline

	// unread counts the times that the Store has missed changes of leases since it last read all of them.
	unread int
}

type deadline struct {
	stored  lease // the deadline applies only while the row has this value
	index   int64 // of a state that had this value
	renewed time.Time

	inherited bool // the Store has seen no renewal, and has assumed one

	// frozen is set once a write relies on renewed. Its commit may be in progress or have an unknown
	// outcome, so the next renewal must follow it in the journal.
	frozen bool
}

// actual returns the lease with its true deadline. clock is now in Unix milliseconds.
func (d *deadline) actual(now time.Time, clock int64) lease {
	l := d.stored
	l.deadline = clock - now.Sub(d.renewed).Milliseconds() + 1000*l.ttl
	return l
}

// hasReserve reports whether a stored deadline would cover a renewal at a time.
func (l lease) hasReserve(clock int64) bool { return l.deadline > clock+1000*l.ttl }

func (t *deadlines) count() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.leases)
}

// with calls use if the table has a deadline for a lease of a state, and returns its result.
func (t *deadlines) with(st *state, l lease, use func(*deadline) bool) bool {
	t.mu.Lock()
	defer t.mu.Unlock()

	d := t.leases[l.id]
	return d != nil && d.stored == l && t.term == st.term() && use(d)
}

// touch keeps leases from ending while their renewals wait for a round. It promises nothing.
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

func (d *deadline) renew(now time.Time) bool {
	if now.After(d.renewed) {
		d.renewed = now
	}
	d.inherited = false
	return !d.frozen
}

// reserveFor returns the time that a write adds to the stored deadline of a lease.
func (e *evaluation) reserveFor(id int64) time.Duration {
	s, t := e.store, &e.store.deadlines
	t.mu.Lock()
	defer t.mu.Unlock()

	full := len(t.leases) >= maxDeadlines && t.leases[id] == nil
	if full || !e.state.upgraded || !s.sequences(e.state) || s.contested(e.state) {
		return 0
	}
	return leaseReserve + rand.N(leaseReserve)
}

// actual returns a lease with its true deadline, as far as the Store knows it.
func (e *evaluation) actual(l lease, clock int64) lease {
	e.store.deadlines.with(e.state, l, func(d *deadline) bool {
		l = d.actual(e.store.expiry.now(), clock)
		return true
	})
	return l
}

// noteLeases takes in a state before it is published. added has its new entries, or only the last
// ones unless complete is set.
func (s *Store) noteLeases(st *state, added []*entry, complete bool) {
	t := &s.deadlines
	t.mu.Lock()
	defer t.mu.Unlock()

	if !st.upgraded || !s.sequences(st) {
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
			if l, err := decodeLease(c.value); err == nil && l.hasReserve(s.expiry.latestTime(e.start)) {
				t.leases[id] = &deadline{stored: l, index: e.to.index, renewed: s.expiry.now()}
			}
		}
	}
}

// inheritLeases gives the leases that have a reserve their full time, because another sequencer may
// have just renewed them.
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
		if l, err := decodeLease(value); err == nil && l.hasReserve(clock) {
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
	for _, l := range leases {
		if d := t.leases[l.id]; d == nil || d.index < st.index && d.stored != l {
			t.leases[l.id] = &deadline{stored: l, index: st.index, renewed: s.expiry.now(), inherited: true}
		}
	}
	return nil
}

// review returns the leases whose true deadlines have passed, and those whose true deadlines must be
// stored. That is so if terms are too short for a lease: each would give it its full time again.
func (t *deadlines) review(x *expiry) (due, unstable []lease) {
	t.mu.Lock()
	defer t.mu.Unlock()

	now := x.now()
	clock := now.UnixMilli()
	lastTerm := t.term.began.Time().Sub(t.term.previous.Time()) - shortTermMargin
	for _, d := range t.leases {
		switch l := d.actual(now, clock); {
		case l.deadline < clock && !x.spares(l):
			due = append(due, d.stored)
		case d.inherited && (t.term.contested || int64(lastTerm.Seconds()) < 2*l.ttl):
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
			now := s.expiry.now()
			ends := !s.expiry.spares(d.actual(now, now.UnixMilli()))
			d.frozen = d.frozen || ends
			return ends
		})
	}))
}

// storeDeadlines takes the reserve from those of the leases that have not been renewed in this term.
func (s *Store) storeDeadlines(ctx context.Context, leases []lease) error {
	var named namedRows
	for _, l := range leases {
		named.leases = append(named.leases, leaseRow(l.id))
	}

	_, err := serveWrite(ctx, s, named, func(e *evaluation) (struct{}, error) {
		clock := s.expiry.latestTime(e.batch.entry.start)
		for _, l := range leases {
			var actual lease
			freeze := func(d *deadline) bool {
				actual, d.frozen = d.actual(s.expiry.now(), clock), d.frozen || d.inherited
				return d.inherited
			}
			if e.lease(l.id) == l && s.deadlines.with(e.state, l, freeze) {
				e.replaceLease(l, actual)
			}
		}
		return struct{}{}, nil
	})
	return err
}
