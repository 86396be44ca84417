package topology

import (
	"context"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/proto/topologypb"
	"github.com/flotillakv/flotilla/scheduler/cluster"
)

// Watcher follows a feed. It is not safe for concurrent use.
type Watcher struct {
	feed        *Feed
	kinds       kindSet
	withRegions bool // in snapshots

	mask     func() *keyspace.Mask // returns the present one
	usedMask *keyspace.Mask        // that of the last message
	begun    bool                  // usedMask is set

	atLeast uint64 // the oldest revision that a snapshot may have
	after   uint64 // the revision that it has reached
	pager   *pager // nil unless a snapshot is being sent
}

// Watch returns a watcher, which the caller must close. Its snapshots are of at least the revision
// atLeast, which the feed must have reached. It gets no region with a bound that mask hides.
func (f *Feed) Watch(req *topologypb.WatchRequest, atLeast uint64, mask func() *keyspace.Mask) (*Watcher, error) {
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
		atLeast: atLeast, after: req.After, mask: mask,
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
	w.await(ctx, wait)
	if err := w.feed.budget.awaitTurn(ctx); err != nil {
		return nil, err
	}
	m := w.poll()
	if w.feed.term.Err() != nil || !w.feed.o.Valid() {
		return nil, ErrEnded
	}
	return m, w.feed.budget.awaitBandwidth(ctx, m)
}

// await returns when the watcher has something to read, after wait, or when ctx or the term ends.
func (w *Watcher) await(ctx context.Context, wait time.Duration) {
	patience := time.NewTimer(wait)
	defer patience.Stop()
	for {
		changed := w.feed.alarms.await(w.kinds) // first, so that no change falls in between
		if w.pager != nil || !w.feed.ring.endsAt(w.after, w.kinds) {
			return
		}
		select {
		case <-changed:
			continue
		case <-patience.C:
		case <-w.feed.term.Done():
		case <-ctx.Done():
		}
		return
	}
}

// poll returns the next message without waiting.
func (w *Watcher) poll() *Message {
	limit, mask := w.feed.limits.messageBytes, w.mask()

	// With other permissions, the watcher sees other regions, although none of them has changed.
	if w.begun && w.withRegions && !mask.Equal(w.usedMask) {
		w.endSnapshot()
		w.after = 0
	}
	w.usedMask, w.begun = mask, true

	if w.pager == nil {
		if changes, upTo, ok := w.feed.ring.read(w.after, w.kinds, limit); ok {
			w.after = upTo
			return &Message{Revision: upTo, changes: withoutSecrets(changes, mask)}
		}
	}
	for m := new(Message); ; w.endSnapshot() {
		if w.pager == nil {
			w.beginSnapshot()
			m.Snapshot = true
		}
		var last, ok bool
		if m.changes, last, ok = w.pager.page(w.kinds, limit, mask); !ok {
			continue
		}
		if last {
			m.Revision, w.after = w.pager.revision, w.pager.revision
			w.endSnapshot()
		}
		return m
	}
}

// withoutSecrets reports the regions with a secret bound as removed, because the watcher may have
// known them with other bounds. Clients route by the watch, so the bounds cannot be replaced.
func withoutSecrets(changes []*change, mask *keyspace.Mask) []*change {
	if mask == nil {
		return changes
	}

	shown := slices.Clone(changes)
	for i, c := range shown {
		if c.region != nil && hasSecret(c.region, mask) {
			shown[i] = &change{object: regionObject(c.id, nil), revision: c.revision}
		}
	}
	return shown
}

func hasSecret(r *cluster.Region, mask *keyspace.Mask) bool {
	return mask.IsSecret(r.Meta.StartKey) || mask.IsSecret(r.Meta.EndKey)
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
