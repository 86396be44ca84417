package resolvelock

import (
	"context"
	"sync"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/base"
)

const (
	// gracePeriod is the time for a client to find the scheduler's leader and send a heartbeat.
	gracePeriod = 5 * time.Second

	// minGracePeriod is enough for package client, which sends a heartbeat every second.
	minGracePeriod = 2 * time.Second

	// timestampTimeout is the longest that Spare waits for the scheduler.
	timestampTimeout = time.Second
)

// Grace keeps locks from expiring because the scheduler was unavailable.
//
// TiKV's clients need a timestamp for each heartbeat, so their locks age during an outage. A new
// leader's timestamps may also jump ahead. For example, a lock lives until second 20, and the
// scheduler is down from second 9 to 25. The holder and a waiter then race, and the waiter's first
// timestamp would end a live transaction.
//
// A stream of timestamps ends with its leader's term. So the first response on a new stream begins a
// grace period, in which older locks are judged by the last timestamp of the previous stream. Nothing
// extends that period, so a connection that keeps breaking cannot preserve a dead client's lock.
type Grace struct {
	clock     env.Env
	timestamp func(context.Context) (uint64, error)

	mu            sync.Mutex
	newest        uint64    // of all timestamps
	before, after uint64    // the timestamps around the interruption
	resumed       time.Time // when after arrived
}

// NewGrace returns a Grace. A nil clock is the real one. timestamp must get a new timestamp through a
// connection that has the option from DialOption.
func NewGrace(clock env.Env, timestamp func(context.Context) (uint64, error)) *Grace {
	if clock == nil {
		clock = env.Real()
	}
	return &Grace{clock: clock, timestamp: timestamp}
}

// Spare implements txn.Options.Spare.
func (g *Grace) Spare(ctx context.Context, start, ttl uint64) bool {
	if g.expired(start, ttl) {
		return false
	}

	// The caller may have reached a new leader that this store does not know yet. Without a
	// timestamp, the outage continues as far as the store can tell.
	ctx, cancel := context.WithTimeout(ctx, timestampTimeout)
	defer cancel()
	_, err := g.timestamp(ctx)
	return err != nil || !g.expired(start, ttl)
}

// expired reports whether a lock has expired by the timestamps that the store has received.
func (g *Grace) expired(start, ttl uint64) bool {
	g.mu.Lock()
	defer g.mu.Unlock()

	now := g.newest
	if start < g.after && g.clock.Now().Sub(g.resumed) < periodFor(ttl) {
		now = g.before
	}
	return now > start && base.Physical(now)-base.Physical(start) > ttl
}

// periodFor returns the grace period of a lock with a time to live in milliseconds. Clients renew
// a lock within half of that time, so a short-lived one needs less than the whole period. That
// matters when a host is lost with the leading scheduler and a gateway: the gateway's locks block
// their keys for the election and this period together.
func periodFor(ttl uint64) time.Duration {
	half := min(ttl/2, uint64(gracePeriod.Milliseconds()))
	return max(time.Duration(half)*time.Millisecond, minGracePeriod)
}

// observe records a timestamp, which may be the first of its stream.
func (g *Grace) observe(now uint64, first bool) {
	g.mu.Lock()
	defer g.mu.Unlock()

	if first && g.newest != 0 && g.clock.Now().Sub(g.resumed) >= gracePeriod {
		g.before, g.after, g.resumed = g.newest, now, g.clock.Now()
	}
	g.newest = max(g.newest, now)
}

// DialOption lets g observe the timestamps on a connection to the scheduler.
func (g *Grace) DialOption() grpc.DialOption {
	return grpc.WithChainStreamInterceptor(func(ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn,
		method string, open grpc.Streamer, options ...grpc.CallOption) (grpc.ClientStream, error) {
		stream, err := open(ctx, desc, conn, method, options...)
		if err != nil || method != "/pdpb.PD/Tso" {
			return stream, err
		}
		return &timestampStream{ClientStream: stream, grace: g}, nil
	})
}

type timestampStream struct {
	grpc.ClientStream
	grace    *Grace
	received bool
}

func (s *timestampStream) RecvMsg(m any) error {
	err := s.ClientStream.RecvMsg(m)
	if r, ok := m.(*pdpb.TsoResponse); ok && err == nil && r.Timestamp != nil {
		s.grace.observe(base.ComposeTS(r.Timestamp.Physical, r.Timestamp.Logical), !s.received)
		s.received = true
	}
	return err
}
