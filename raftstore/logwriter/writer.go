package logwriter

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/raftstore/logstore"
	"github.com/flotillakv/flotilla/raftstore/loop"
	"github.com/flotillakv/flotilla/raftstore/slowscore"
)

// Options connect a Writer to its store. T describes the work that waits for a round's sync.
type Options[T any] struct {
	Write   func(...*logstore.Group) error // writes and syncs; never called concurrently
	Now     func() time.Duration           // a monotonic clock
	Synced  func(took time.Duration)       // called after every successful Write
	Durable func(*T)                       // completes a round, on the Writer's goroutine; must not block
	Fail    func(error)                    // receives the error of a failed Write; must stop the loop
}

// Writer is the loop that writes a store's Raft log.
type Writer[T any] struct {
	o       Options[T]
	jobs    loop.Queue[job[T]]
	waiting atomic.Int64 // bytes that are not durable yet

	// writing serializes the calls of Options.Write.
	writing sync.Mutex

	slowness sync.Mutex
	slow     *slowscore.Score // of the syncs since the last report
	longest  time.Duration    // the longest of these syncs
	began    time.Duration    // start of the current sync; 0: none

	spareMu sync.Mutex
	spare   []*logstore.Group

	taken  []job[T]
	queued []job[T] // taken, and not yet written
	groups []*logstore.Group
}

type job[T any] struct {
	group *logstore.Group
	after T
}

// writeBytes bounds one write and sync, unless a single group is larger.
const writeBytes = 8 << 20

// keepGroups bounds the groups kept for reuse. A group larger than keepGroupBytes is not kept.
const (
	keepGroups     = 8
	keepGroupBytes = 1 << 20
)

// slowSync is a sync that takes too long: half of the shortest election time-out at
// the default tick.
const slowSync = 500 * time.Millisecond

// New returns an idle Writer.
func New[T any](o Options[T]) *Writer[T] {
	return &Writer[T]{o: o, jobs: loop.NewQueue[job[T]](), slow: slowscore.New(slowSync)}
}

// Waiting returns the number of submitted bytes that are not durable yet.
func (w *Writer[T]) Waiting() int64 { return w.waiting.Load() }

// SlowScore ends a report interval. It returns the disk's slow score and the duration of
// the interval's longest write.
func (w *Writer[T]) SlowScore(interval time.Duration) (score uint64, longest time.Duration) {
	took := w.InProgress()
	w.slowness.Lock()
	defer w.slowness.Unlock()
	if took > slowSync { // the write may never end
		w.slow.Observe(took)
	}
	longest, w.longest = max(w.longest, took), 0
	return w.slow.Pass(interval), longest
}

// InProgress returns how long the current write has taken so far, or 0 if there is none.
func (w *Writer[T]) InProgress() time.Duration {
	w.slowness.Lock()
	defer w.slowness.Unlock()
	if w.began == 0 {
		return 0
	}
	return w.o.Now() - w.began
}

// Woken implements loop.Loop.
func (w *Writer[T]) Woken() <-chan struct{} { return w.jobs.Woken() }

// Group returns an empty group, which the caller passes to Submit or Release.
func (w *Writer[T]) Group() *logstore.Group {
	w.spareMu.Lock()
	defer w.spareMu.Unlock()
	if n := len(w.spare); n > 0 {
		g := w.spare[n-1]
		w.spare = w.spare[:n-1]
		return g
	}
	return &logstore.Group{}
}

// Release takes back a group for reuse. The caller must not use it afterwards.
func (w *Writer[T]) Release(g *logstore.Group) {
	tooLarge := g.Bytes() > keepGroupBytes
	g.Reset()
	w.spareMu.Lock()
	defer w.spareMu.Unlock()
	if !tooLarge && len(w.spare) < keepGroups {
		w.spare = append(w.spare, g)
	}
}

// Submit queues a round and takes ownership of its group, which may be empty. Options.Durable
// receives after. A stopped Writer drops the round.
func (w *Writer[T]) Submit(g *logstore.Group, after T) {
	w.waiting.Add(int64(g.Bytes()))
	w.jobs.Push(job[T]{g, after})
}

// Step writes queued rounds with one sync and completes them. It reports whether there were any.
func (w *Writer[T]) Step() bool {
	if len(w.queued) == 0 {
		w.taken = w.jobs.Take(w.taken)
		w.queued = w.taken
		if len(w.queued) == 0 {
			return false
		}
	}
	jobs := w.next()
	if err := w.Write(w.groups...); err != nil {
		w.o.Fail(err)
		return true
	}
	for i := range jobs {
		j := &jobs[i]
		w.o.Durable(&j.after)
		w.waiting.Add(-int64(j.group.Bytes()))
		w.Release(j.group)
	}
	return true
}

// next takes the jobs for one write.
func (w *Writer[T]) next() (jobs []job[T]) {
	n, bytes := 0, 0
	clear(w.groups)
	w.groups = w.groups[:0]
	for n < len(w.queued) && (n == 0 || bytes+w.queued[n].group.Bytes() <= writeBytes) {
		if g := w.queued[n].group; !g.Empty() {
			w.groups = append(w.groups, g)
			bytes += g.Bytes()
		}
		n++
	}
	jobs, w.queued = w.queued[:n], w.queued[n:]
	return jobs
}

// Write makes the groups durable. It may also be called from outside the loop, before a region exists.
func (w *Writer[T]) Write(groups ...*logstore.Group) error {
	if len(groups) == 0 {
		return nil
	}
	w.writing.Lock()
	defer w.writing.Unlock()
	w.slowness.Lock()
	w.began = w.o.Now()
	w.slowness.Unlock()
	if err := w.o.Write(groups...); err != nil {
		return errors.Wrap(err, "write raft log")
	}
	w.slowness.Lock()
	took := w.o.Now() - w.began
	w.began = 0
	w.slow.Observe(took)
	w.longest = max(w.longest, took)
	w.slowness.Unlock()
	w.o.Synced(took)
	return nil
}

// Stop drops the queued rounds without completing them.
func (w *Writer[T]) Stop() {
	w.jobs.Close()
	w.queued = nil
}
