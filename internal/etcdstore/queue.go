package etcdstore

import (
	"context"
	"slices"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// maxWaitingWrites is above the number of calls that a gateway admits.
const maxWaitingWrites = 16384

// queue holds the requests that wait for a round.
type queue struct {
	mu     sync.Mutex
	reads  *barrier // nil if no read waits
	writes []*write
	closed bool
}

// barrier is shared by the reads that wait for one round.
type barrier struct {
	done  chan struct{}
	state *state
	err   error
}

func (b *barrier) release(st *state, err error) {
	if b != nil {
		b.state, b.err = st, err
		close(b.done)
	}
}

func (b *barrier) wait(ctx context.Context) (*state, error) {
	select {
	case <-b.done:
		return b.state, b.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// write is a request that may change rows. Rounds evaluate it until one of them commits.
type write struct {
	*evaluation
	evaluate func(*evaluation) error
	queued   time.Time

	// mu is held during an evaluation, so that the caller can wait for its end before it gives up.
	mu   sync.Mutex
	err  error
	done chan struct{}
}

// finishWrites responds to writes: with err, or if that is nil with the results of their evaluations.
func finishWrites(writes []*write, err error) {
	for _, w := range writes {
		if err != nil {
			w.err = err
		}
		close(w.done)
	}
}

// joinRound returns the barrier of a round that begins after the call.
func (s *Store) joinRound() *barrier {
	q := &s.queue
	q.mu.Lock()
	defer q.mu.Unlock()

	if q.reads == nil {
		q.reads = &barrier{done: make(chan struct{})}
		s.roundDue.raise()
	}
	return q.reads
}

// submit queues a write and waits for its result.
func (s *Store) submit(e *evaluation, evaluate func(*evaluation) error) error {
	w := &write{evaluation: e, evaluate: evaluate, queued: time.Now(), done: make(chan struct{})}
	if err := s.queue.add(w); err != nil {
		return err
	}
	s.roundDue.raise()

	select {
	case <-w.done:
		return w.err
	case <-e.ctx.Done():
		w.mu.Lock()
		defer w.mu.Unlock()
		w.evaluate, e.fetched.values = nil, nil // the queue keeps w while a round hangs
		return e.ctx.Err()
	}
}

func (q *queue) add(w *write) error {
	q.mu.Lock()
	defer q.mu.Unlock()

	switch {
	case q.closed:
		return rpctypes.ErrGRPCStopped
	case len(q.writes) >= maxWaitingWrites:
		return rpctypes.ErrGRPCRequestTooManyRequests
	}
	q.writes = append(q.writes, w)
	return nil
}

// take removes all requests from the queue.
func (q *queue) take() (reads *barrier, writes []*write) {
	q.mu.Lock()
	defer q.mu.Unlock()

	reads, writes = q.reads, q.writes
	q.reads, q.writes = nil, nil
	return reads, writes
}

// takeWrites removes the writes. It also takes back their call for a round, unless a read needs one.
func (s *Store) takeWrites() (writes []*write) {
	q := &s.queue
	q.mu.Lock()
	defer q.mu.Unlock()

	writes, q.writes = q.writes, nil
	if len(writes) > 0 && q.reads == nil {
		s.roundDue.clear()
	}
	return writes
}

// putBack returns writes to the front of the queue, except those whose callers have given up.
func (q *queue) putBack(writes []*write) {
	if len(writes) == 0 {
		return
	}

	q.mu.Lock()
	defer q.mu.Unlock()
	q.writes = slices.DeleteFunc(slices.Concat(writes, q.writes), func(w *write) bool { return w.ctx.Err() != nil })
}

// close fails all present and future requests. Rounds must have ended.
func (q *queue) close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		return
	}

	if q.reads == nil {
		q.reads = &barrier{done: make(chan struct{})}
	}
	q.reads.release(nil, rpctypes.ErrGRPCStopped)
	finishWrites(q.writes, rpctypes.ErrGRPCStopped)
	q.writes, q.closed = nil, true
}
