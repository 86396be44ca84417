package etcdapi

import (
	"context"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/protobuf/proto"
)

const (
	// A stream stalls when its queue has baseDeliveries, and deliveriesPerWatch for each watch.
	baseDeliveries     = 256
	deliveriesPerWatch = 4

	// maxQueuedResponses limits the queued responses without events. Further requests wait.
	maxQueuedResponses = 256
)

// A watch is pending, current, behind or ended; see watchHub and watch_pending.go.
type watch struct {
	stream          *watchStream
	id              int64
	keys            keyRange
	start           int64 // as requested, so 0 for "from now on"
	noPut, noDelete bool
	fragment        bool
	notify          bool
	// prevFrom is the first revision whose events have prev_kv. etcd cannot read the value before
	// the compacted revision, and clients' tests expect it to be missing.
	prevFrom int64

	// next is the first revision whose events are not queued yet. For a current watch it is only a
	// lower bound, since a write must not visit the watches of other keys.
	next  int64
	ended bool

	// These fields belong to the goroutine that sends.
	hadEvents bool
	cutOff    bool // previous values were gone, so its queued deliveries must not be sent
}

// A watchStream is the state of one call of Watch. The hub's mutex guards it and its watches.
type watchStream struct {
	hub     *watchHub
	backend backend

	watches        map[int64]*watch
	behind         map[*watch]bool
	pending        map[*watch]bool
	nextID         int64
	progressWanted bool
	closed         bool

	// queue has everything in the order of sending, so that progress cannot overtake an event.
	queue      []outgoing
	responses  int            // the responses in the queue
	deliveries [laneCount]int // the deliveries in the queue
	stalled    bool           // nothing is delivered until the queue is empty
	filled     wakeup
	drained    wakeup
}

// outgoing is either a complete response or a delivery: the events that a batch has for a watch,
// in the revisions from first to last.
type outgoing struct {
	response *pb.WatchResponse

	watch       *watch
	batch       *eventBatch
	first, last int64
}

func (s *watchStream) header(revision int64) *pb.ResponseHeader { return s.backend.header(revision) }

func (s *watchStream) respond(r *pb.WatchResponse) {
	s.queue = append(s.queue, outgoing{response: r})
	s.responses++
	s.filled.signal()
}

// deliver queues the events of b from the watch's position up to the revision last.
func (s *watchStream) deliver(w *watch, b *eventBatch, last int64) {
	s.hub.retain(b)
	s.queue = append(s.queue, outgoing{watch: w, batch: b, first: w.next, last: last})
	s.deliveries[b.lane]++
	if s.deliveries[liveLane] >= baseDeliveries+deliveriesPerWatch*len(s.watches) {
		s.stalled = true
	}
	s.filled.signal()
}

// evict drops the queued deliveries, and moves their watches back to read them again later. The
// queued reports of progress are then no longer true, and are dropped too.
func (s *watchStream) evict() {
	queue := s.queue
	s.queue, s.responses, s.deliveries = nil, 0, [laneCount]int{}
	s.stalled = true

	for _, o := range queue {
		switch r := o.response; {
		case r == nil:
			o.watch.next = min(o.watch.next, o.first)
			s.hub.place(o.watch)
		case r.Created || r.Canceled:
			s.respond(r)
		case r.WatchId == clientv3.InvalidWatchID:
			s.progressWanted = true
		}
	}
	s.reportProgress()
	s.drained.signal()
}

// take removes the head of the queue, and wakes those who wait for capacity.
func (s *watchStream) take() (o outgoing, ok bool) {
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()

	if len(s.queue) == 0 {
		if s.stalled {
			s.stalled = false
			s.hub.wakeReaders()
		}
		s.queue = nil
		return outgoing{}, false
	}

	o = s.queue[0]
	s.queue[0] = outgoing{}
	s.queue = s.queue[1:]
	if o.response != nil {
		s.responses--
		s.drained.signal()
		return o, true
	}

	s.deliveries[o.batch.lane]--
	if o.batch.lane != liveLane && s.deliveries[o.batch.lane] == 0 {
		s.hub.wakeReaders()
	}
	return o, true
}

// sendAll sends what is queued, and the periodic notifications of progress.
func (s *watchStream) sendAll(ctx context.Context, conn watchConn, progressInterval time.Duration) error {
	ticker := time.NewTicker(progressInterval)
	defer ticker.Stop()

	for ctx.Err() == nil {
		if o, ok := s.take(); ok {
			if err := s.send(ctx, conn, o); err != nil {
				return err
			}
			s.filled.signal() // there may be more
		}

		select {
		case <-s.filled:
		case <-ticker.C:
			s.notifyProgress()
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

func (s *watchStream) send(ctx context.Context, conn watchConn, o outgoing) error {
	if o.response != nil {
		return conn.Send(o.response)
	}

	w := o.watch
	events := o.batch.eventsFor(w, o.first, o.last)
	if len(events) == 0 || w.cutOff {
		return nil
	}
	w.hadEvents = true

	// A current watch of etcd reports the revision of its event, and another that of its reading.
	revision := o.last
	if o.batch.lane == liveLane {
		revision = events[len(events)-1].Kv.ModRevision
	}

	for len(events) > 0 && !w.cutOff {
		var complete, lacking []*mvccpb.Event
		complete, lacking, events = cutLackingRevision(events)
		if err := s.sendEvents(conn, w, revision, complete); err != nil {
			return err
		}
		if err := s.sendWithPrevious(ctx, conn, w, revision, lacking); err != nil {
			return err
		}
	}
	return nil
}

func (s *watchStream) sendEvents(conn watchConn, w *watch, revision int64, events []*mvccpb.Event) error {
	for len(events) > 0 {
		r := &pb.WatchResponse{Header: s.header(revision), WatchId: w.id, Events: events}
		if w.fragment {
			cutFragment(r)
		}
		events = events[len(r.Events):]
		if err := conn.Send(r); err != nil {
			return err
		}
	}
	return nil
}

// cutFragment shortens a response that reaches maxMessageBytes, but keeps at least one event.
func cutFragment(r *pb.WatchResponse) {
	size := proto.Size(&pb.WatchResponse{Header: r.Header, WatchId: r.WatchId, Fragment: true})
	one := &pb.WatchResponse{}
	for i := range r.Events {
		one.Events = r.Events[i : i+1]
		size += proto.Size(one)
		if i > 0 && size >= maxMessageBytes {
			r.Events, r.Fragment = r.Events[:i:i], true
			return
		}
	}
}
