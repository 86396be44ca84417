package fair

import (
	"container/list"
	"sync"
	"time"
)

// An application leaves free one part in reserveRatio of what it holds.
const reserveRatio = 16

// Pool is a resource of a fixed size. It is safe for concurrent use.
type Pool struct {
	size int64

	mu       sync.Mutex
	used     int64
	accounts map[string]*account // of the applications that hold something, or wait
	waiting  map[*account]bool
	retrying bool     // a timer will call dispatch
	revoked  []func() // are called by unlock
}

// account is what one application has of a pool.
type account struct {
	application string
	held        int64
	waiters     list.List // of *waiter

	// These have the *Hold that may be revoked, the oldest offer first.
	offered, stalled list.List
}

// NewPool returns a pool of so many places or bytes.
func NewPool(size int64) *Pool {
	return &Pool{size: size, accounts: make(map[string]*account), waiting: make(map[*account]bool)}
}

// Size returns the size of the pool.
func (p *Pool) Size() int64 { return p.size }

// Largest returns the most that one Hold can have. The rest of a lone application's share remains
// for its small requests.
func (p *Pool) Largest() int64 { return max(p.size*3/4, 1) }

// Used returns what all applications hold.
func (p *Pool) Used() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()

	return p.used
}

// Waiting reports whether any Hold waits.
func (p *Pool) Waiting() bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	return len(p.waiting) > 0
}

// unlock also ends the holders of revoked parts, which may call the pool again.
func (p *Pool) unlock() {
	revoked := p.revoked
	p.revoked = nil
	p.mu.Unlock()

	for _, end := range revoked {
		end()
	}
}

// open returns an application's account. The caller must pass it to closeIfEmpty.
func (p *Pool) open(application string) *account {
	a := p.accounts[application]
	if a == nil {
		a = &account{application: application}
		p.accounts[application] = a
	}
	return a
}

func (p *Pool) closeIfEmpty(a *account) {
	if a.waiters.Len() > 0 {
		return
	}

	delete(p.waiting, a)
	if a.held == 0 {
		delete(p.accounts, a.application)
	}
}

// fits reports whether an application may have more, by the first two rules.
func (p *Pool) fits(a *account, more int64) bool {
	goal, free := a.held+more, p.size-p.used-more
	if w := p.firstWaiter(nil); w != nil && w.account != a && w.goal() < goal {
		free -= w.missing()
	}

	// The reserve is rounded up, so that small pools have one too. Only a single place needs none.
	return free >= (goal+reserveRatio-2)/reserveRatio
}

// raise gives a hold its total if that fits, or fits after revocations.
func (p *Pool) raise(h *Hold, a *account, total int64) bool {
	for !p.fits(a, total-h.amount) {
		victim := p.victimFor(a, total-h.amount, time.Now())
		if victim == nil || victim == h {
			return false
		}

		from := victim.account
		p.revoked = append(p.revoked, victim.revoke)
		p.takeBack(victim)
		if from != a {
			p.closeIfEmpty(from)
		}
	}

	p.used += total - h.amount
	a.held += total - h.amount
	h.account, h.amount = a, total
	return true
}

func (p *Pool) takeBack(h *Hold) {
	h.withdraw()
	p.used -= h.amount
	h.account.held -= h.amount
	h.account, h.amount = nil, 0
}

// victimFor returns the hold to revoke so that an application can have more, or nil.
func (p *Pool) victimFor(a *account, more int64, now time.Time) (victim *Hold) {
	for _, other := range p.accounts {
		// An application below the average is not the cause of the shortage.
		if other.held <= a.held || other.held*int64(len(p.accounts)) < p.used {
			continue
		}

		h := oldestDue(&other.stalled, now)
		if h == nil && other.held > a.held+more {
			h = oldestDue(&other.offered, now)
		}
		if h != nil && (victim == nil || other.held > victim.account.held) {
			victim = h
		}
	}

	if victim == nil {
		return oldestDue(&a.stalled, now)
	}
	return victim
}

func oldestDue(offers *list.List, now time.Time) *Hold {
	if first := offers.Front(); first != nil && !now.Before(first.Value.(*Hold).due) {
		return first.Value.(*Hold)
	}
	return nil
}
