package feed

import (
	"bytes"
	"slices"
	"sort"
	"sync"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/kv/closedtime"
	"github.com/flotillakv/flotilla/proto/feedpb"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// A span is returned to the client if its closed time has not risen for one of these times.
const (
	stalledReplicaTimeout = 5 * time.Second        // the store has its replica
	splitReplicaTimeout   = 3 * time.Second        // its region has split, and the new one has not started
	noReplicaTimeout      = 200 * time.Millisecond // the store never had its replica
)

// removedReplicaTimeout is how long a span stays after its replica has left the store. It is short,
// because every move of a replica delays its watches by this time. It is not zero, because the source
// of a merge leaves just before the target takes its keys.
const removedReplicaTimeout = 300 * time.Millisecond

// regionIndex finds the store's replicas by key. Its results may be a step old, which is safe,
// because Feed.replica checks the bounds before each use.
type regionIndex struct {
	replicas closedtime.Replicas

	mu      sync.Mutex
	sorted  []*metapb.Region
	builtAt time.Time
}

// seek returns the region that contains a key, or else the next one, or nil.
func (x *regionIndex) seek(key []byte, now time.Time) *metapb.Region {
	x.mu.Lock()
	defer x.mu.Unlock()

	r := x.search(key)
	current, _ := x.replicas.Progress(r.GetId())
	if r != nil && current.Region == r && current.Applied != 0 && region.Contains(r, key) {
		return r
	}

	// Rebuilding visits every replica, so all watches share the result for a step.
	if now.Sub(x.builtAt).Abs() >= busyInterval {
		x.rebuild()
		x.builtAt = now
	}
	return x.search(key)
}

func (x *regionIndex) rebuild() {
	x.sorted = x.sorted[:0]
	for p := range x.replicas.AllProgress() {
		if p.Applied != 0 { // not the source of a merge, which its target may overlap
			x.sorted = append(x.sorted, p.Region)
		}
	}
	slices.SortFunc(x.sorted, func(a, b *metapb.Region) int { return bytes.Compare(a.StartKey, b.StartKey) })
}

func (x *regionIndex) search(key []byte) *metapb.Region {
	i := sort.Search(len(x.sorted), func(i int) bool { return beforeEnd(key, x.sorted[i].EndKey) })
	if i == len(x.sorted) {
		return nil
	}
	return x.sorted[i]
}

// replica returns the replica of a span's region, if that still contains the whole span.
func (f *Feed) replica(s *span) (r closedtime.Replica, found bool) {
	r, found = f.opts.Closed.Replica(s.region)
	return r, found && (s.hidden || region.Contains(r.Region, s.from) && region.ContainsEnd(r.Region, s.to))
}

// assignRegions splits the spans at the bounds of the store's replicas, and gives each its region.
// Keys without a replica get a span of their own, which endIfStalled returns to the client.
func (w *Watch) assignRegions(now time.Time) error {
	for i := 0; i < len(w.spans); i++ { // a split inserts the span that the next iteration visits
		s := w.spans[i]
		from, to, hidden := w.Hidden(s.from)
		if s.hidden = hidden; hidden {
			if err := w.assignHidden(i, from, to, now); err != nil {
				return err
			}
			continue
		}

		if r, found := w.feed.replica(s); found && r.Applied != 0 {
			continue
		}
		r := w.feed.regions.seek(s.from, now)
		if r == nil {
			continue
		}

		// The span begins either within r, or in a gap before it.
		inside := region.Contains(r, s.from)
		bound := r.StartKey
		if inside {
			bound = r.EndKey
		}

		if from, _, hidden := w.Hidden(bound); hidden && bytes.Compare(s.from, from) < 0 {
			bound = from
		}

		if err := w.endSpanAt(i, bound); err != nil {
			return err
		}
		if inside {
			w.spans[i].assign(r)
		}
	}
	return nil
}

// assignHidden is the part of assignRegions for a span that begins in the hidden range [from, to).
// The responses show the bounds of spans, so the span does not follow the regions of that range.
func (w *Watch) assignHidden(i int, from, to []byte, now time.Time) error {
	if err := w.endSpanAt(i, to); err != nil {
		return err
	}
	if r, found := w.feed.replica(w.spans[i]); found && r.Applied != 0 {
		return nil
	}

	r := w.feed.regions.seek(from, now)
	if r == nil {
		r = w.feed.regions.seek(nil, now)
	}
	if r != nil {
		w.spans[i].assign(r)
	}
	return nil
}

// endSpanAt splits the span with an index, if it continues beyond a bound.
func (w *Watch) endSpanAt(i int, bound []byte) error {
	s := w.spans[i]
	if len(bound) == 0 || !beforeEnd(bound, s.to) {
		return nil
	}

	left, right := s.splitAt(bound)
	if err := w.charge(left.size() + right.size() - s.size()); err != nil {
		return err
	}
	w.buffer.splitSpan(s, left, right)
	w.spans = slices.Replace(w.spans, i, i+1, left, right)
	return nil
}

func (s *span) assign(r *metapb.Region) {
	if s.region != r.Id {
		s.region, s.missingSince = r.Id, time.Time{}
	}
}

// mergeNeighbours joins spans whose regions have merged, so that a long watch does not collect
// them.
func (w *Watch) mergeNeighbours() {
	var left *span
	w.spans = slices.DeleteFunc(w.spans, func(s *span) bool {
		if left == nil || !w.canMerge(left, s) {
			left = s
			return false
		}

		oldSize := left.size() + s.size()
		w.buffer.mergeSpans(left, s)
		_ = w.charge(left.size() - oldSize) // only growth fails
		return true
	})
}

// canMerge reports whether two spans are adjacent in one region, and the progress of the left one
// describes both.
func (w *Watch) canMerge(left, right *span) bool {
	if left.hidden || right.hidden || left.region != right.region || !bytes.Equal(left.to, right.from) {
		return false
	}

	settled := func(s *span) bool { return !s.inPass() && !s.needsScan() && !s.justScanned }
	if left.checkpoint != right.checkpoint || !settled(left) || !settled(right) {
		return false
	}

	r, found := w.feed.replica(left)
	return found && region.ContainsEnd(r.Region, right.to)
}

// stalled reports whether a span has waited too long for this store.
func (f *Feed) stalled(s *span, now time.Time) bool {
	waited := now.Sub(s.closedAt)
	if s.missingSince.IsZero() {
		return waited > stalledReplicaTimeout
	}
	if s.region == 0 {
		return waited > noReplicaTimeout
	}
	if _, hasSplit := f.opts.Closed.Replica(s.region); hasSplit {
		return waited > splitReplicaTimeout
	}
	return now.Sub(s.missingSince) > removedReplicaTimeout
}

// endIfStalled returns a span to the client if this store cannot advance it. The client continues
// on another replica, and the caller removes the span from w.spans.
func (w *Watch) endIfStalled(s *span, now time.Time) (ended bool) {
	if !w.feed.stalled(s, now) || w.responseFull() {
		return false
	}

	r := &feedpb.Range{Start: w.userKey(s.from), End: w.userKey(s.to)}
	w.out.response.Ended = append(w.out.response.Ended, r)
	w.out.size += itemBytes + len(r.Start) + len(r.End)

	w.buffer.removeSpan(s)
	_ = w.charge(-s.size()) // only growth fails
	return true
}
