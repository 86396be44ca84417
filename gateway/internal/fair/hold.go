package fair

import (
	"container/list"
	"time"
)

// A hold up to one part in smallRatio of the pool passes the waiters of its own application.
const smallRatio = 64

// Hold is the part of a pool that one call or connection has. It must not be copied once it is used.
// Only MarkStalled may be called concurrently with other methods.
type Hold struct {
	pool        *Pool
	application string
	granted     int64 // like amount, but a revocation does not change it

	// The pool's mutex guards these fields.
	account *account // nil while amount is 0
	amount  int64
	offers  *list.List // that has offer, or nil
	offer   *list.Element
	due     time.Time
	revoke  func()
}

// For returns an empty hold of an application.
func (p *Pool) For(application string) Hold { return Hold{pool: p, application: application} }

// Amount returns what was granted since the last Release.
func (h *Hold) Amount() int64 { return h.granted }

// Try raises the hold to a total, if that is possible at once. A total above the pool's Largest gets
// that much.
func (h *Hold) Try(total int64) bool {
	p := h.pool
	if total = min(total, p.Largest()); total <= h.granted {
		return true
	}

	p.mu.Lock()
	defer p.unlock()

	a := p.open(h.application)
	defer p.closeIfEmpty(a)
	if a.waiters.Len() > 0 && total > p.size/smallRatio || !p.raise(h, a, total) {
		return false
	}
	h.granted = total
	return true
}

// Release empties the hold, which may then be used again.
func (h *Hold) Release() {
	if h.granted == 0 {
		return
	}
	h.granted = 0

	p := h.pool
	p.mu.Lock()
	defer p.unlock()

	if a := h.account; a != nil {
		p.takeBack(h)
		p.closeIfEmpty(a)
		p.dispatch()
	}
}

// Offer lets the pool revoke the hold for another application, once grace has passed. The pool then
// counts the part as free, and calls revoke, which must end the holder without blocking. Offer does
// nothing to an empty hold.
func (h *Hold) Offer(grace time.Duration, revoke func()) {
	if h.granted == 0 {
		return
	}

	h.pool.mu.Lock()
	defer h.pool.mu.Unlock()

	if h.account != nil {
		h.due, h.revoke = time.Now().Add(grace), revoke
		h.enter(&h.account.offered)
	}
}

// MarkStalled says that an offered hold serves no purpose at present. The pool revokes such holds
// first, and also for their own application.
func (h *Hold) MarkStalled() {
	h.pool.mu.Lock()
	defer h.pool.mu.Unlock()

	if h.offers != nil {
		h.enter(&h.account.stalled)
	}
}

// Keep withdraws an offer.
func (h *Hold) Keep() {
	if h.granted == 0 {
		return
	}

	h.pool.mu.Lock()
	defer h.pool.mu.Unlock()

	h.withdraw()
}

func (h *Hold) enter(offers *list.List) {
	h.withdraw()
	h.offers, h.offer = offers, offers.PushBack(h)
}

func (h *Hold) withdraw() {
	if h.offers != nil {
		h.offers.Remove(h.offer)
		h.offers, h.offer = nil, nil
	}
}
