package lockwait

import (
	"bytes"
	"container/list"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/phase"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/raftstore/region"
)

const (
	// Longest is the longest wait of one request. Its client then checks on the holder, and asks again.
	Longest = time.Second

	// tagBytes is how much of a request's tag is kept.
	tagBytes = 1 << 10
)

// Request describes a request for locks.
type Request struct {
	Ref     region.Ref
	Start   uint64
	Timeout time.Duration // 0: it does not wait for a holder
	First   bool          // the transaction holds no lock, so it cannot be part of a deadlock
	Tag     []byte        // shown with the wait
	Bytes   int           // of memory that the request occupies

	// Parked, if not nil, is called once, before the request first waits.
	Parked func()
}

// Waiter is a request from its first attempt to its end. It belongs to one task, which calls Admit
// and Blocked during an attempt, Wait after ErrQueued, and finally End.
type Waiter struct {
	table   *Table
	request Request
	began   time.Time
	parked  bool

	// The table's mutex guards the rest. Only the waiter's task changes queue and alarm.
	queue   *queue // nil while it is in none
	arrival uint64
	listed  *list.Element
	overdue *list.Element // nil unless it has been in that list of its queue
	watch   *watch
	alarm   env.Event
	awake   bool
	ended   error
	unseen  uint64 // the last round of the queue whose holder had left before the waiter came

	edge, edgeRound uint64 // its id in reports, and the round of the queue that the id is for
}

// ErrQueued ends an attempt whose request has to wait.
var ErrQueued = errors.New("the request waits for a lock")

// Begin returns the waiter of a request that has just arrived.
func (t *Table) Begin(r Request) *Waiter {
	r.Timeout, r.Tag = min(r.Timeout, Longest), r.Tag[:min(len(r.Tag), tagBytes)]
	return &Waiter{table: t, request: r, began: t.o.Env.Now()}
}

