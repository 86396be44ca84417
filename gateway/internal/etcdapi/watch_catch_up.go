package etcdapi

import (
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/flotillakv/flotilla/etcd/etcdstore"
)

// A lane is one of the hub's three goroutines that read events. Most watches start just after a
// read of their keys. Their events are in memory, and must not wait for the scans of older ones.
type lane int

const (
	liveLane   lane = iota // for current watches
	recentLane             // for those up to recentRevisions behind
	oldLane
	laneCount

	recentRevisions = 1000
)

func (h *watchHub) wakeReaders() {
	for _, reader := range h.readers {
		reader.signal()
	}
}

// accepts reports whether the stream has taken the lane's previous batch.
func (s *watchStream) accepts(l lane) bool { return !s.stalled && s.deliveries[l] == 0 }

// catchUp reads events for the watches that are behind. Each batch serves all watches whose
// position lies in it, on whichever stream.
//
// Every other batch is for the lowest position, which collects the other watches on its way, so
// that any number of them costs at most two passes over the history. The batches in between are for
// a random watch, so that none has to wait until those behind it have arrived.
func (h *watchHub) catchUp(ctx context.Context, l lane) {
	for lowest := true; ctx.Err() == nil; lowest = !lowest {
		positions := h.waitingPositions(l)
		if len(positions) == 0 {
			await(ctx, h.readers[l])
			continue
		}

		first := positions[rand.IntN(len(positions))]
		if lowest {
			first = slices.Min(positions)
		}

		switch b, err := readBatch(ctx, h.source, l, first, math.MaxInt64); {
		case err == nil:
			h.offer(b)
		case errors.Is(err, rpctypes.ErrGRPCCompacted):
			h.sync(ctx) // a scan can notice a compaction before a round does
			h.passCompacted(h.source.Head(), first)
		default:
			await(ctx, time.After(readRetryPause))
		}
	}
}

// waitingPositions returns the positions of the watches that wait for a batch of the lane.
func (h *watchHub) waitingPositions(l lane) (positions []int64) {
	h.mu.Lock()
	defer h.mu.Unlock()

	anyOld := false
	for s := range h.lagging {
		if !s.accepts(l) {
			continue
		}
		for w := range s.behind {
			old := h.revision-w.next >= recentRevisions
			if old == (l == oldLane) {
				positions = append(positions, w.next)
			}
			anyOld = anyOld || old
		}
	}

	// Writes may have made a watch old after the other reader had left it to this one.
	if anyOld && l == recentLane {
		h.readers[oldLane].signal()
	}
	return positions
}

// offer advances the watches whose position lies in the batch. None passes the hub's revision,
// since a later report of progress would then be below an event that the client has received.
func (h *watchHub) offer(b *eventBatch) {
	h.mu.Lock()
	defer h.mu.Unlock()

	last := min(b.last, h.revision)
	for s := range h.lagging {
		if !s.accepts(b.lane) {
			continue
		}

		for w := range s.behind {
			if w.next < b.first || w.next > last {
				continue
			}
			if len(b.within(w.keys)) > 0 {
				s.deliver(w, b, last)
			}
			w.next = last + 1
			h.place(w)
		}
		s.reportProgress()
	}
	h.evictSlowStreams()
}

// passCompacted moves or ends the watches at compacted revisions, after a read of the revision
// missing has failed.
func (h *watchHub) passCompacted(head etcdstore.Head, missing int64) {
	if head.Compacted <= missing { // the head's summary does not cover the gap
		head = etcdstore.Head{Compacted: missing + 1}
	}

	h.mu.Lock()
	defer h.mu.Unlock()

	for s := range h.lagging {
		for w := range s.behind {
			if w.next < head.Compacted {
				s.skipOrEnd(w, head)
			}
		}
	}
}
