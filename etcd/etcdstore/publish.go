package etcdstore

import (
	"slices"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/internal/pb/sequencerpb"
	"github.com/flotillakv/flotilla/kv/client"
)

const (
	// maxPushBytes limits a pushed entry, and those that wait for a gap to be filled.
	maxPushBytes = 8 << 20

	maxEarlyEntries = 256
)

// publisher orders the changes of a Store's state. Committed entries come from its writer, from its
// rounds and from the sequencer, often from two of them. Its mutex is never held during a request.
type publisher struct {
	mu        sync.Mutex
	published *state   // kept during an outage, to detect a journal that has gone back
	early     []*entry // pushed entries that follow a gap

	subscribers []subscriber
	lastLeft    time.Time
	informed    bool // a subscriber has reported its outages
}

// lastPublished returns the latest state, also if the keyspace cannot be served.
func (s *Store) lastPublished() *state {
	s.publisher.mu.Lock()
	defer s.publisher.mu.Unlock()
	return s.publisher.published
}

// update replaces the current state, which may be nil, by the result of change, and returns that.
func (s *Store) update(change func(*state) *state) *state {
	p := &s.publisher
	p.mu.Lock()
	defer p.mu.Unlock()

	last := s.current.Load()
	st := change(last)
	if st != nil && len(p.early) > 0 {
		st = st.followedBy(p.early...)
		p.early = slices.DeleteFunc(p.early, func(e *entry) bool {
			return e.from.index <= st.index || e.history != st.base.history.id
		})
	}

	if st != last {
		s.publish(last, st)
	}
	return st
}

func (s *Store) publish(last, st *state) {
	s.countTail(st, +1)
	s.countTail(last, -1)
	if st == nil {
		s.current.Store(nil)
		s.termChanged.raise()
		return
	}

	if t := st.term(); last == nil || t != last.term() {
		s.termBegan.set(time.Now().Add(-max(st.base.at.Time().Sub(t.began.Time()), 0)))
		defer s.expiryDue.raise()
		defer s.termChanged.raise()
	}

	// The deadlines come first, because a write that sees the state relies on them.
	added, complete := st.entriesSince(last)
	s.noteLeases(st, added, complete)
	s.current.Store(st)
	s.publisher.published = st

	s.push(added)
	s.head.setState(st)
	s.expiry.noteChanges(added, complete)
	if st.size > s.tailLimit()/2 {
		s.foldDue.raise()
	}
}

// push sends entries to the subscribers. It precedes the results of their writes on each link.
func (s *Store) push(entries []*entry) {
	if s.links != nil {
		return // its entries may belong to a sequencer in the same process
	}

	for _, e := range entries {
		for _, sub := range s.publisher.subscribers {
			sub.push(e)
		}
		e.encoded = nil
	}
}

// receiveEntry applies an entry that was pushed on a link.
func (s *Store) receiveEntry(m *sequencerpb.Entry) {
	e, err := decodeEntry(position{m.Revision, m.Index}, m.Encoded)
	if err != nil {
		s.roundDue.raise()
		return
	}

	e.previous = client.Timestamp(m.Previous)
	s.receive(e)
}

// receive applies a pushed entry. If that does not continue the state, a round finds out why.
func (s *Store) receive(e *entry) {
	// The entry waits for that round. Otherwise each round would end with a new gap under load.
	st := s.update(func(st *state) *state {
		p := &s.publisher
		if st != nil && st.size <= 2*maxTailBytes && len(p.early) < maxEarlyEntries && sizeOf(p.early) < maxPushBytes {
			p.early = append(p.early, e)
		}
		return st
	})
	if st == nil || st.index < e.to.index || st.base.history.id != e.history {
		s.roundDue.raise()
	}
}
