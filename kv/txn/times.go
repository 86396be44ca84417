package txn

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/internal/phase"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// times rejects timestamps that the scheduler has not allocated yet. A read at such a
// timestamp would not be repeatable, and would raise later commit timestamps. A commit at
// one would be invisible to readers and conflict with every writer until that time.
type times struct {
	now   func(context.Context) (uint64, error)
	env   env.Env
	known atomic.Pointer[knownTime]
}

// knownTime is a timestamp and the local time at which it was requested.
type knownTime struct {
	newest uint64
	at     time.Time
}

// The store's clock estimates the scheduler's time for up to trusted after the last request.
// allowance covers the rounding to milliseconds. A read that passes although its time has not
// come lifts the commit times in its keyspace by as much, so both are small.
const (
	trusted   = time.Minute
	allowance = 2 * time.Millisecond
)

// check returns an error for a future timestamp. Most timestamps are recent, and the
// store's clock suffices to accept them. check rejects one only after comparing it with a
// timestamp allocated after the request arrived.
func (t *times) check(ctx context.Context, at uint64) error {
	if t.plausible(at) {
		return nil
	}
	defer phase.From(ctx).Enter(phase.Scheduler).Resume()
	began := t.env.Now()
	newest, err := t.now(ctx)
	if err != nil {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		return &region.Busy{Reason: "cannot get a timestamp from the scheduler to validate the request"}
	}
	t.known.Store(&knownTime{newest, began})
	if at > newest {
		return &FutureTime{Asked: at, Newest: newest}
	}
	return nil
}

// plausible reports whether check accepts a timestamp without asking the scheduler.
func (t *times) plausible(at uint64) bool {
	if t.now == nil || at == percolator.Newest {
		return true
	}
	known := t.known.Load()
	if known == nil {
		return false
	}
	if at <= known.newest {
		return true
	}
	ahead := base.Physical(at) - base.Physical(known.newest) // milliseconds
	age := t.env.Now().Sub(known.at)
	return age >= 0 && age < trusted && ahead <= uint64((age+allowance).Milliseconds())
}

// Timestamp combines the physical and logical parts of a timestamp.
func Timestamp(physical, logical int64) uint64 {
	return base.ComposeTS(physical, logical)
}
