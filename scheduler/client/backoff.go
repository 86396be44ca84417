package client

import (
	"context"
	"time"

	"github.com/flotillakv/flotilla/env"
)

// The pauses between attempts.
const (
	firstPause    = 10 * time.Millisecond
	electionPause = 150 * time.Millisecond // the longest one in the first seconds
	lastPause     = time.Second
)

// backOff paces the attempts during one outage. A pause adds to the outage, so pauses double only
// up to electionPause. They grow further when the outage lasts longer than an election does.
type backOff struct {
	env   env.Env
	slept time.Duration
}

// sleep waits between half and all of the next pause, so that clients do not return together.
func (b *backOff) sleep(ctx context.Context) error {
	limit := min(firstPause+b.slept, max(electionPause, b.slept/40), lastPause)
	pause := jitter(b.env, limit)
	b.slept += pause
	return b.env.Sleep(ctx, pause)
}

func jitter(e env.Env, limit time.Duration) time.Duration {
	return limit/2 + time.Duration(e.Rand().Int64N(int64(limit/2)))
}
