package etcdstore

import (
	"context"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/kv/client"
)

const (
	// timestampLife is how long after its request a timestamp serves new entries. With the two
	// milliseconds that startBetween may subtract, a commit's timestamp is at most 50 ms older than its writes.
	timestampLife = 48 * time.Millisecond

	// timestampRenewal is the age at which a busy writer requests the next timestamp.
	timestampRenewal = timestampLife / 3
)

// entryTimes gives entries their timestamps, without a request to the scheduler for each.
//
// The entries count upward from just before a recent timestamp of the scheduler. So they stay behind
// the scheduler, and every transaction that begins after an entry's commit sees that entry. Only a
// reader with a later timestamp lifts a commit, which the next entry must then follow.
type entryTimes struct {
	mu        sync.Mutex
	known     client.Timestamp // from the scheduler
	requested time.Time
	pending   *timestampRequest // may be nil
}

type timestampRequest struct {
	done chan struct{}
	err  error
}

// startAt returns the start of an entry for the writes that have arrived by now. The start is at least
// the commit of the last entry, and the scheduler has reached it.
func (w *writer) startAt(ctx context.Context, last client.Timestamp) (client.Timestamp, error) {
	for now := time.Now(); ; {
		known, age, request := w.renewTimestamp(ctx, last, now)
		if known >= last && age < timestampLife {
			return startBetween(last, known), nil
		}

		finished := w.watchForStall(writerLoop)
		<-request.done
		finished(nil)
		if request.err != nil {
			return 0, request.err
		}
	}
}

// startBetween returns a timestamp from last to known that no other writer can have. Writers recognise
// their entries by the start, so an equal one would make a writer mistake another's entry for its own.
//
// known belongs to this writer. So does the upper half of the millisecond before it, because the
// scheduler allocates far fewer timestamps in that time, unless its clock stands still. For that case,
// rounds also compare an entry's position.
func startBetween(last, known client.Timestamp) client.Timestamp {
	current := client.Timestamp(base.ComposeTS(int64(base.Physical(uint64(known))), 0))
	if last >= current {
		return known
	}
	return max(last, current-base.Millisecond/2)
}

// renewTimestamp returns the known timestamp and its age. If that timestamp is below least or is
// getting old, it also returns a request for another.
func (w *writer) renewTimestamp(
	ctx context.Context, least client.Timestamp, now time.Time,
) (client.Timestamp, time.Duration, *timestampRequest) {
	t := &w.times
	t.mu.Lock()
	defer t.mu.Unlock()

	age := now.Sub(t.requested)
	if t.pending == nil && (t.known < least || age >= timestampRenewal) {
		t.pending = &timestampRequest{done: make(chan struct{})}
		w.loops.Go(func() { w.requestTimestamp(ctx, least) })
	}
	return t.known, age, t.pending
}

func (w *writer) requestTimestamp(ctx context.Context, least client.Timestamp) {
	requested, asked := time.Now(), w.expiry.now()
	tx, err := w.beginFrom(ctx, least)
	if err == nil {
		w.expiry.observe(tx.StartTS(), asked)
	}

	t := &w.times
	t.mu.Lock()
	defer t.mu.Unlock()

	if err == nil {
		t.known, t.requested = tx.StartTS(), requested
	}
	t.pending.err = err
	close(t.pending.done)
	t.pending = nil
}
