package etcdapi

import (
	"context"
	"errors"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/etcd/etcdstore"
	"github.com/flotillakv/flotilla/quantity"
)

// The events of a large deletion lack their previous values, which may be gigabytes. The hub shares
// these events as they are. Only a stream that sends them to a watch with prev_kv reads the values,
// for one response at a time.

// eventsTooLarge ends the whole stream, because clientv3 drops the reason of a single canceled watch.
func eventsTooLarge(revision int64, limit int) error {
	return status.Errorf(codes.ResourceExhausted, "flotilla: the events of revision %d have more than %v with "+
		"their previous values: watch with fragments or without prev_kv, or raise gateway.memory-limit",
		revision, quantity.Size(limit))
}

// cutLackingRevision divides events around the first revision in which a previous value is missing.
func cutLackingRevision(events []*mvccpb.Event) (before, lacking, after []*mvccpb.Event) {
	found := slices.IndexFunc(events, etcdstore.LacksPrevious)
	if found < 0 {
		return events, nil, nil
	}

	revision, first, end := events[found].Kv.ModRevision, found, found
	for first > 0 && events[first-1].Kv.ModRevision == revision {
		first--
	}
	for end < len(events) && events[end].Kv.ModRevision == revision {
		end++
	}
	return events[:first], events[first:end], events[end:]
}

// sendWithPrevious sends the events of one revision, and reads the previous values that they lack.
// headerRevision is for the headers of the responses.
func (s *watchStream) sendWithPrevious(
	ctx context.Context, conn watchConn, w *watch, headerRevision int64, events []*mvccpb.Event,
) error {
	for len(events) > 0 {
		sent, err := s.sendFirstWithPrevious(ctx, conn, w, headerRevision, events)
		if errors.Is(err, rpctypes.ErrGRPCCompacted) {
			return s.cutOff(conn, w, events[0].Kv.ModRevision)
		}
		if err != nil {
			return err
		}
		events = events[sent:]
	}
	return nil
}

// sendFirstWithPrevious sends one response, and returns the number of its events.
func (s *watchStream) sendFirstWithPrevious(
	ctx context.Context, conn watchConn, w *watch, headerRevision int64, events []*mvccpb.Event,
) (sent int, err error) {
	size := maxMessageBytes
	if !w.fragment {
		if size, err = s.measure(ctx, events); err != nil {
			return 0, err
		}
	}

	release, err := s.backend.reserveResponse(ctx, min(size, s.backend.largestResponse(ctx)))
	if err != nil {
		return 0, err
	}
	defer release()

	r := &pb.WatchResponse{Header: s.header(headerRevision), WatchId: w.id}
	err = s.readPrevious(ctx, events, func(page []*mvccpb.Event) (more bool) {
		r.Events = append(r.Events, page...)
		return !w.fragment
	})
	if err != nil {
		return 0, err
	}

	if w.fragment {
		cutFragment(r)
		r.Fragment = len(r.Events) < len(events)
	}
	return len(r.Events), conn.Send(r)
}

// measure returns the memory of events with their previous values, if they fit one response. It keeps
// none of the values: streams that waited for more memory while they held some could block each other.
func (s *watchStream) measure(ctx context.Context, events []*mvccpb.Event) (size int, _ error) {
	limit := s.backend.largestResponse(ctx)
	release, err := s.backend.reserveResponse(ctx, min(maxMessageBytes, limit))
	if err != nil {
		return 0, err
	}
	defer release()

	err = s.readPrevious(ctx, events, func(page []*mvccpb.Event) (more bool) {
		for _, event := range page {
			size += etcdstore.EventSize(event)
		}
		return size <= limit
	})
	if err == nil && size > limit {
		return 0, eventsTooLarge(events[0].Kv.ModRevision, limit)
	}
	return size, err
}

// readPrevious visits the events with their previous values, in pages of about maxMessageBytes.
func (s *watchStream) readPrevious(ctx context.Context, events []*mvccpb.Event, visit func([]*mvccpb.Event) (more bool)) error {
	read := func(ctx context.Context, events []*mvccpb.Event) ([]*mvccpb.Event, error) {
		return s.hub.source.WithPrevious(ctx, events, maxMessageBytes)
	}

	for len(events) > 0 {
		page, err := runStep(ctx, events, read)
		if err != nil || !visit(page) {
			return err
		}
		events = events[len(page):]
	}
	return nil
}

// cutOff ends a watch as compacted, because the previous values of a revision are gone. The response
// does not wait in the queue, where a report of progress could precede it and hide the gap.
func (s *watchStream) cutOff(conn watchConn, w *watch, revision int64) error {
	compacted := s.hub.source.Head().Compacted
	if compacted < revision { // garbage collection has come before the compaction
		compacted = revision + 1
	}
	w.cutOff = true

	s.hub.mu.Lock()
	s.hub.end(w)
	s.reportProgress()
	s.hub.mu.Unlock()

	return conn.Send(&pb.WatchResponse{Header: s.header(0), WatchId: w.id, Canceled: true, CompactRevision: compacted})
}
