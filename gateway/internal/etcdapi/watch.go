package etcdapi

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/storage/mvcc"

	"github.com/flotillakv/flotilla/etcd/etcdstore"
)

const (
	defaultProgressInterval = 10 * time.Minute

	// watchSyncTimeout is how long a request of a watch stream waits for the latest revision. It
	// then uses the one that the gateway knows, like a member of etcd that has no leader.
	watchSyncTimeout = 3 * time.Second
)

// watchService implements etcd's service Watch. See watchHub for the path of an event.
type watchService struct {
	pb.UnimplementedWatchServer
	*dataServices
}

// watchConn is the client's end of a stream.
type watchConn interface {
	Recv() (*pb.WatchRequest, error)
	Send(*pb.WatchResponse) error
}

func (s watchService) Watch(stream pb.Watch_WatchServer) error {
	store, err := s.storeFor(stream.Context())
	if err != nil {
		return err
	}
	return s.serveWatches(stream.Context(), store, stream)
}

// serveWatches serves one stream until it ends.
func (d *dataServices) serveWatches(ctx context.Context, source eventSource, conn watchConn) error {
	if source.Head().Revision == 0 {
		first, cancel := context.WithTimeoutCause(ctx, stepTimeout, rpctypes.ErrGRPCTimeout)
		defer cancel()
		if _, err := source.Sync(first); err != nil {
			return cmp.Or(context.Cause(first), err)
		}
	}

	s := d.hubs.open(source, d.backend)
	defer d.hubs.close(s)

	receive := func(ctx context.Context) error {
		return receiveAll(ctx, conn.Recv, func(r *pb.WatchRequest) { s.handle(ctx, r) }, func() {})
	}
	send := func(ctx context.Context) error {
		return s.sendAll(ctx, conn, cmp.Or(d.backend.progressInterval(), defaultProgressInterval))
	}
	return runStream(ctx, source, receive, send)
}

// handle carries out a request, and ignores one of an unknown kind. It blocks while the client
// leaves too many responses unread.
func (s *watchStream) handle(ctx context.Context, r *pb.WatchRequest) {
	if s.tryCreatePending(ctx, r.GetCreateRequest()) {
		return
	}

	// The client may have written or compacted through another gateway just before.
	if r.GetCreateRequest() != nil || r.GetProgressRequest() != nil {
		s.hub.sync(ctx)
	}

	for !s.tryHandle(r) {
		if !await(ctx, s.drained) {
			return
		}
	}
}

func (s *watchStream) tryHandle(r *pb.WatchRequest) bool {
	head := s.hub.source.Head()
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()

	switch {
	case !s.canRespond():
		return false
	case r.GetCreateRequest() != nil:
		if w := s.create(r.GetCreateRequest()); w != nil {
			s.begin(w, head)
		}
	case r.GetCancelRequest() != nil:
		s.cancel(r.GetCancelRequest().WatchId, head)
	case r.GetProgressRequest() != nil:
		s.progressWanted = true
		s.reportProgress()
	}
	return true
}

func (s *watchStream) canRespond() bool { return !s.closed && s.responses < maxQueuedResponses }

// create responds to a request. It returns a watch that has yet to begin, or nil after a rejection.
func (s *watchStream) create(r *pb.WatchCreateRequest) *watch {
	w := &watch{
		stream:   s,
		keys:     watchedKeys(r),
		start:    r.StartRevision,
		next:     cmp.Or(r.StartRevision, s.hub.revision+1),
		noPut:    slices.Contains(r.Filters, pb.WatchCreateRequest_NOPUT),
		noDelete: slices.Contains(r.Filters, pb.WatchCreateRequest_NODELETE),
		fragment: r.Fragment,
		notify:   r.ProgressNotify,
		prevFrom: math.MaxInt64,
	}
	if r.PrevKv {
		w.prevFrom = 0
	}

	header := s.header(s.hub.revision)
	if err := s.register(w, r.WatchId); err != nil {
		s.respond(&pb.WatchResponse{
			Header: header, WatchId: clientv3.InvalidWatchID, Created: true, Canceled: true, CancelReason: err.Error(),
		})
		return nil
	}
	s.respond(&pb.WatchResponse{Header: header, WatchId: w.id, Created: true})
	return w
}

