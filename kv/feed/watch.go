package feed

import (
	"context"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/proto/feedpb"
)

const (
	// busyInterval is the time between the steps of a watch that has work or waits for something.
	busyInterval = 30 * time.Millisecond

	// idleInterval is the time between the steps of a watch that has nothing to send.
	idleInterval = time.Second

	// slowDownAfter is the number of idle steps in a row after which that interval doubles.
	slowDownAfter = 5
)

// Watch serves one stream.
type Watch struct {
	Watcher
	feed   *Feed
	buffer *ChangeBuffer
	cf     engine.CF // the family of the watched rows

	// mu guards what Add shares with Run.
	mu      sync.Mutex
	inbox   inbox
	charged int64 // this watch's share of Feed.rangeBytes
	ended   bool

	// buffer.mu guards these, because apply holds it already when it wakes a watch.
	woken  bool      // wake was called since the last pause began
	wakeUp env.Event // ends an idle pause; may be nil

	// The remaining fields belong to Run's goroutine.
	spans []*span // sorted and disjoint
	out   output

	requests      uint64 // the number of requests that were accepted
	until         uint64 // the client wants no changes after this time
	needed        uint64 // the client waits for this checkpoint, or 0
	neededExpires time.Time

	trackedSince  uint64 // the largest result of Options.TrackDeletions
	resetTime     uint64 // a scan from an earlier time sends a reset, in any region
	recoveryFloor uint64 // the last floor that checkFloor has found to be a recovery's

	pause         time.Duration // before the next step: 0, busyInterval or idleInterval
	idleSteps     int           // in a row
	awaitedStores []uint64      // the stores whose closed times this step has found too old
}

// Run passes responses to send until that fails, ctx ends or the watch cannot continue. It holds no
// view of the engine and no mutex while send blocks. Its result is never nil.
func (w *Watch) Run(ctx context.Context, send func(*feedpb.WatchResponse) error) error {
	defer w.release()

	w.out = output{send: send, response: new(feedpb.WatchResponse)}
	for ctx.Err() == nil {
		if err := w.step(ctx); err != nil {
			return err
		}
		w.waitForNextStep(ctx)
	}
	return ctx.Err()
}

// release frees all that the watch counts against the limits of its feed.
func (w *Watch) release() {
	for _, s := range w.spans {
		w.buffer.removeSpan(s)
	}

	w.mu.Lock()
	defer w.mu.Unlock()

	w.ended = true
	w.feed.rangeBytes.add(w.User, -w.charged)
	w.feed.watches.Add(-1)
	w.feed.metrics.watches.Dec()
}

// waitForNextStep pauses as the last step has asked. A change or a request ends an idle pause. It
// does not end a busy one, which gathers changes into one response.
func (w *Watch) waitForNextStep(ctx context.Context) {
	if w.pause == 0 {
		return
	}
	clock := w.feed.opts.Env

	// The step may have missed a change that arrived while it ran, so a woken watch is not idle.
	var wakeUp env.Event
	w.buffer.mu.Lock()
	idle := w.pause == idleInterval && !w.woken
	if idle {
		wakeUp = env.NewEvent(clock)
	}
	w.woken = false
	w.wakeUp = wakeUp
	w.buffer.mu.Unlock()

	if !idle {
		w.idleSteps = 0
		// All watches step at the same moments, so that their responses share packets.
		_ = env.AwaitTick(ctx, clock, busyInterval) // Run checks ctx
		return
	}

	w.idleSteps++
	interval := idleInterval
	if w.idleSteps > slowDownAfter {
		interval *= 2
	}
	ctx, cancel := env.WithTimeout(ctx, clock, env.UntilTick(clock, interval))
	defer cancel()
	_ = wakeUp.Wait(ctx) // the timeout is the normal end
}

// wake ends or prevents an idle pause.
// REQUIRES: w.buffer.mu is held.
func (w *Watch) wake() {
	w.woken = true
	if w.wakeUp != nil {
		w.wakeUp.Wake()
		w.wakeUp = nil
	}
}
