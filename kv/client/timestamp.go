package client

import (
	"context"
	"fmt"
	"time"

	"github.com/flotillakv/flotilla/internal/base"
)

// Timestamp is a point in the order of a cluster's transactions. Its high bits are the
// scheduler's clock in Unix milliseconds, and its low 18 bits are a counter.
type Timestamp uint64

// maxMilliseconds is the last millisecond that a timestamp can hold, in the year 4199.
const maxMilliseconds = 1<<(64-base.LogicalBits) - 1

// TimestampOf returns the last timestamp of t's millisecond, or 0 for a time before 1970.
func TimestampOf(t time.Time) Timestamp {
	if t.Unix() < 0 {
		return 0
	}
	if t.After(time.UnixMilli(maxMilliseconds)) {
		t = time.UnixMilli(maxMilliseconds)
	}
	return Timestamp(base.ComposeTS(t.UnixMilli(), base.MaxLogical))
}

// Time returns the time of the scheduler's clock at which t was allocated.
func (t Timestamp) Time() time.Time { return base.Time(uint64(t)) }

// Now returns a new timestamp. It is later than the commit of every transaction that
// succeeded before the call.
func (c *Client) Now(ctx context.Context) (Timestamp, error) {
	if c.pair != nil {
		return onSite1(ctx, c, func(c *Client) (Timestamp, error) { return c.Now(ctx) })
	}
	// A commit timestamp that a store has calculated may equal the scheduler's next one.
	if _, err := c.timestamp(ctx); err != nil {
		return 0, err
	}
	now, err := c.timestamp(ctx)
	return Timestamp(now), err
}

// timestamp returns a new timestamp, retrying within the budget.
func (c *Client) timestamp(ctx context.Context) (uint64, error) {
	p := c.newRetrier("timestamp")
	for {
		if err := ctxError(ctx, &p); err != nil {
			return 0, err
		}
		now, err := c.locator.Timestamp(ctx)
		if err == nil {
			return now, nil
		}
		if err := c.afterLookup(ctx, &p, err); err != nil {
			return 0, err
		}
	}
}

// maxAhead is how far in the future a read's time may be. Clocks differ, so a caller's "now"
// is often a little ahead of the scheduler's.
const maxAhead = time.Second

// reach waits until the scheduler has passed at. Before that, a transaction could still
// commit below at, and a read would not be repeatable.
func (c *Client) reach(ctx context.Context, at Timestamp) error {
	p := c.newRetrier("view")
	for {
		asked := c.options.Env.Now()
		next, err := c.timestamp(ctx)
		c.recent.Learn(next, asked)
		now := Timestamp(next)
		if err != nil || now >= at {
			return err
		}
		ahead := at.Time().Sub(now.Time())
		future := &Refused{Op: p.op, Reason: fmt.Sprintf("the time to read at is %v ahead of the scheduler's clock; choose an earlier one", ahead)}
		if ahead > maxAhead {
			return future
		}
		if err := p.pause(ctx, scheduling, future, ahead); err != nil {
			return err
		}
	}
}
