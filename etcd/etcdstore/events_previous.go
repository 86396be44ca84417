package etcdstore

import (
	"bytes"
	"context"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/kv/client"
)

// OmittedPrevKv is the PrevKv of all events whose entries omit the previous value.
var OmittedPrevKv = new(mvccpb.KeyValue)

// LacksPrevious reports whether the PrevKv of a result of Events is only a placeholder, which must
// not reach a client. WithPrevious reads the real value.
func LacksPrevious(event *mvccpb.Event) bool { return event.PrevKv == OmittedPrevKv }

// EventSize estimates the memory of an event. It is more than the size of the event in a response.
func EventSize(event *mvccpb.Event) int {
	return rowOverhead + len(event.Kv.Key) + len(event.Kv.Value) + len(event.PrevKv.GetKey()) + len(event.PrevKv.GetValue())
}

// WithPrevious returns the first of some events of one revision, with their real previous values. It
// stops after the event with which their sizes reach maxBytes.
//
// The error is rpctypes.ErrGRPCCompacted if the values are gone. Like Events, it serves a compacted
// revision as long as it can.
func (s *Store) WithPrevious(ctx context.Context, events []*mvccpb.Event, maxBytes int) (_ []*mvccpb.Event, err error) {
	st := s.current.Load()
	if st == nil {
		if st, err = s.joinRound().wait(ctx); err != nil {
			return nil, err
		}
	}

	revision := events[0].Kv.ModRevision - 1
	if revision < st.base.history.firstEvent-1 {
		return nil, rpctypes.ErrGRPCCompacted
	}
	past, err := s.stateAt(ctx, st, revision)
	if err != nil {
		return nil, err
	}

	page := previousPage{rest: events, room: maxBytes}
	for page.wantsMore() {
		if !LacksPrevious(page.rest[0]) {
			page.add(page.rest[0])
		} else if err := page.addAdjacent(ctx, s.kv, past); err != nil {
			return nil, compactedIfCollected(err)
		}
	}
	return page.complete, nil
}

// previousPage collects a result of WithPrevious.
type previousPage struct {
	complete, rest []*mvccpb.Event
	room           int // in bytes
}

func (p *previousPage) wantsMore() bool { return len(p.rest) > 0 && p.room > 0 }

// add takes the complete form of the next event.
func (p *previousPage) add(event *mvccpb.Event) {
	p.complete, p.rest = append(p.complete, event), p.rest[1:]
	p.room -= EventSize(event)
}

// addAdjacent completes the next events with one scan, as long as their keys follow each other in the
// state before their revision.
func (p *previousPage) addAdjacent(ctx context.Context, kv *client.Client, past *state) error {
	keys := p.ascendingKeys()
	rows := client.Scan{From: keyRow(p.rest[0].Kv.Key), To: base.NextKey(keyRow(p.rest[keys-1].Kv.Key)), Limit: keys}

	found := 0
	err := past.scan(ctx, kv, rows, func(row, value []byte) (more bool) {
		event := p.rest[0]
		previous, err := decodeKeyValue(row, value)
		if err != nil || !bytes.Equal(previous.Key, event.Kv.Key) {
			return false
		}

		p.add(&mvccpb.Event{Type: event.Type, Kv: event.Kv, PrevKv: previous})
		found++
		return found < keys && p.wantsMore()
	})
	if err == nil && found == 0 {
		return errDamaged
	}
	return err
}

// ascendingKeys returns how many of the next events lack their values, are in the order of their
// keys, and may fit the page.
func (p *previousPage) ascendingKeys() int {
	events := p.rest[:min(len(p.rest), p.room/rowOverhead+1)]
	for i := 1; i < len(events); i++ {
		if !LacksPrevious(events[i]) || bytes.Compare(events[i-1].Kv.Key, events[i].Kv.Key) >= 0 {
			return i
		}
	}
	return len(events)
}
