package feedrpc

import (
	"container/list"
	"sync"
	"time"
)

// maxUnreadTime is how long a response may stay unread while its memory is needed.
const maxUnreadTime = 2 * time.Second

// outbox counts the responses that gRPC has not written yet.
type outbox struct {
	limit int

	mu     sync.Mutex
	bytes  int
	unsent list.List // of *unsent, the oldest first
}

// unsent is one response in the outbox.
type unsent struct {
	bytes int // 0 once it is removed
	since time.Time
	drop  func()
}

// add counts a response until remove is called. The outbox may call drop once, under its lock. One
// response counts for an eighth of the limit at most, so a few slow clients are never dropped.
func (o *outbox) add(bytes int, now time.Time, drop func()) (remove func()) {
	o.mu.Lock()
	defer o.mu.Unlock()
	u := &unsent{min(bytes, o.limit/8), now, drop}
	o.bytes += u.bytes
	e := o.unsent.PushBack(u)
	return func() {
		o.mu.Lock()
		defer o.mu.Unlock()
		o.remove(e)
	}
}

// remove may be repeated. REQUIRES: mu is held.
func (o *outbox) remove(e *list.Element) {
	u := o.unsent.Remove(e).(*unsent)
	o.bytes -= u.bytes
	u.bytes = 0
}

// reclaim drops overdue responses while half of the limit is in use, and reports whether a page may
// be built. Scans get only that half, so they cannot hold up the watchers that have caught up.
func (o *outbox) reclaim(scan bool, now time.Time) (hasCapacity bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for o.bytes >= o.limit/2 {
		oldest := o.unsent.Front()
		u := oldest.Value.(*unsent)
		if now.Sub(u.since) < maxUnreadTime {
			return !scan && o.bytes < o.limit
		}
		o.remove(oldest)
		u.drop()
	}
	return true
}

func (o *outbox) size() int {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.bytes
}