// Admit returns nil if the request may try to lock some keys. If one of them is free and it is
// another request's turn, Admit returns ErrQueued, or the reason why the request cannot wait.
// REQUIRES: the keys are latched.
func (w *Waiter) Admit(keys []percolator.Key) error {
	t := w.table
	if t.Empty() {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, k := range keys {
		// A request that has the turn of one key goes first on the others. Otherwise two such
		// requests could give way to each other for ever.
		if w.hasTurn() {
			break
		}
		q := t.queues[string(k.Stored)]
		if q == nil {
			continue
		}
		invited := q.invites(w.request.Start)
		if q.held {
			continue
		}
		if err := w.join(q); err != nil {
			return err
		}
		if !invited {
			return ErrQueued
		}
		q.paused, q.turn, w.awake = false, w, true
	}
	return nil
}

// Blocked takes the lock that an attempt has met. It returns ErrQueued, or the error with which the
// request ends. REQUIRES: the key is latched.
func (w *Waiter) Blocked(locked *percolator.Locked) error {
	t := w.table
	t.mu.Lock()
	defer t.mu.Unlock()
	key := percolator.KeyOf(bytes.Clone(locked.Key))
	q := t.queues[string(key.Stored)]
	if q != nil {
		q.hold(locked.Lock)
	} else {
		q = newQueue(t, key, locked.Lock)
	}
	if w.left() <= 0 {
		return w.timeout(q)
	}
	if err := w.join(q); err != nil {
		return err
	}
	return ErrQueued
}

// Wait returns nil when the request should make another attempt. Otherwise it returns a *Timeout, a
// *Deadlock, the error of the region, or that of the context.
func (w *Waiter) Wait(ctx context.Context) error {
	t := w.table
	if !w.parked && w.request.Parked != nil {
		w.request.Parked()
	}
	w.parked = true
	defer phase.From(ctx).Enter(phase.Lock).Resume()
	limited, cancel := env.WithTimeout(ctx, t.o.Env, w.left())
	defer cancel()
	if w.alarm.Wait(limited) != nil {
		if ctx.Err() == nil {
			w.expire()
		}
		if err := w.alarm.Wait(ctx); err != nil {
			return err
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return w.ended
}

// expire ends a wait whose time is over. Its error must name a lock that has been in its way, so a
// waiter that came while the key was free stays until the key is taken, or until its own turn.
func (w *Waiter) expire() {
	w.table.mu.Lock()
	defer w.table.mu.Unlock()
	switch q := w.queue; {
	case !w.asleep():
	case q.round > w.unseen:
		w.end(w.timeout(q))
	default:
		w.overdue = q.overdue.PushBack(w)
	}
}

// End ends the request with the result of its last attempt or wait.
func (w *Waiter) End(err error) {
	t := w.table
	if w.parked {
		t.metrics.ended(t.o.Env.Now().Sub(w.began), err)
	}
	if w.queue == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	var conflict *percolator.WriteConflict
	if w.hasTurn() && w.queue.waiters.Len() > 1 && errors.As(err, &conflict) && !conflict.RolledBack {
		w.queue.pause(w.request.Start)
	}
	w.leave()
}

// join puts the waiter to sleep in a queue, which may be new, or the one that it is in.
func (w *Waiter) join(q *queue) error {
	t := w.table
	if w.ended != nil {
		return w.ended
	}
	if q != w.queue {
		if w.queue != nil {
			w.leave()
		}
		if err := t.refusal(q, w.request.Bytes); err != nil {
			return err
		}
		w.enter(q)
	}
	w.alarm, w.awake = env.NewEvent(t.o.Env), false
	if w.unseen = q.round; q.held {
		w.unseen--
	}
	return nil
}

// refusal returns an error if a queue cannot take another request.
func (t *Table) refusal(q *queue, bytes int) error {
	full := func(what string, l Limit) error {
		return &region.Busy{Reason: fmt.Sprintf("too many requests wait for %s: the limits are %d requests and %d bytes", what, l.Requests, l.Bytes)}
	}
	switch n := q.waiters.Len(); {
	case t.closed != nil:
		return t.closed
	case n >= t.o.Key.Requests, n > 0 && q.bytes+bytes > t.o.Key.Bytes:
		return full("the lock of one key", t.o.Key)
	case t.waiters.Len() >= t.o.Store.Requests, t.bytes+bytes > t.o.Store.Bytes:
		return full("locks on this store", t.o.Store)
	}
	return nil
}

func (w *Waiter) enter(q *queue) {
	t := w.table
	t.arrivals++
	w.queue, w.arrival, w.edgeRound, w.listed = q, t.arrivals, 0, t.waiters.PushBack(w)
	t.queues[string(q.key.Stored)] = q
	q.waiters.ReplaceOrInsert(w)
	q.bytes, t.bytes = q.bytes+w.request.Bytes, t.bytes+w.request.Bytes
	t.metrics.waiters.Set(float64(t.waiting.Add(1)))
	w.watch = t.watchRegion(w.request.Ref)
	if !w.request.First {
		t.startReports()
	}
}

// leave takes the waiter out of its queue, and passes its turn on.
func (w *Waiter) leave() {
	t, q := w.table, w.queue
	t.unwatch(w.watch)
	t.waiters.Remove(w.listed)
	q.waiters.Delete(w)
	if w.overdue != nil {
		q.overdue.Remove(w.overdue)
	}
	q.bytes, t.bytes = q.bytes-w.request.Bytes, t.bytes-w.request.Bytes
	t.metrics.waiters.Set(float64(t.waiting.Add(-1)))
	if w.queue = nil; q.turn == w {
		q.turn = nil
	}
	if q.waiters.Len() == 0 {
		delete(t.queues, string(q.key.Stored))
	}
	q.advance()
}

func (w *Waiter) hasTurn() bool { return w.queue != nil && w.queue.turn == w }

func (w *Waiter) asleep() bool { return !w.awake }

// left returns the time that the request may still wait.
func (w *Waiter) left() time.Duration { return w.request.Timeout - w.table.o.Env.Now().Sub(w.began) }

func (w *Waiter) wake() {
	w.awake = true
	w.alarm.Wake()
}

// end makes the request fail instead of waiting any longer.
func (w *Waiter) end(err error) {
	if w.ended == nil {
		w.ended = err
	}
	w.wake()
}

func (w *Waiter) timeout(q *queue) error {
	e := &Timeout{Locked: percolator.Locked{Key: q.key.User, Lock: q.lock}}
	// A client whose own time is over asks without waiting, until it is told to check on the holder.
	if w.request.Timeout > 0 && !q.changed.IsZero() {
		e.Unchanged = max(time.Millisecond, w.table.o.Env.Now().Sub(q.changed))
	}
	return e
}
