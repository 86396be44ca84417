package testcluster

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/kv/raw"
)

// maxAhead keeps the clock far from the end of timestamps and of time.Duration.
const maxAhead = 100 * 365 * 24 * time.Hour

// clock runs ahead of the real time. Its sleeps take real time.
type clock struct {
	env.Env
	ahead atomic.Int64 // a time.Duration
}

// Now implements env.Env.
func (c *clock) Now() time.Time { return c.Env.Now().Add(time.Duration(c.ahead.Load())) }

// Now returns the cluster's time: the real time plus all that Advance has added.
func (c *Cluster) Now() time.Time { return c.clock.Now() }

// Advance moves the cluster's time forward by d, from where it keeps running. Timestamps jump by d,
// raw values whose TTL has passed are gone, and locks whose TTL has passed can be resolved. Garbage
// collection follows within a second if a round is due, which is the case every ten minutes or half
// of [GCLifeTime], whichever is less. It removes the versions that have outlived [GCLifeTime], and
// ends the locks that have expired. Transactional keys that are due are deleted soon after Advance has
// returned, so wait for that.
//
// Elections, leases and the liveness of stores follow the real time, so Advance disturbs none of
// them. Clients keep the real time too: the locks of a transaction that began before Advance may
// count as expired although its client is alive.
func (c *Cluster) Advance(d time.Duration) {
	c.t.Helper()
	c.control(fmt.Sprintf("Advance(%v)", d), func(ctx context.Context) error {
		switch {
		case d < 0:
			return errors.New("the clock moves only forward")
		case d > maxAhead-time.Duration(c.clock.ahead.Load()):
			return errors.New("the clock can be at most 100 years ahead")
		}
		c.clock.ahead.Add(int64(d))
		return c.awaitRawExpiries(ctx)
	})
}

// awaitRawExpiries waits for the end of the present second if a raw value expires then. The client
// rounds a time of expiry up, so the value's TTL may have passed already.
func (c *Cluster) awaitRawExpiries(ctx context.Context) error {
	end := time.Unix(c.Now().Unix()+1, 0)
	for _, store := range c.cluster.Stores() {
		if hasRawExpiry(store.Engine(), end) {
			return c.clock.Sleep(ctx, end.Sub(c.Now()))
		}
	}
	return nil
}

// hasRawExpiry ignores errors, which the test's own reads report.
func hasRawExpiry(e engine.Engine, at time.Time) bool {
	view := e.Snapshot()
	defer view.Close()
	rows := view.Iterator(engine.Raw, engine.IterOptions{})
	defer func() { _ = rows.Close() }()

	for ok := rows.First(); ok; ok = rows.Next() {
		stored, _ := rows.Value()
		if _, expiry, _ := raw.DecodeValue(stored); int64(expiry) == at.Unix() {
			return true
		}
	}
	return false
}
