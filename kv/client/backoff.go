package client

import (
	"context"
	"time"

	"github.com/flotillakv/flotilla/env"
)

// obstacle is a kind of reason to wait before the next attempt.
type obstacle int

const (
	connection obstacle = iota // a store was not reached
	lookup                     // the scheduler did not answer
	regionMiss                 // the region has moved, split or merged
	scheduling                 // there is no leader now
	busy                       // a store is overloaded
	stale                      // the leader changed during the request
	diskFull
	initializing
	recovering
	locked   // a transaction that is still in progress holds a key
	conflict // another transaction wrote a key first
	obstacles
)

// pauses holds the first and the longest pause for each obstacle. The values follow
// TiKV's, with two exceptions. A busy store is retried much sooner, because it is busy for
// milliseconds or reports how long to wait. Pauses during an election, in a region or in the
// scheduler, are short, so that requests resume soon after it. Such retries are cheap: NotLeader
// costs a store little, gRPC fails calls to a lost store at once, the other peers are tried in
// between, and all calls share one search for the scheduler's leader.
var pauses = [obstacles]struct{ first, longest time.Duration }{
	connection:   {20 * time.Millisecond, 300 * time.Millisecond},
	lookup:       {100 * time.Millisecond, 400 * time.Millisecond},
	regionMiss:   {2 * time.Millisecond, 500 * time.Millisecond},
	scheduling:   {2 * time.Millisecond, 200 * time.Millisecond},
	busy:         {50 * time.Millisecond, 10 * time.Second},
	stale:        {2 * time.Millisecond, time.Second},
	diskFull:     {500 * time.Millisecond, 5 * time.Second},
	initializing: {2 * time.Millisecond, time.Second},
	recovering:   {100 * time.Millisecond, 10 * time.Second},
	locked:       {2 * time.Millisecond, 100 * time.Millisecond},
	conflict:     {time.Millisecond, 50 * time.Millisecond},
}

// retrier tracks one operation's time budget and how often it met each obstacle. since is
// zero until the first failure.
type retrier struct {
	env    env.Env
	client context.Context // ends with the client
	op     string
	budget time.Duration
	since  time.Time
	met    [obstacles]int
	hops   int // attempts in a row that were repeated without a pause
	last   error

	// unanswered reports whether a store may have received an attempt without answering
	// it. It matters for commands that are retried anyway.
	unanswered bool
	reached    bool // a store may have received an attempt, whatever it answered

	endsIfBusy bool // a busy store ends the operation with errStoreBusy

	abandoned time.Duration // spent on status checks that ended with errSlowCheck
}

// maxHops limits consecutive retries without a pause, so that two stores that name each
// other as leader cannot make the client spin.
const maxHops = 4

// hop allows an immediate retry, or pauses after maxHops of them.
func (p *retrier) hop(ctx context.Context, cause error) error {
	p.hops++
	if p.hops <= maxHops {
		p.note(cause)
		return ctxError(ctx, p)
	}
	return p.pause(ctx, scheduling, cause, 0)
}

// pause waits before the next attempt, at least for the given hint. It fails when
// the context, the client or the budget ends.
func (p *retrier) pause(ctx context.Context, kind obstacle, cause error, hint time.Duration) error {
	p.note(cause)
	p.hops = 0
	d := max(p.next(kind), hint)
	if spent := p.env.Now().Sub(p.since); spent+d > p.budget {
		return &Unavailable{Op: p.op, Took: spent, Cause: cause}
	}
	sleep, cancel := either(ctx, p.client)
	defer cancel()
	if p.env.Sleep(sleep, d) == nil {
		return nil
	}
	if err := ctxError(ctx, p); err != nil {
		return err
	}
	return closedError(p.client, ErrClosed)
}

func (p *retrier) note(cause error) {
	p.last = cause
	if p.since.IsZero() {
		p.since = p.env.Now()
	}
}

// next returns a random pause between half and all of a limit that doubles with each
// occurrence of the obstacle.
func (p *retrier) next(kind obstacle) time.Duration {
	limits := pauses[kind]
	d := limits.longest
	if n := p.met[kind]; n < 16 && limits.first<<n < limits.longest {
		d = limits.first << n
	}
	p.met[kind]++
	return d/2 + time.Duration(p.env.Rand().Int64N(int64(d/2)+1))
}

// ctxError returns *Canceled if ctx is done, and nil otherwise.
func ctxError(ctx context.Context, p *retrier) error {
	if err := ctx.Err(); err != nil {
		return &Canceled{Op: p.op, Cause: err, Last: p.last}
	}
	return nil
}
