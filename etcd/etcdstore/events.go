package etcdstore

import (
	"cmp"
	"context"
	"sort"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// eventBytes is the size after which a result of Events takes no further revision.
const eventBytes = 1 << 20

// Events returns the events of all keys in the revisions [from, next), in order and with their
// previous values. The caller must not change them. next equals from if the store does not know that
// revision yet. The previous values of a large deletion are missing: see LacksPrevious.
//
// The error is rpctypes.ErrGRPCCompacted if the events are gone. Events serves compacted revisions as
// long as it has them, because it may learn of a change together with its compaction.
func (s *Store) Events(ctx context.Context, from int64) (events []*mvccpb.Event, next int64, err error) {
	st := s.current.Load()
	if st == nil {
		if st, err = s.joinRound().wait(ctx); err != nil {
			return nil, from, err
		}
	}
	if from < st.base.history.firstEvent {
		return nil, from, rpctypes.ErrGRPCCompacted
	}

	page := eventPage{next: max(from, emptyRevision+1)}
	if page.next <= st.base.folded.revision {
		err = s.readJournal(ctx, st, page.next, page.add)
	} else {
		i := sort.Search(len(st.entries), func(i int) bool { return st.entries[i].to.revision >= page.next })
		for more := true; more && i < len(st.entries); i++ {
			more, err = page.add(st.entries[i])
		}
	}

	if err != nil {
		return nil, from, err
	}
	return page.events, page.next, nil
}

// eventPage collects a result of Events.
type eventPage struct {
	events []*mvccpb.Event
	next   int64
	size   int
}

// add takes the events of an entry, and reports whether the page has capacity for more.
func (p *eventPage) add(e *entry) (more bool, _ error) {
	e.decoded.Do(func() { e.decoded.events, e.decoded.err = decodeEvents(e.changes) })
	if e.decoded.err != nil {
		return false, e.decoded.err
	}

	events := e.decoded.events
	events = events[sort.Search(len(events), func(i int) bool { return events[i].Kv.ModRevision >= p.next }):]
	for i := 0; i < len(events) && (p.size < eventBytes || events[i].Kv.ModRevision < p.next); i++ {
		event, err := events[i].plain()
		if err != nil {
			return false, err
		}
		p.events, p.next = append(p.events, event), event.Kv.ModRevision+1
		p.size += rowOverhead + len(event.Kv.Key) + len(event.Kv.Value) + len(event.PrevKv.GetValue())
	}

	if p.size >= eventBytes {
		return false, nil
	}
	p.next = max(p.next, e.to.revision+1) // the first revision of a history has no events
	return true, nil
}

// storedEvent is an event whose values may be compressed. An entry keeps its events in this form, so that
// they take little memory beside the entry's own.
type storedEvent struct {
	*mvccpb.Event
	compressed, previousCompressed bool
}

func (e storedEvent) plain() (*mvccpb.Event, error) {
	if !e.compressed && !e.previousCompressed {
		return e.Event, nil
	}
	kv, err := storedKey{e.Kv, e.compressed}.plain()
	previous, previousErr := storedKey{e.PrevKv, e.previousCompressed}.plain()
	return &mvccpb.Event{Type: e.Type, Kv: kv, PrevKv: previous}, cmp.Or(err, previousErr)
}

func decodeEvents(changes []*change) (events []storedEvent, err error) {
	changedTwice := false
	for _, c := range changes {
		if c.revision == 0 {
			continue
		}

		var key, previous storedKey
		kind := mvccpb.Event_PUT
		if c.value == nil {
			kind, key.KeyValue = mvccpb.Event_DELETE, &mvccpb.KeyValue{Key: c.row[1:], ModRevision: c.revision}
		} else if key, err = parseKey(c.row, c.value); err != nil {
			return nil, err
		}
		if isOmitted(c.previous) {
			previous.KeyValue = OmittedPrevKv
		} else if c.previous != nil {
			if previous, err = parseKey(c.row, c.previous); err != nil {
				return nil, err
			}
		}

		changedTwice = changedTwice || previous.GetModRevision() == c.revision
		event := &mvccpb.Event{Type: kind, Kv: key.KeyValue, PrevKv: previous.KeyValue}
		events = append(events, storedEvent{event, key.compressed, previous.compressed})
	}

	if changedTwice {
		skipIntermediateValues(events)
	}
	return events, nil
}

// skipIntermediateValues gives all events of a key in one revision the value of the revision before.
func skipIntermediateValues(events []storedEvent) {
	firsts := make(map[string]storedEvent)
	for i, event := range events {
		switch first := firsts[string(event.Kv.Key)]; {
		case first.GetKv().GetModRevision() != event.Kv.ModRevision:
			firsts[string(event.Kv.Key)] = event
		case event.PrevKv != nil:
			events[i].PrevKv, events[i].previousCompressed = first.PrevKv, first.previousCompressed
		}
	}
}