// begin lets a new watch receive events, unless some of them may be compacted.
func (s *watchStream) begin(w *watch, head etcdstore.Head) {
	if w.start != 0 && w.start < head.Compacted {
		s.skipOrEnd(w, head)
		return
	}

	w.prevFrom = max(w.prevFrom, head.Compacted+1)
	s.hub.place(w)
}

// skipOrEnd moves a watch up to the compacted revision, or ends it if it might miss an event.
func (s *watchStream) skipOrEnd(w *watch, head etcdstore.Head) {
	if !head.CanSkipCompacted(w.keys.start, w.keys.end, w.next) {
		s.endCompacted(w, head.Compacted)
		return
	}

	w.next = head.Compacted
	s.hub.place(w)
	s.reportProgress()
}

// register checks a new watch, and gives it the id that the client chose, or else the next free one.
func (s *watchStream) register(w *watch, id int64) error {
	switch {
	case w.start < 0:
		return rpctypes.ErrCompacted
	case w.keys.end != "" && w.keys.end <= w.keys.start:
		return mvcc.ErrEmptyWatcherRange
	case id != clientv3.AutoWatchID && s.watches[id] != nil:
		return mvcc.ErrWatcherDuplicateID
	case s.hub.watches >= maxWatches:
		return errTooManyWatches
	case s.hub.keyBytes+w.keys.size() > maxWatchKeyBytes:
		return errWatchKeysTooLarge
	}

	for taken := id == clientv3.AutoWatchID; taken; taken = s.watches[id] != nil {
		id = s.nextID
		s.nextID++
	}

	w.id = id
	s.watches[id] = w
	s.hub.watches++
	s.hub.keyBytes += w.keys.size()
	return nil
}

func (s *watchStream) unregister(w *watch) {
	s.hub.end(w)
	delete(s.watches, w.id)
	delete(s.pending, w)
	s.hub.watches--
	s.hub.keyBytes -= w.keys.size()
}

// cancel ends a watch. An unknown id gets no response.
func (s *watchStream) cancel(id int64, head etcdstore.Head) {
	if w := s.watches[id]; w != nil {
		s.unregister(w)
		s.respond(&pb.WatchResponse{Header: s.header(max(head.Revision, s.hub.revision)), WatchId: id, Canceled: true})
		s.reportProgress()
	}
}

// endCompacted tells the client that events of w are gone. As in etcd, the header has no revision,
// and the id stays in use until the client cancels the watch.
func (s *watchStream) endCompacted(w *watch, firstEvent int64) {
	s.hub.end(w)
	s.respond(&pb.WatchResponse{Header: s.header(0), WatchId: w.id, Canceled: true, CompactRevision: firstEvent})
	s.reportProgress()
}

// reportProgress responds to a progress request, once no watch of the stream is behind or pending.
//
// After a reconnection, clients resume all watches of the stream from that revision. So there is no
// response if it is below the start of one of them.
func (s *watchStream) reportProgress() {
	if !s.progressWanted || len(s.behind) > 0 || len(s.pending) > 0 {
		return
	}
	s.progressWanted = false

	open := false
	for _, w := range s.watches {
		if w.start > s.hub.revision {
			return
		}
		open = open || !w.ended
	}
	if open {
		s.respond(&pb.WatchResponse{Header: s.header(s.hub.revision), WatchId: clientv3.InvalidWatchID})
	}
}

// notifyProgress sends the revision to the watches that asked for notifications, and have had no
// event since the last call.
func (s *watchStream) notifyProgress() {
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()

	if s.responses >= maxQueuedResponses {
		return
	}
	for _, w := range s.watches {
		if w.notify && !w.hadEvents && !w.ended && !s.behind[w] && !s.pending[w] && w.start <= s.hub.revision {
			s.respond(&pb.WatchResponse{Header: s.header(s.hub.revision), WatchId: w.id})
		}
		w.hadEvents = false
	}
}
