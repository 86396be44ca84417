package fair

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"
)

// activeFor is how long an application counts as present after a request.
const activeFor = 2 * time.Second

// Company tells whether more than one application is active. The zero value is ready for use.
type Company struct {
	last    atomic.Pointer[string]
	changed atomic.Pointer[time.Time] // when last was replaced
}

// Note records a request.
func (c *Company) Note(application string) {
	if last := c.last.Load(); last != nil && *last == application {
		return
	}
	if c.last.Swap(new(application)) != nil {
		c.changed.Store(new(time.Now()))
	}
}

func (c *Company) present() bool {
	changed := c.changed.Load()
	return changed != nil && time.Since(*changed) < activeFor
}

// Turns limits the work that an application has in progress on the processors. Go's scheduler is fair
// to goroutines, so a request would otherwise wait for all of a neighbour's at each of its steps.
//
// An application may keep half of the processors busy, or all of them while it has no company.
type Turns struct {
	company      *Company
	size, weight int64 // of an application's semaphore, and of a turn in company

	mu     sync.Mutex
	queues map[string]*turnQueue
}

type turnQueue struct {
	*semaphore.Weighted
	users int // that have a turn, or wait for one
}

// NewTurns returns the turns for one kind of work. Alone, an application gets four for each processor,
// because a turn may include waits for the stores.
//
// With a nil company it never gets more than half. That is for work that does not wait: goroutines that
// pass turns to each other on every processor keep a newcomer's request from even being read.
func NewTurns(company *Company, processors int) *Turns {
	size := int64(4 * processors)
	return &Turns{company: company, size: size, weight: size / int64(max(processors/2, 1)), queues: make(map[string]*turnQueue)}
}

// Take waits for a turn, until ctx ends. The caller must call end once.
func (t *Turns) Take(ctx context.Context, application string) (end func(), _ error) {
	if end = t.take(application, func(q *turnQueue, weight int64) bool { return q.Acquire(ctx, weight) == nil }); end == nil {
		return nil, ctx.Err()
	}
	return end, nil
}

// Try is like Take, but returns nil if it would have to wait.
func (t *Turns) Try(application string) (end func()) {
	return t.take(application, (*turnQueue).TryAcquire)
}

func (t *Turns) take(application string, acquire func(q *turnQueue, weight int64) bool) (end func()) {
	weight := t.weight
	if t.company != nil {
		t.company.Note(application)
		if !t.company.present() {
			weight = 1
		}
	}

	q := t.join(application)
	if !acquire(q, weight) {
		t.leave(application, q)
		return nil
	}
	return func() {
		q.Release(weight)
		t.leave(application, q)
	}
}

func (t *Turns) join(application string) *turnQueue {
	t.mu.Lock()
	defer t.mu.Unlock()

	q := t.queues[application]
	if q == nil {
		q = &turnQueue{Weighted: semaphore.NewWeighted(t.size)}
		t.queues[application] = q
	}
	q.users++
	return q
}

func (t *Turns) leave(application string, q *turnQueue) {
	t.mu.Lock()
	defer t.mu.Unlock()

	q.users--
	if q.users == 0 {
		delete(t.queues, application)
	}
}
