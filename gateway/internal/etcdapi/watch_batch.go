package etcdapi

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"sort"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

const (
	// minBatchBytes is the size up to which a batch joins several reads of events.
	minBatchBytes = 256 << 10
	// eventOverhead is roughly the memory of an event without its keys and values.
	eventOverhead = 256
)

// An eventBatch has the events of all keys in the revisions from first to last. All watches share
// it, and each finds its own events by a binary search.
type eventBatch struct {
	lane        lane
	first, last int64
	events      []*mvccpb.Event
	byKey       []int // indexes of events, in the order of their keys
	size        int

	retainedAt int64 // see watchHub.retain
}

// readBatch reads the events from the revision first on. It stops at about the revision until.
func readBatch(ctx context.Context, source eventSource, l lane, first, until int64) (*eventBatch, error) {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()

	b := &eventBatch{lane: l, first: first, last: first - 1}
	for b.last < until && b.size < minBatchBytes {
		events, next, err := source.Events(ctx, b.last+1)
		if err != nil || next == b.last+1 {
			if b.last >= first {
				break
			}
			return nil, cmp.Or(err, rpctypes.ErrGRPCFutureRev)
		}

		b.last = next - 1
		for _, e := range events {
			b.byKey = append(b.byKey, len(b.events))
			b.events = append(b.events, e)
			b.size += eventOverhead + len(e.Kv.Key) + len(e.Kv.Value) + len(e.PrevKv.GetValue())
		}
	}

	slices.SortFunc(b.byKey, func(i, j int) int { return bytes.Compare(b.events[i].Kv.Key, b.events[j].Kv.Key) })
	return b, nil
}

// within returns the part of byKey that lies in the range.
func (b *eventBatch) within(keys keyRange) []int {
	find := func(key string) int {
		return sort.Search(len(b.byKey), func(i int) bool { return string(b.events[b.byKey[i]].Kv.Key) >= key })
	}
	if keys.end == "" {
		return b.byKey[find(keys.start):]
	}
	return b.byKey[find(keys.start):find(keys.end)]
}

// eventsFor returns the events that w receives of the revisions from first to last.
func (b *eventBatch) eventsFor(w *watch, first, last int64) []*mvccpb.Event {
	indexes := slices.Clone(b.within(w.keys))
	slices.Sort(indexes)

	events := make([]*mvccpb.Event, 0, len(indexes))
	for _, i := range indexes {
		e := b.events[i]
		filtered := w.noPut && e.Type == mvccpb.Event_PUT || w.noDelete && e.Type == mvccpb.Event_DELETE
		if filtered || e.Kv.ModRevision < first || e.Kv.ModRevision > last {
			continue
		}

		if e.PrevKv != nil && e.Kv.ModRevision < w.prevFrom {
			e = &mvccpb.Event{Type: e.Type, Kv: e.Kv}
		}
		events = append(events, e)
	}
	return events
}
