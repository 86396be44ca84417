package backoff

import (
	"context"
	"time"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/errcode"
)

// Temporary reports whether err says that the cluster cannot serve a request now, or that the
// request's outcome is unknown. Only a request that may take effect twice can be repeated after it.
func Temporary(err error) bool {
	return errcode.Has(err, errcode.Unavailable, errcode.SchedulerUnreachable, errcode.OutcomeUnknown)
}

// Always is the condition of a [Retry] that repeats after every error.
func Always(error) bool { return true }

// Retry says which failures are repeated, and for how long. Without a limit, only the context ends
// the attempts.
type Retry struct {
	If    func(error) bool // the errors that allow another attempt; nil means Temporary
	Pause time.Duration    // the time between two attempts

	Timeout  time.Duration // the limit of the time since the first failure, or 0
	Attempts int           // the limit of the number of attempts, or 0

	failures     int
	failingSince time.Time
}

// Do calls try until it succeeds, its error allows no other attempt, a limit is reached, or ctx
// ends. It returns the error of the last attempt.
//
// An attempt that ctx has cut off usually says nothing about the cause, so Do then returns the
// error before it. It never hides an unknown outcome in this way, or an error that is final.
func (r Retry) Do(ctx context.Context, try func() error) error {
	var previous error
	for {
		err := try()
		if err == nil || !r.allows(err) {
			return err
		}

		cutOff := ctx.Err() != nil && previous != nil
		if cutOff && !errcode.Has(err, errcode.OutcomeUnknown) {
			return previous
		}
		if !r.pause(ctx) {
			return err
		}
		previous = err
	}
}

// Again is for a caller that has its own loop. It counts a failure, and reports whether to try
// again, after the pause.
func (r *Retry) Again(ctx context.Context, err error) bool { return r.allows(err) && r.pause(ctx) }

// Reset starts the limits anew, after the caller has made progress.
func (r *Retry) Reset() { r.failures = 0 }

func (r *Retry) allows(err error) bool {
	if r.If == nil {
		return Temporary(err)
	}
	return r.If(err)
}

// pause counts a failure, and waits for the next attempt. It returns false if there is none.
func (r *Retry) pause(ctx context.Context) bool {
	if r.failures == 0 {
		r.failingSince = time.Now()
	}
	r.failures++

	if r.failures == r.Attempts || r.Timeout > 0 && time.Since(r.failingSince) >= r.Timeout {
		return false
	}
	return env.Real().Sleep(ctx, r.Pause) == nil
}
