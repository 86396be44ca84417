package etcdstore

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// maxWaitingWrites is above the number of calls that a gateway admits, including forwarded ones.
const maxWaitingWrites = 32768

// priority orders the waiting writes.
type priority int

const (
	urgent priority = iota // renewals and changes of term
	ordinary
	priorities
)

// queue holds the requests that wait for a round or a commit.
type queue struct {
	mu     sync.Mutex
	reads  *barrier // nil if no read waits
	writes [priorities][]*write
	closed error

	expected int
	gathered signal // raised when so many writes wait

	// These describe the last batch.
	urgentLeft, yielded bool
}

// barrier is shared by the reads that wait for one round, or for one answer of the sequencer.
type barrier struct {
	done  chan struct{}
	state *state
	err   error
}

func newBarrier() *barrier { return &barrier{done: make(chan struct{})} }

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

// write is a request that may change rows. The writer evaluates it again after each conflict.
type write struct {
	*evaluation
	evaluate   func(*evaluation) error
	priority   priority
	queued     time.Time
	afterRound uint64 // the number of rounds that had begun by then

	// mu is held during an evaluation, so that the caller can wait for its end before it gives up.
	mu   sync.Mutex
	err  error
	done chan struct{}
}

// firstQueued returns since when the oldest of some writes has waited. REQUIRES: there is a write.
func firstQueued(writes []*write) time.Time {
	return slices.MinFunc(writes, func(a, b *write) int { return a.queued.Compare(b.queued) }).queued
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
		q.reads = newBarrier()
		s.roundDue.raise()
	}
	return q.reads
}

// submit queues a write and waits for its result.
func (s *Store) submit(e *evaluation, p priority, evaluate func(*evaluation) error) error {
	w := &write{
		evaluation: e, evaluate: evaluate, priority: p,
		queued: time.Now(), afterRound: s.totals.rounds.Load(), done: make(chan struct{}),
	}
	if err := s.queue.add(w); err != nil {
		return err
	}
	s.writeDue.raise()

	select {
	case <-w.done:
		return w.err
	case <-e.ctx.Done():
		w.mu.Lock()
		defer w.mu.Unlock()
		w.evaluate, e.fetched.values, e.fetched.ranges = nil, nil, nil // the queue keeps w while a round hangs
		return e.ctx.Err()
	}
}

func (q *queue) add(w *write) error {
	q.mu.Lock()
	defer q.mu.Unlock()

	switch {
	case q.closed != nil:
		return q.closed
	case len(q.writes[w.priority]) >= maxWaitingWrites:
		return rpctypes.ErrGRPCRequestTooManyRequests
	}
	q.writes[w.priority] = append(q.writes[w.priority], w)
	q.checkGathered()
	return nil
}

// whenWaiting returns a signal that is raised once so many writes wait. It replaces the last one.
func (q *queue) whenWaiting(writes int) signal {
	q.mu.Lock()
	defer q.mu.Unlock()

	q.expected, q.gathered = writes, make(signal, 1)
	q.checkGathered()
	return q.gathered
}

func (q *queue) checkGathered() {
	if len(q.writes[urgent])+len(q.writes[ordinary]) >= q.expected {
		q.gathered.raise()
	}
}

func (q *queue) takeReads() (reads *barrier) {
	q.mu.Lock()
	defer q.mu.Unlock()

	if q.closed == nil {
		reads, q.reads = q.reads, nil
	}
	return reads
}

func (q *queue) hasWrites() bool { return q.waitingWrites() > 0 }

func (q *queue) waitingWrites() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.writes[urgent]) + len(q.writes[ordinary])
}

// takeWrites removes all writes, and returns the urgent ones first. If those have filled the last
// entry, the others come first, so that a flood of renewals cannot keep them out.
func (q *queue) takeWrites() (writes []*write) {
	q.mu.Lock()
	defer q.mu.Unlock()

	writes = q.writes[ordinary]
	q.yielded = q.urgentLeft && !q.yielded
	if q.yielded {
		writes = append(writes, q.writes[urgent]...)
	} else {
		writes = slices.Insert(writes, 0, q.writes[urgent]...)
	}

	q.urgentLeft = false
	clear(q.writes[:])
	return writes
}

func (q *queue) hasUrgentWrites() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.writes[urgent]) > 0
}

func (q *queue) takeUrgentWrites() (writes []*write) {
	q.mu.Lock()
	defer q.mu.Unlock()

	writes, q.writes[urgent] = q.writes[urgent], nil
	return writes
}

// putBack returns writes to the front of the queue, except those whose callers have given up.
func (q *queue) putBack(writes []*write) {
	if len(writes) == 0 {
		return
	}

	q.mu.Lock()
	defer q.mu.Unlock()

	if q.closed != nil {
		finishWrites(writes, q.closed)
		return
	}

	q.urgentLeft = writes[0].priority == urgent
	writes = slices.Concat(writes, q.writes[urgent], q.writes[ordinary])
	clear(q.writes[:])
	for _, w := range writes {
		if w.ctx.Err() == nil {
			q.writes[w.priority] = append(q.writes[w.priority], w)
		}
	}
}

// reject removes some writes, and fails them.
func (q *queue) reject(err error, selected func(*write) bool) {
	q.mu.Lock()
	defer q.mu.Unlock()

	for p := range q.writes {
		q.writes[p] = slices.DeleteFunc(q.writes[p], func(w *write) bool {
			rejected := selected(w)
			if rejected {
				w.err = cmp.Or(w.ctx.Err(), err)
				close(w.done)
			}
			return rejected
		})
	}
}

// close fails the requests that wait, and all that arrive or come back later.
func (q *queue) close(err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed != nil {
		return
	}

	if q.reads == nil {
		q.reads = newBarrier()
	}
	q.reads.release(nil, err)
	finishWrites(slices.Concat(q.writes[:]...), err)
	clear(q.writes[:])
	q.closed = err
}

func (q *queue) isClosed() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.closed != nil
}
