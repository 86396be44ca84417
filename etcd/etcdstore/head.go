package etcdstore

import (
	"cmp"
	"context"
	"sync"
	"time"
)

// stallTimeout is the time after which Head reports a round or a commit that hangs.
const stallTimeout = 3 * time.Second

// Head describes the end of the journal, as far as a Store knows it.
type Head struct {
	Revision  int64 // 0 until the first round has succeeded
	Compacted int64 // -1 until the first compaction

	Summary Summary // nil unless the last compaction was automatic

	// Err is set while rounds fail, rounds or commits hang, or no sequencer takes the writes. In etcd's
	// terms, there is no leader then.
	Err error

	Changed <-chan struct{} // is closed when there is a different Head
}

// Summary describes the changes below the compacted revision.
type Summary interface {
	// Unchanged reports whether it is certain that no key in [key, end) has such a change from a
	// revision on. An empty end means no bound.
	Unchanged(key, end string, since int64) bool
}

// CanSkipCompacted reports whether a watch of the keys in [key, end), whose next revision is below
// the compacted one, may continue there: it misses no event, and no client has compacted past it.
func (h Head) CanSkipCompacted(key, end string, next int64) bool {
	return h.Summary != nil && h.Summary.Unchanged(key, end, next)
}

// Head returns what the Store knows without asking the cluster.
func (s *Store) Head() Head {
	s.head.mu.Lock()
	defer s.head.mu.Unlock()
	return s.head.last
}

// Sync returns a head that includes every write that was acknowledged before the call, by any store.
func (s *Store) Sync(ctx context.Context) (Head, error) {
	_, err := s.confirm().wait(ctx)

	// The lease can confirm a state that is being published, and that the head does not show yet.
	s.publisher.mu.Lock()
	defer s.publisher.mu.Unlock()
	return s.Head(), err
}

// Follow makes the Store look every 20 ms for writes that nobody pushes to it, until stop is called.
func (s *Store) Follow() (stop func()) {
	if s.followers.Add(1) == 1 && !s.subscribed() {
		s.roundDue.raise()
	}
	return sync.OnceFunc(func() { s.followers.Add(-1) })
}

// loop names a part of a Store that can fail by itself.
type loop int

const (
	roundLoop loop = iota
	writerLoop
	pipelineLoop
	subscriptionLoop
	sequencerLoop
	loopCount
)

// watchForStall reports a step of a loop that hangs. The loop calls finished with the step's result.
func (s *Store) watchForStall(l loop) (finished func(error)) {
	reported := make(chan struct{})
	stall := time.AfterFunc(stallTimeout, func() {
		defer close(reported)
		s.report(l, errStalled)
	})

	return func(err error) {
		if !stall.Stop() {
			<-reported
		}
		s.report(l, err)
	}
}

type headPublisher struct {
	mu      sync.Mutex
	last    Head
	errs    [loopCount]error
	changed chan struct{}
}

func (p *headPublisher) setState(st *state) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.last.Revision != st.revision || p.last.Compacted != st.compacted {
		p.last.Revision, p.last.Compacted, p.last.Summary = st.revision, st.compacted, nil
		if s := st.summary(); s != nil {
			p.last.Summary = s
		}
		p.announce()
	}
}

func (p *headPublisher) setError(l loop, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if err != nil || p.errs[l] != nil {
		p.errs[l] = err
		p.last.Err = cmp.Or(p.errs[:]...)
		p.announce()
	}
}

func (p *headPublisher) announce() {
	if p.changed != nil {
		close(p.changed)
	}
	p.changed = make(chan struct{})
	p.last.Changed = p.changed
}
