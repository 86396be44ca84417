package etcdstore

import (
	"slices"
	"time"
)

// subscriber is the sequencer's end of a subscription. Its methods are called with the publisher's
// mutex, and must not block.
type subscriber interface {
	push(*entry)
	end(why error) // is called at most once
}

// addSubscriber fails while the Store cannot serve the keyspace. available is the time for which the
// gateway's clients have been able to renew their leases, or 0 if the gateway does not know it.
func (s *Store) addSubscriber(sub subscriber, available time.Duration) error {
	p := &s.publisher
	p.mu.Lock()
	defer p.mu.Unlock()

	if err := s.Head().Err; err != nil {
		return err
	}

	// A change of leader is no outage by itself, or a balancer could keep an abandoned lease alive.
	switch {
	case time.Since(s.opened) > lateResults:
		if len(p.subscribers) == 0 {
			s.expiry.noteOutage()
		}
	case available > 0 && (!p.informed || available < s.expiry.availableFor()):
		s.expiry.adoptAvailability(available)
		p.informed = true
	}

	if len(p.subscribers) == 0 {
		s.expiry.postpone() // until the other gateways have delivered their renewals
	}
	p.subscribers = append(p.subscribers, sub)
	return nil
}

func (s *Store) removeSubscriber(sub subscriber) {
	p := &s.publisher
	p.mu.Lock()
	defer p.mu.Unlock()

	if i := slices.Index(p.subscribers, sub); i >= 0 {
		p.subscribers, p.lastLeft = slices.Delete(p.subscribers, i, i+1), time.Now()
	}
}

func (s *Store) listSubscribers() []subscriber {
	p := &s.publisher
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.subscribers)
}

// unusedFor returns how long the Store has had no subscriber.
func (s *Store) unusedFor() time.Duration {
	p := &s.publisher
	p.mu.Lock()
	defer p.mu.Unlock()

	if len(p.subscribers) > 0 {
		return 0
	}
	return min(time.Since(p.lastLeft), time.Since(s.opened))
}

// mayMissRenewals reports whether clients may be unable to reach this sequencer.
func (s *Store) mayMissRenewals() bool {
	return s.host != nil && (len(s.listSubscribers()) == 0 || s.host.mayMissRenewals())
}

// noteLifeTime takes the life time that a gateway reports.
func (s *Store) noteLifeTime(life time.Duration) {
	if life > 0 {
		s.reportedLifeTime.Store(int64(life))
	}
}

// report records whether one of the Store's loops works. If it does not, the subscribers get their
// waiting writes back, and look for the journal's leader again.
func (s *Store) report(l loop, err error) {
	s.head.setError(l, err)
	if err == nil || s.host == nil {
		return
	}

	p := &s.publisher
	p.mu.Lock()
	for _, sub := range p.subscribers {
		sub.end(err)
		p.lastLeft = time.Now()
	}
	p.subscribers = nil
	p.mu.Unlock()

	s.queue.reject(errDeclined, func(*write) bool { return true })
}
