package etcdapi

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/flotillakv/flotilla/env"
)

const (
	pollTimeout = 3 * time.Second

	// pollPause limits the questions that clients can cause.
	pollPause = 50 * time.Millisecond
)

// poller asks the scheduler one question at intervals, and earlier on demand.
type poller struct {
	wanted chan struct{}
	next   atomic.Pointer[chan struct{}] // closed at the end of the poll that begins next
}

func newPoller() *poller {
	p := &poller{wanted: make(chan struct{}, 1)}
	p.next.Store(new(make(chan struct{})))
	return p
}

// run calls poll until ctx ends.
func (p *poller) run(ctx context.Context, interval time.Duration, poll func(context.Context)) {
	for ctx.Err() == nil {
		done := p.next.Swap(new(make(chan struct{})))
		limited, cancel := context.WithTimeout(ctx, pollTimeout)
		poll(limited)
		cancel()
		close(*done)

		earliest := time.Now().Add(pollPause)
		select {
		case <-ctx.Done():
		case <-env.NextTick(interval):
		case <-p.wanted:
			time.Sleep(time.Until(earliest))
		}
	}
}

// wake asks for a poll.
func (p *poller) wake() {
	select {
	case p.wanted <- struct{}{}:
	default:
	}
}

// refresh waits for a new poll, but no longer than one may take.
func (p *poller) refresh(ctx context.Context) {
	done := p.next.Load()
	p.wake()

	select {
	case <-*done:
	case <-ctx.Done():
	case <-time.After(pollTimeout):
	}
}
