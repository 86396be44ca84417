package gate

import (
	"context"
	"fmt"
	"math"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/internal/intake"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// A request above the quota is delayed, which slows a client down at no cost to the store. It is
// rejected only as a last resort, because client-go then pauses for seconds.
const (
	burstsPerSecond = 10
	longestDelay    = time.Second
)

// limiter returns the limiter of a keyspace that has a quota of requests.
func (g *Gate) limiter(k *keyspace.Keyspace) *rate.Limiter {
	limit := rate.Limit(k.Quota.Requests)
	if l, found := g.limiters.Load(k.ID); found && l.(*rate.Limiter).Limit() == limit {
		return l.(*rate.Limiter)
	}
	l := rate.NewLimiter(limit, int(min(k.Quota.Requests/burstsPerSecond+1, math.MaxInt32)))
	g.limiters.Store(k.ID, l)
	return l
}

// delay waits until the quota of k has room for the request.
func (a *admission) delay(ctx context.Context, k *keyspace.Keyspace) error {
	l, perSecond := a.limiter(k), float64(k.Quota.Requests)
	owed := -l.Tokens()
	deadline, limited := ctx.Deadline()
	late := limited && owed+1 >= time.Until(deadline).Seconds()*perSecond // it would use the quota in vain
	if late || owed >= longestDelay.Seconds()*perSecond || !a.sit(ctx, k.ID) {
		a.limited.WithLabelValues(k.Name, "rejected").Inc()
		reason := fmt.Sprintf("%s exceeds its quota of %d requests a second", nameOf(k), k.Quota.Requests)
		return &region.Busy{Reason: reason, RetryAfter: longestDelay}
	}
	a.limited.WithLabelValues(k.Name, "delayed").Inc()
	return env.Real().Sleep(ctx, l.Reserve().Delay())
}

// A request that waits gives back its part of the store's memory for requests, or one keyspace could
// take all of that. It counts against Options.WaitingBytes and a limit for its keyspace instead.
const (
	waitingKeyspaceBytes = 8 << 20
	requestBytes         = 8 << 10 // of a waiting request, besides its message

	noKeyspace = math.MaxUint32 // stands for the requests that wait for the catalog
)

// waiting counts the bytes of the requests that wait, or have waited and are in service.
type waiting struct {
	limit int // of total

	mu         sync.Mutex
	total      int
	byKeyspace map[uint32]int
}

// Seat is what a request holds of the limits for waiting requests. The zero value holds nothing.
type Seat struct {
	// Reader is not nil if the request resolves locks, and its caller may not write. The store must
	// then not believe what the request says about a transaction. The range is that of the keyspace.
	Reader *keyspace.Range

	in       *waiting
	keyspace uint32
	bytes    int
}

// sit reports whether the request may wait.
func (a *admission) sit(ctx context.Context, id uint32) bool {
	if a.seat.in != nil {
		return true
	}
	seat := Seat{in: &a.waiting, keyspace: id, bytes: a.message.Size() + requestBytes}
	if !seat.in.add(id, seat.bytes) {
		return false
	}
	a.seat = seat
	if park := intake.Park(ctx); park != nil {
		park()
	}
	return true
}

// Done gives the seat back.
func (s Seat) Done() {
	if s.in != nil {
		s.in.add(s.keyspace, -s.bytes)
	}
}

// add lets a keyspace grow only to the size of what is still free, so that those with many waiting
// requests leave room for the others.
func (w *waiting) add(id uint32, bytes int) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if bytes > 0 && w.byKeyspace[id]+bytes > min(waitingKeyspaceBytes, w.limit-w.total) {
		return false
	}
	if w.byKeyspace == nil {
		w.byKeyspace = make(map[uint32]int)
	}
	w.total += bytes
	w.byKeyspace[id] += bytes
	return true
}
