package feed

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/kv/closedtime"
	"github.com/flotillakv/flotilla/kv/request"
)

const (
	// maxClockLead is more than a commit time that a store calculates can be ahead of the
	// scheduler. It must exceed mostLift of package txn.
	maxClockLead = 100 * base.Millisecond

	// schedulerTimeout bounds the wait for a timestamp.
	schedulerTimeout = 2 * time.Second
)

// step is one iteration of a watch. It never waits for a closed time, a lock or memory: a span that
// cannot advance asks for an early retry, and the others go on.
func (w *Watch) step(ctx context.Context) error {
	if err := w.updateResetTime(ctx); err != nil {
		return err
	}
	now := w.feed.opts.Env.Now()
	w.pause = idleInterval
	w.awaitedStores = w.awaitedStores[:0]

	// Bring the spans into line with the client's requests and the store's regions.
	if err := w.acceptRequests(now); err != nil {
		return err
	}
	if err := w.assignRegions(now); err != nil {
		return err
	}
	w.mergeNeighbours()

	// The live spans go first, because they are cheap. This also activates the queues of the
	// others, which must precede the timestamp for their buffer start.
	behind, err := w.advanceLiveSpans(ctx, now)
	if err != nil {
		return err
	}
	if err := w.setBufferStart(ctx, behind); err != nil {
		return err
	}
	if err := w.catchUp(ctx, behind); err != nil {
		return err
	}

	mayBeStalled := func(s *span) bool { return now.Sub(s.closedAt) > noReplicaTimeout }
	if slices.ContainsFunc(w.spans, mayBeStalled) {
		w.spans = slices.DeleteFunc(w.spans, func(s *span) bool { return w.endIfStalled(s, now) })
	}

	for _, store := range w.awaitedStores {
		w.feed.opts.Closed.Hurry(store)
	}
	return w.sendProgress(now)
}

// updateResetTime learns since when the cluster records range deletions. Any key may have been
// deleted unnoticed before that time, so it counts as a reset time of all regions.
func (w *Watch) updateResetTime(ctx context.Context) error {
	if w.Raw {
		return nil
	}
	since, err := w.feed.opts.TrackDeletions(ctx)
	if err != nil {
		return err
	}
	if since <= w.trackedSince {
		return nil
	}

	// If the time rises during a watch, the cluster has lost data. Every span then needs a reset,
	// even one that has passed that time, and only a scan sends one.
	w.trackedSince, w.resetTime = since, since
	for _, s := range w.spans {
		w.resetTime = max(w.resetTime, s.checkpoint+1, s.pass.upTo+1)
		w.buffer.setActive(s, false)
	}
	return nil
}

// advanceLiveSpans sends what the buffer has, and returns the spans that need a scan instead.
func (w *Watch) advanceLiveSpans(ctx context.Context, now time.Time) (behind []*span, _ error) {
	for _, s := range w.spans {
		readable, err := w.prepareSpan(s, now)
		if err != nil {
			return nil, err
		}

		if readable && s.needsScan() {
			behind = append(behind, s)
		} else if readable {
			if err := w.sendBuffered(ctx, s); err != nil {
				return nil, err
			}
		}

		if err := w.flushIfFull(); err != nil {
			return nil, err
		}
	}
	return behind, nil
}

// prepareSpan reports whether the client may and wants to read a span now, and activates the queue
// of such a span.
func (w *Watch) prepareSpan(s *span, now time.Time) (readable bool, _ error) {
	r, found := w.feed.replica(s)
	if !found {
		s.missingSince = cmp.Or(s.missingSince, now)
		w.retrySoon()
		return false, nil
	}
	s.missingSince = time.Time{}

	access := Empty
	if !s.hidden {
		var err error
		if access, err = w.Admit(r.Region); err != nil || access == Undecided {
			w.retrySoon()
			return false, err
		}
	}

	if r.Closed > s.closed {
		s.closed, s.closedAt = r.Closed, now
	}

	// Only this call activates a queue, so every loss of changes leads to a new buffer start.
	readable = access == Readable && (s.checkpoint < w.until || s.needsContents)
	if wasActive := w.buffer.setActive(s, readable); !wasActive {
		s.clearBufferStart(now)
	}

	if s.checkpoint < w.needed {
		w.requestClosedTime(r, w.needed)
	}
	if access == Empty {
		w.advanceEmptySpan(s, r)
	}
	return readable, nil
}

// advanceEmptySpan raises the checkpoint of a span whose keys are hidden from the client. It has no
// changes to send, so its locks do not matter.
func (w *Watch) advanceEmptySpan(s *span, r closedtime.Replica) {
	if minClosed := max(s.checkpoint, w.trackedSince, 1); r.Closed < minClosed {
		w.requestClosedTime(r, minClosed)
		return
	}

	if s.checkpoint == 0 || s.needsContents {
		w.addEmptySlice(s, r.Closed, s.needsContents)
	}
	s.pass = pass{upTo: r.Closed}
	s.finishPass()
}

// setBufferStart gives a buffer start to the spans that lack one. If the scheduler does not
// respond, it leaves that to a later step.
//
// The buffer start must be at or above every version that was applied before the queue became
// active (invariant 3). A timestamp taken afterwards covers the commit times that the scheduler has
// allocated. With async commit and one-phase commit, stores calculate commit times, which can be a
// little ahead of the scheduler. maxCommit covers those.
//
// REQUIRES: the spans' queues were activated before the call.
func (w *Watch) setBufferStart(ctx context.Context, spans []*span) error {
	if !slices.ContainsFunc(spans, func(s *span) bool { return s.bufferStart == infinity }) {
		return nil
	}

	call, cancel := env.WithTimeout(ctx, w.feed.opts.Env, schedulerTimeout)
	defer cancel()
	now, err := w.feed.opts.Now(call)
	if err != nil {
		return ctx.Err()
	}

	start := max(now, w.buffer.maxCommit.Load())

	// A restart forgets maxCommit, so only a bound is known for the versions from before it. That
	// bound has usually passed. While the scheduler's clock stands still it has not, and scans
	// serve the span. They must not wait for it, so it does not raise the catchUpTarget.
	var beforeRestart uint64
	if restartedAt := w.feed.opts.RestartedAt; restartedAt != nil && !w.Raw {
		beforeRestart = restartedAt() + maxClockLead
	}

	for _, s := range spans {
		if s.checkpoint > now+maxClockLead {
			return request.Invalidf("the watch begins after %d, which is in the future: the cluster's time is %d",
				s.checkpoint, now)
		}
		s.bufferStart = min(s.bufferStart, max(start, beforeRestart))
		s.catchUpTarget = min(s.catchUpTarget, start)
	}
	return nil
}

// retrySoon shortens the pause after this step.
func (w *Watch) retrySoon() { w.pause = min(w.pause, busyInterval) }

// requestClosedTime schedules an early retry. If the replica is not closed at ts, the step also
// asks the leader's store to advance its closed time.
func (w *Watch) requestClosedTime(r closedtime.Replica, ts uint64) {
	w.retrySoon()
	if r.Closed < ts && r.Leader != nil && !slices.Contains(w.awaitedStores, r.Leader.StoreId) {
		w.awaitedStores = append(w.awaitedStores, r.Leader.StoreId)
	}
}
