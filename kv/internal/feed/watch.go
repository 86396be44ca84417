package feed

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/proto/feedpb"
)

const (
	// The time between two steps of a watch that waits for a mark, and of one that has nothing to send.
	busyStep, idleStep = 30 * time.Millisecond, time.Second

	// After quietAfter idle steps in a row, a watch steps only half as often.
	quietAfter = 5

	// schedulerTimeout bounds the wait for a timestamp.
	schedulerTimeout = 2 * time.Second
)

// Watch serves one stream.
type Watch struct {
	Watcher
	feed *Feed
	cf   engine.CF

	mu      sync.Mutex
	added   requests
	charged int64 // to Feed.rangeBytes
	ended   bool

	// Notes.mu guards these two.
	woken    bool
	sleeping env.Event

	// The rest belongs to Run.
	parts       []*part // sorted
	requests    uint64  // whose ranges are in parts
	since       uint64  // the last result of Options.Since
	resetTime   uint64  // of all regions
	until       uint64
	needed      uint64
	neededUntil time.Time
	pause       time.Duration // before the next step
	idleSteps   int           // in a row
	hurried     []uint64      // the stores whose closed times this step waits for
	out         output
}

// Run passes responses to send until that fails, ctx ends or the watch cannot continue. It holds no view
// of the engine and no lock while send blocks. Its result is never nil.
func (w *Watch) Run(ctx context.Context, send func(*feedpb.WatchResponse) error) error {
	defer w.release()
	w.out = output{send: send, response: new(feedpb.WatchResponse)}
	for ; ctx.Err() == nil; w.rest(ctx) {
		if err := w.step(ctx); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// learnSince resets all parts when the time rises, also those that have passed it already.
func (w *Watch) learnSince(ctx context.Context) error {
	if w.Raw {
		return nil
	}
	since, err := w.feed.o.Since(ctx)
	if err != nil || since == 0 {
		return cmp.Or(err, ErrHeldBack)
	}
	if since > w.since {
		w.since, w.resetTime = since, since
		for _, p := range w.parts {
			w.resetTime = max(w.resetTime, p.mark+1, p.pass.upTo+1)
			w.feed.o.Notes.take(p, false)
		}
	}
	return nil
}

func (w *Watch) release() {
	for _, p := range w.parts {
		w.feed.o.Notes.replace(p)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.ended = true
	w.feed.rangeBytes.add(w.User, -w.charged)
	w.feed.watches.Add(-1)
	w.feed.metrics.watches.Dec()
}

// rest waits for the next step. Watches step at the same moments, so that their responses share packets.
// A note or a request ends the long pause, but not the short one, in which changes gather.
func (w *Watch) rest(ctx context.Context) {
	if w.pause == 0 {
		return
	}
	e, notes := w.feed.o.Env, w.feed.o.Notes
	until := func(step time.Duration) time.Duration { return step - time.Duration(e.Now().UnixNano())%step }
	var woken env.Event
	notes.mu.Lock()
	if w.pause == idleStep && !w.woken {
		woken = env.NewEvent(e)
	}
	w.woken, w.sleeping = false, woken
	notes.mu.Unlock()
	if woken == nil {
		w.idleSteps = 0
		_ = e.Sleep(ctx, until(busyStep)) // Run checks ctx
		return
	}
	step := idleStep
	if w.idleSteps++; w.idleSteps > quietAfter {
		step *= 2
	}
	ctx, cancel := env.WithTimeout(ctx, e, until(step))
	defer cancel()
	_ = woken.Wait(ctx)
}

// wake ends or prevents a long pause.
// REQUIRES: Notes.mu is held.
func (w *Watch) wake() {
	if w.woken = true; w.sleeping != nil {
		w.sleeping.Wake()
		w.sleeping = nil
	}
}
