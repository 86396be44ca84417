package etcdstore

import (
	"context"
	"sync"
)

// Head describes the end of the journal, as far as a Store knows it.
type Head struct {
	Revision  int64 // 0 until the first round has succeeded
	Compacted int64 // -1 until the first compaction

	// Err is set while rounds fail or hang. In etcd's terms, there is no leader then.
	Err error

	Changed <-chan struct{} // is closed when there is a different Head
}

// Head returns the result of the last round.
func (s *Store) Head() Head {
	s.head.mu.Lock()
	defer s.head.mu.Unlock()
	return s.head.last
}

// Sync returns a head that includes every write that was acknowledged before the call, by any store.
func (s *Store) Sync(ctx context.Context) (Head, error) {
	_, err := s.joinRound().wait(ctx)
	return s.Head(), err
}

// Follow makes the store look for the writes of others every 20 ms, until stop is called.
func (s *Store) Follow() (stop func()) {
	s.followers.Add(1)
	s.roundDue.raise()
	return sync.OnceFunc(func() { s.followers.Add(-1) })
}

type headPublisher struct {
	mu      sync.Mutex
	last    Head
	changed chan struct{}
}

// publish keeps the last revisions if st is nil.
func (p *headPublisher) publish(st *state, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()

	next := p.last
	next.Err = err
	if st != nil {
		next.Revision, next.Compacted = st.revision, st.compacted
	}
	if err == nil && next == p.last {
		return
	}

	if p.changed != nil {
		close(p.changed)
	}
	p.changed = make(chan struct{})
	next.Changed = p.changed
	p.last = next
}
