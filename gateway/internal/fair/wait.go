package fair

import (
	"container/list"
	"context"
	"errors"
	"time"
)

// retryInterval is how often the waiters look for offers whose grace has passed.
const retryInterval = 100 * time.Millisecond

// ErrMustRelease is the result of a Wait that could block other holds of its application for ever.
var ErrMustRelease = errors.New("another hold of the application already waits for more")

// waiter is a call of Wait.
type waiter struct {
	hold    *Hold
	account *account
	total   int64
	element *list.Element // nil once the total is granted
	granted chan struct{}
}

func (w *waiter) missing() int64 { return w.total - w.hold.amount }
func (w *waiter) goal() int64    { return w.account.held + w.missing() }

// Wait is like Try, but waits until ctx ends. Only one hold of an application may wait while it has
// something. Such holds of different applications can still wait for each other, so ctx must end.
func (h *Hold) Wait(ctx context.Context, total int64) error {
	if h.Try(total) {
		return nil
	}

	p := h.pool
	w := &waiter{hold: h, total: min(total, p.Largest()), granted: make(chan struct{})}
	if !p.enqueue(w) {
		return ErrMustRelease
	}

	select {
	case <-w.granted:
	case <-ctx.Done():
		if p.abandon(w) {
			return ctx.Err()
		}
	}
	h.granted = w.total
	return nil
}

func (p *Pool) enqueue(w *waiter) bool {
	p.mu.Lock()
	defer p.unlock()

	a := p.open(w.hold.application)
	switch first := a.waiters.Front(); {
	case w.hold.amount == 0:
		w.element = a.waiters.PushBack(w)
	case first == nil || first.Value.(*waiter).hold.amount == 0:
		w.element = a.waiters.PushFront(w) // the others may be waiting for what it has
	default:
		return false
	}

	w.account, p.waiting[a] = a, true
	p.dispatch()
	return true
}

// abandon removes a waiter, unless it has just got its total.
func (p *Pool) abandon(w *waiter) (removed bool) {
	p.mu.Lock()
	defer p.unlock()

	if w.element == nil {
		return false
	}
	p.dequeue(w)
	p.dispatch()
	return true
}

func (p *Pool) dequeue(w *waiter) {
	w.account.waiters.Remove(w.element)
	w.element = nil
	p.closeIfEmpty(w.account)
}

// firstWaiter returns the waiter whose application would hold the least, or nil.
func (p *Pool) firstWaiter(except map[*account]bool) (first *waiter) {
	for a := range p.waiting {
		if w := a.waiters.Front().Value.(*waiter); !except[a] && (first == nil || w.goal() < first.goal()) {
			first = w
		}
	}
	return first
}

// dispatch serves the waiters that fit.
func (p *Pool) dispatch() {
	if len(p.waiting) == 0 {
		return
	}

	blocked := make(map[*account]bool)
	for w := p.firstWaiter(nil); w != nil; w = p.firstWaiter(blocked) {
		if p.raise(w.hold, w.account, w.total) {
			p.dequeue(w)
			close(w.granted)
		} else {
			blocked[w.account] = true
		}
	}

	if len(p.waiting) > 0 && !p.retrying {
		p.retrying = true
		time.AfterFunc(retryInterval, p.retry)
	}
}

func (p *Pool) retry() {
	p.mu.Lock()
	defer p.unlock()

	p.retrying = false
	p.dispatch()
}
