package etcdstore

import (
	"context"
	"errors"
	"time"

	"golang.org/x/time/rate"

	"github.com/flotillakv/flotilla/internal/rpc/peerlink"
)

const (
	electionTick = time.Second

	// Gateways that cannot reach each other take over in turns of contestedTerm. A term that outlasts
	// contestedFor shows that all of them reach its sequencer.
	contestedTerm = 10 * time.Second
	contestedFor  = contestedTerm + 2*peerlink.Timeout + electionTick

	// lateResults is how long forwarded writes wait for a sequencer whose term has ended. Their
	// outcome is decided by then, but a sequencer that is cut off cannot find it out.
	lateResults = 3 * time.Second
)

// electionLoop connects a Store with the sequencer, and takes over if there is none that it can
// reach. A wrong decision costs only time, because every change of term is an entry of the journal.
type electionLoop struct {
	*Store
	warning rate.Sometimes
}

// Resign makes another gateway the sequencer, now and in the future. It does not wait for that.
func (s *Store) Resign() {
	s.resigned.Store(true)
	s.termChanged.raise()
}

func (l *electionLoop) run(ctx context.Context) {
	defer l.peers.register(l.Store)()
	l.warning.Interval = time.Minute

	for witnessed := false; ctx.Err() == nil; {
		st := l.current.Load()
		switch t := st.term(); {
		case st == nil:
			l.await(ctx, nil)
		case t.id == l.id:
			l.lead(ctx, t)
		case t.id == 0:
			l.takeOver(ctx, t, false)
		default:
			l.follow(ctx, t, witnessed)
		}
		witnessed = st != nil
	}
}

func (l *electionLoop) lasts(ctx context.Context, t term) bool {
	return ctx.Err() == nil && l.current.Load().term() == t
}

// await returns at the next tick, if the term may have changed, or when event is closed.
func (l *electionLoop) await(ctx context.Context, event <-chan struct{}) {
	select {
	case <-ctx.Done():
	case <-l.termChanged:
	case <-event:
	case <-time.After(electionTick):
	}
}

// lead returns when the Store's own term has ended.
func (l *electionLoop) lead(ctx context.Context, t term) {
	l.log.Info("gateway has become the sequencer of the keyspace")
	l.setRoute(t, nil)

	p := placement{Store: l.Store}
	for l.lasts(ctx, t) {
		// The next tick tries again after an error, which rounds report.
		if l.resigned.Load() {
			_ = l.endTerm(ctx, t, member{}, false)
		} else if next, found := p.successor(ctx, t); found {
			_ = l.endTerm(ctx, t, next, false)
		}
		l.await(ctx, nil)
	}
}

// follow returns when the term of another Store has ended. witnessed says that this Store was open
// when the term began, and so knows that its sequencer has been alive recently.
func (l *electionLoop) follow(ctx context.Context, t term, witnessed bool) {
	reached := false
	for l.lasts(ctx, t) {
		sub := l.peers.subscribe(l.Store, t)
		if l.use(ctx, t, sub) {
			reached = true
			defer time.AfterFunc(lateResults, sub.abandonWrites)
		}

		// Renewals have waited for this failure, here and in other gateways.
		why := context.Cause(sub.ctx)
		if reached && (sub.link.Overdue() || errors.Is(why, errNotServed)) {
			l.expiry.postpone()
		}
		l.setRoute(t, nil)
		sub.close()
		if !l.lasts(ctx, t) {
			return
		}

		// A sequencer that has ended the subscription is alive, and may only be slow.
		if reached && !errors.Is(why, errNotServed) {
			l.abandonLocks(ctx)
		}

		l.warning.Do(func() {
			l.log.Warn("gateway cannot reach the keyspace's sequencer: if that one is running, "+
				"check the firewall, its certificate and its server.advertise-addr", "addr", t.addr, "err", why)
		})
		if !reached && t.contested && l.termAge() < contestedTerm {
			l.await(ctx, nil)
		} else {
			l.takeOver(ctx, t, witnessed && !reached)
		}
	}
}

// use routes writes through a subscription until it or the term ends.
func (l *electionLoop) use(ctx context.Context, t term, sub *subscription) (accepted bool) {
	for slow := time.After(routeWait); l.lasts(ctx, t) && sub.ctx.Err() == nil; {
		select {
		case <-sub.accepted:
			accepted, slow = true, nil
			l.setRoute(t, sub)
			l.roundDue.raise() // for the entries that precede the first push
		case <-slow:
			l.setRoute(t, nil)
		case <-sub.ctx.Done():
		case <-l.termChanged:
		case <-ctx.Done():
		}
	}
	return accepted
}

func (l *electionLoop) takeOver(ctx context.Context, t term, contested bool) {
	l.setRoute(t, nil)
	if l.resigned.Load() || l.endTerm(ctx, t, member{l.id, l.peers.o.Addr}, contested) != nil {
		l.await(ctx, nil)
	}
}
