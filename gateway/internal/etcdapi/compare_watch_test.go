package etcdapi_test

import (
	"context"
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
)

// watchRecorder records what each watch of a stream receives. It omits how revisions are grouped
// into responses, which depends on timing.
type watchRecorder struct {
	t         *testing.T
	stream    pb.Watch_WatchClient
	close     context.CancelFunc
	responses chan *pb.WatchResponse
	ended     error // set before responses is closed

	log       map[int64][]string
	events    int
	open      map[int64]int64 // the revision of each watch's last event
	compacted []int64         // not canceled yet

	changesTwice map[int64]bool // the revisions with two events of one key
}

func (d *deployment) recordWatches(conn *grpc.ClientConn) *watchRecorder {
	ctx, cancel := context.WithCancel(d.ctx)

	// As etcd's client does. One response to a watch of old revisions can have many large values.
	stream, err := pb.NewWatchClient(conn).Watch(ctx, grpc.MaxCallRecvMsgSize(math.MaxInt32))
	require.NoError(d.t, err)

	w := &watchRecorder{
		t: d.t, stream: stream, close: cancel, responses: make(chan *pb.WatchResponse, 1<<16),
		log: map[int64][]string{}, open: map[int64]int64{}, changesTwice: map[int64]bool{},
	}
	go func() {
		defer close(w.responses)
		r, err := stream.Recv()
		for ; err == nil; r, err = stream.Recv() {
			w.responses <- r
		}
		w.ended = err
	}()
	return w
}

func (w *watchRecorder) record(r *pb.WatchResponse) *pb.WatchResponse {
	if r == nil {
		w.t.Fatalf("the stream has ended: %v", w.ended)
	}
	id := r.WatchId
	if r.Created || r.Canceled {
		w.log[id] = append(w.log[id], fmt.Sprint(normalized(r)))
	}

	switch {
	case r.CompactRevision != 0:
		w.compacted = append(w.compacted, id)
	case r.Canceled:
		delete(w.open, id)
	case r.Created:
		w.open[id] = 0
	case len(r.Events) > 0:
		require.Greater(w.t, r.Events[0].Kv.ModRevision, w.open[id], "a revision is divided or repeated")
		w.open[id] = r.Events[len(r.Events)-1].Kv.ModRevision
		if r.Fragment { // the next response may continue this revision
			w.open[id]--
		}
		require.GreaterOrEqual(w.t, r.Header.Revision, w.open[id])
	}

	last := map[string]int64{}
	for _, e := range r.Events {
		if last[string(e.Kv.Key)] == e.Kv.ModRevision {
			w.changesTwice[e.Kv.ModRevision] = true
		}
		last[string(e.Kv.Key)] = e.Kv.ModRevision

		w.log[id] = append(w.log[id], e.String())
		w.events++
	}
	return r
}

// send leaves a failure to record, because only Recv returns its cause.
func (w *watchRecorder) send(r *pb.WatchRequest) { _ = w.stream.Send(r) }

func (w *watchRecorder) create(r *pb.WatchCreateRequest) {
	request := &pb.WatchRequest_CreateRequest{CreateRequest: r}
	w.send(&pb.WatchRequest{RequestUnion: request})
	for !w.record(<-w.responses).Created {
	}
}

// cancel follows its request, which may get no response, with one that does.
func (w *watchRecorder) cancel(id int64) {
	r := &pb.WatchRequest_CancelRequest{CancelRequest: &pb.WatchCancelRequest{WatchId: id}}
	w.send(&pb.WatchRequest{RequestUnion: r})
	w.create(&pb.WatchCreateRequest{StartRevision: -1})
}

// settle receives everything up to the revision. It repeats its request for progress, which etcd
// ignores while a watch is behind or compacted.
func (w *watchRecorder) settle(revision int64) {
	request := &pb.WatchRequest_ProgressRequest{ProgressRequest: &pb.WatchProgressRequest{}}
	for done, again := false, time.After(0); !done; {
		select {
		case <-again:
			w.send(&pb.WatchRequest{RequestUnion: request})
			again = time.After(20 * time.Millisecond)
			for len(w.compacted) > 0 {
				w.cancel(w.compacted[0])
				w.compacted = w.compacted[1:]
			}
		case r := <-w.responses:
			w.record(r)
			done = r.WatchId == clientv3.InvalidWatchID && r.Header.Revision == revision && len(w.compacted) == 0
		}
	}
}

// watchPair has a stream to etcd and one to a gateway.
type watchPair [2]*watchRecorder

func (p watchPair) create(r *pb.WatchCreateRequest) {
	p[0].create(r)
	p[1].create(r)
}

func (p watchPair) cancel(id int64) {
	p[0].cancel(id)
	p[1].cancel(id)
}

// compare requires that both streams have received the same since its last call.
func (p watchPair) compare(revision int64) (events int) {
	p[0].settle(revision)
	p[1].settle(revision)

	events = p[0].events
	for _, side := range p {
		for id := range side.log {
			require.Equal(side.t, p[0].log[id], p[1].log[id], "watch %d", id)
		}
	}
	for _, side := range p {
		clear(side.log)
		side.events = 0
	}
	return events
}
