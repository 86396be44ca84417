package etcdstore

import "github.com/flotillakv/flotilla/internal/pb/sequencerpb"

// localSubscription connects a gateway's Store with a sequencer in the same process. Calls and entries
// pass between them as they are.
type localSubscription struct {
	store, sequencer *Store
	ended            chan error
}

// subscribeLocally returns nil unless a store in this process is the keyspace's sequencer.
func (p *Links) subscribeLocally(s *Store, request *sequencerpb.Subscribe) *localSubscription {
	var q *Sequencers
	if p.o.Local != nil {
		q = p.o.Local()
	}
	if q == nil {
		return nil
	}

	sub := &localSubscription{store: s, ended: make(chan error, 1)}
	var err error
	if sub.sequencer, err = q.subscribe(request, sub); err != nil {
		return nil
	}
	s.expiry.adoptAvailability(sub.sequencer.expiry.availableFor())
	return sub
}

func (sub *localSubscription) push(e *entry) { sub.store.receive(e) }
func (sub *localSubscription) end(why error) { sub.ended <- why }

// confirm returns the gateway's state if the sequencer's lease shows that it is the latest, or nil.
func (sub *localSubscription) confirm() *state {
	same := func(leased *state) *state {
		if leased == nil {
			return nil
		}
		return sub.store.stateEndingWith(leased.index, uint64(leased.lastEntry.start))
	}

	leased := sub.sequencer.leasedState()
	if st := same(leased); st != nil || leased == nil {
		return st
	}

	// An entry is being published.
	sub.sequencer.publisher.mu.Lock()
	defer sub.sequencer.publisher.mu.Unlock()
	return same(sub.sequencer.current.Load())
}
