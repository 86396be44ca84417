package testcluster

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/flotillakv/flotilla/env"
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
// ends the locks that have expired. A raw value lives up to a second longer than its TTL.
// Transactional keys that are due are deleted soon after Advance has returned, so wait for that.
//
// Elections, leases and the liveness of stores follow the real time, so Advance disturbs none of
// them. Clients keep the real time too: the locks of a transaction that began before Advance may
// count as expired although its client is alive.
func (c *Cluster) Advance(d time.Duration) {
	c.t.Helper()
	c.control(fmt.Sprintf("Advance(%v)", d), func(context.Context) error {
		switch {
		case d < 0:
			return errors.New("the clock moves only forward")
		case d > maxAhead-time.Duration(c.clock.ahead.Load()):
			return errors.New("the clock can be at most 100 years ahead")
		}
		c.clock.ahead.Add(int64(d))
		return nil
	})
}
