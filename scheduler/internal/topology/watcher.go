package topology

import (
	"context"
	"time"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/proto/topologypb"
)

// All watchers share a bandwidth, so that they cannot take the processors from heartbeats and
// timestamps when a million regions change at once. Small messages are not counted, so a change of
// a store does not wait behind them.
const (
	bytesPerSecond = 64 << 20
	burstBytes     = 16 << 20
	smallMessage   = 2 << 10
)

// Watcher follows a feed. It is not safe for concurrent use.
type Watcher struct {
	feed        *Feed
	kinds       kindSet
	withRegions bool // in snapshots

	atLeast uint64 // the oldest revision that a snapshot may have
	after   uint64 // the revision that it has reached
	pager   *pager // nil unless a snapshot is being sent
}

// Watch returns a watcher, which the caller must close. Its snapshots are of at least the revision
// atLeast, which the feed must have reached.
func (f *Feed) Watch(req *topologypb.WatchRequest, atLeast uint64) (*Watcher, error) {
	kinds, err := kindsOf(req.Kinds)
	if err != nil {
		return nil, err
	}
	if f.watchers.Add(1) > MaxWatchers {
		f.watchers.Add(-1)
		return nil, ErrTooManyWatchers
	}
	return &Watcher{
		feed: f, kinds: kinds, withRegions: kinds.has(topologypb.Kind_REGION) && !req.SkipRegionSnapshot,
		atLeast: atLeast, after: req.After,
	}, nil
}

// Close frees the watcher's place.
func (w *Watcher) Close() {
	w.endSnapshot()
	w.feed.watchers.Add(-1)
}

// Follow passes messages to send until that fails, ctx ends or the term is over. The first message
// comes at once.
func (w *Watcher) Follow(ctx context.Context, send func(*Message) error) error {
	for wait := time.Duration(0); ; wait = w.feed.limits.progressEvery {
		m, err := w.Next(ctx, wait)
		if err == nil {
			err = send(m)
		}
		if err != nil {
			return err
		}
	}
}

// Next returns the next page of a snapshot or the next changes. If there are none within wait, it
// returns a progress mark.
func (w *Watcher) Next(ctx context.Context, wait time.Duration) (*Message, error) {
	patience := time.NewTimer(wait)
	defer patience.Stop()
	for patient := wait > 0; ctx.Err() == nil; {
		changed := w.feed.alarms.await(w.kinds) // first, so that no change falls in between
		m := w.poll()
		switch {
		case w.feed.term.Err() != nil || !w.feed.o.Valid():
			return nil, ErrEnded
		case !m.mark || !patient:
			return m, w.feed.pace(ctx, m)
		}
		select {
		case <-changed:
		case <-patience.C:
			patient = false
		case <-w.feed.term.Done():
		case <-ctx.Done():
		}
	}
	return nil, ctx.Err()
}

// poll returns the next message without waiting.
func (w *Watcher) poll() *Message {
	limit := w.feed.limits.messageBytes
	if w.pager == nil {
		if changes, upTo, ok := w.feed.ring.read(w.after, w.kinds, limit); ok {
			w.after = upTo
			return &Message{Revision: upTo, changes: changes, mark: len(changes) == 0}
		}
	}
	for m := new(Message); ; w.endSnapshot() {
		if w.pager == nil {
			w.beginSnapshot()
			m.Snapshot = true
		}
		var last, ok bool
		if m.changes, last, ok = w.pager.page(w.kinds, limit); !ok {
			continue
		}
		if last {
			m.Revision, w.after = w.pager.revision, w.pager.revision
			w.endSnapshot()
		}
		return m
	}
}

func (w *Watcher) beginSnapshot() {
	w.pager = &pager{withRegions: w.withRegions}
	if w.withRegions {
		w.pager.snapshot = w.feed.snapshots.acquire(w.feed, w.atLeast)
		return
	}
	objects, revision := w.feed.copyObjects()
	w.pager.snapshot = &snapshot{objects: objects, revision: revision}
}

func (w *Watcher) endSnapshot() {
	if w.pager != nil && w.withRegions {
		w.feed.snapshots.release(w.pager.snapshot)
	}
	w.pager = nil
}

// pace waits until the shared bandwidth allows a message.
func (f *Feed) pace(ctx context.Context, m *Message) error {
	size := 0
	for _, c := range m.changes {
		size += c.size
	}
	if size <= smallMessage {
		return nil
	}
	return env.Real().Sleep(ctx, f.bandwidth.ReserveN(time.Now(), min(size, burstBytes)).Delay())
}
