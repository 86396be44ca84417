package etcdapi

import (
	"context"
	"math"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"golang.org/x/time/rate"

	"github.com/flotillakv/flotilla/internal/keyspace"
)

// As in a store, a request above the quota is delayed, and rejected only as a last resort.
const (
	burstsPerSecond = 10
	longestDelay    = time.Second
)

// usage is the scheduler's estimate of a keyspace's size.
type usage struct {
	keyspaceID uint32
	bytes      uint64
}

// size returns 0 for what is unknown or unlimited.
func (e *endpoint) size() (used, quota uint64) {
	k := e.view.Load().keyspace
	if k == nil {
		return 0, 0
	}

	if u := e.usage.Load(); u.keyspaceID == k.ID {
		used = u.bytes
	}
	return used, k.Quota.Bytes
}

// checkSpace keeps the last tenth of the quota for deletions and renewals, which take space too.
func (e *endpoint) checkSpace() error {
	used, quota := e.size()
	if k := e.view.Load().keyspace; k != nil && k.Full || quota > 0 && used >= quota-quota/10 {
		return rpctypes.ErrGRPCNoSpace
	}
	return nil
}

// limiterFor returns last if it still fits the quota.
func limiterFor(q keyspace.Quota, last *rate.Limiter) *rate.Limiter {
	switch limit := rate.Limit(q.Requests); {
	case limit == 0:
		return nil
	case last != nil && last.Limit() == limit:
		return last
	default:
		return rate.NewLimiter(limit, int(min(q.Requests/burstsPerSecond+1, math.MaxInt32)))
	}
}

// limiter returns the quota of requests for the call, or nil. Renewals have none: a lease would end
// while its renewal waits behind other calls.
func (c *call) limiter() *rate.Limiter {
	if c.method != nil && c.method.name == keepAliveName {
		return nil
	}
	return c.endpoint.view.Load().limiter
}

// throttle applies the quota of requests. Stores see only one request for a whole batch of calls.
func (c *call) throttle(ctx context.Context) error {
	limiter := c.limiter()
	if limiter == nil || limiter.Allow() {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, longestDelay)
	defer cancel()

	if limiter.Wait(ctx) != nil { // at once, if the delay would be too long
		return rpctypes.ErrGRPCRequestTooManyRequests
	}
	return nil
}

// pace applies the quota to a request within a stream. It only delays, because an error would end the
// stream's other watches.
func (c *call) pace(ctx context.Context) error {
	if limiter := c.limiter(); limiter != nil && limiter.Wait(ctx) != nil {
		return rpctypes.ErrGRPCRequestTooManyRequests // the stream ends earlier
	}
	return nil
}
