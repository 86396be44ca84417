package etcdapi

import (
	"context"
	"fmt"
	"io"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/flotillakv/flotilla/etcd/etcdstore"
)

// memorySource is a history of events that a test writes.
type memorySource struct {
	mu        sync.Mutex
	head      etcdstore.Head
	changed   chan struct{}
	revisions [][]*mvccpb.Event
	trimmed   int64 // the events below it are gone
	hung      int64 // reads below it do not return
	read      int   // the events that were returned
	followers int

	roundTime          time.Duration
	compactedElsewhere int64 // only a round finds it
}

// update runs f under the mutex, and then announces a change.
func (m *memorySource) update(f func()) {
	m.mu.Lock()
	defer m.mu.Unlock()

	f()
	close(m.changed)
	m.changed = make(chan struct{})
}

// add appends a revision, within update.
func (m *memorySource) add(value []byte, keys ...string) {
	m.head.Revision++
	var events []*mvccpb.Event
	for _, key := range keys {
		kv := &mvccpb.KeyValue{Key: []byte(key), Value: value, ModRevision: m.head.Revision}
		events = append(events, &mvccpb.Event{Kv: kv, PrevKv: &mvccpb.KeyValue{Key: kv.Key}})
	}
	m.revisions = append(m.revisions, events)
}

func (m *memorySource) Head() etcdstore.Head {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.head.Changed = m.changed
	return m.head
}

func (m *memorySource) Sync(ctx context.Context) (etcdstore.Head, error) {
	head := m.Head()
	m.mu.Lock()
	roundTime, compacted := m.roundTime, m.compactedElsewhere
	m.mu.Unlock()

	if roundTime > 0 && !await(ctx, time.After(roundTime)) {
		return m.Head(), ctx.Err()
	}
	if compacted > 0 {
		head.Compacted = compacted
		m.update(func() { m.head.Compacted = compacted })
	}
	return head, head.Err
}

func (m *memorySource) Follow() func() {
	m.update(func() { m.followers++ })
	return func() { m.update(func() { m.followers-- }) }
}

func (m *memorySource) Events(ctx context.Context, from int64) ([]*mvccpb.Event, int64, error) {
	m.mu.Lock()
	if from < m.hung {
		m.mu.Unlock()
		<-ctx.Done()
		return nil, from, ctx.Err()
	}
	defer m.mu.Unlock()

	switch {
	case from < m.trimmed:
		return nil, from, rpctypes.ErrGRPCCompacted
	case from > m.head.Revision:
		return nil, from, nil
	}
	m.read += len(m.revisions[from])
	return m.revisions[from], from + 1, nil
}

// WithPrevious behaves as if garbage collection had deleted the omitted values.
func (m *memorySource) WithPrevious(context.Context, []*mvccpb.Event, int) ([]*mvccpb.Event, error) {
	return nil, rpctypes.ErrGRPCCompacted
}

// watchBackend has the methods of a backend that watches use.
type watchBackend struct{ backend }

func (watchBackend) header(revision int64) *pb.ResponseHeader {
	return &pb.ResponseHeader{Revision: revision}
}

func (watchBackend) limits() Limits { return Limits{}.with(nil) }

func (watchBackend) progressInterval() time.Duration { return time.Hour }

type watchRig struct {
	*memorySource
	t    *testing.T
	data *dataServices
}

// withWatches runs a test in virtual time, and requires that its streams leave nothing behind.
func withWatches(t *testing.T, test func(*testing.T, *watchRig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &watchRig{t: t, data: &dataServices{backend: watchBackend{}}, memorySource: &memorySource{
			head:    etcdstore.Head{Revision: 1, Compacted: -1},
			changed: make(chan struct{}), revisions: make([][]*mvccpb.Event, 2),
		}}
		t.Cleanup(func() {
			synctest.Wait()
			require.Empty(t, r.data.hubs.hubs)
			require.Zero(t, r.followers)
		})
		test(t, r)
	})
}

func (r *watchRig) write(value []byte, keys ...string) {
	r.update(func() { r.add(value, keys...) })
	synctest.Wait()
}

func (r *watchRig) pass(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

// queued returns the length of all queues, and the bytes of the batches in them.
func (r *watchRig) queued() (length, size int) {
	synctest.Wait()
	batches := map[*eventBatch]bool{nil: true}
	hub := r.data.hubs.hubs[r.memorySource]
	hub.mu.Lock()
	defer hub.mu.Unlock()

	for s := range hub.streams {
		length += len(s.queue)
		for _, o := range s.queue {
			if !batches[o.batch] {
				batches[o.batch] = true
				size += o.batch.size
			}
		}
	}
	return length, size
}

// pipe is a stream without buffers.
type pipe struct {
	t         *testing.T
	requests  chan *pb.WatchRequest
	responses chan *pb.WatchResponse
	ended     chan struct{}
	err       error
}

func (r *watchRig) connect(ctx context.Context) *pipe {
	p := &pipe{
		t: r.t, ended: make(chan struct{}),
		requests: make(chan *pb.WatchRequest), responses: make(chan *pb.WatchResponse),
	}
	go func() {
		p.err = r.data.serveWatches(ctx, r.memorySource, p)
		close(p.ended)
	}()
	return p
}

func (p *pipe) Recv() (*pb.WatchRequest, error) {
	select {
	case r, ok := <-p.requests:
		if !ok {
			return nil, io.EOF
		}
		return r, nil
	case <-p.ended:
		return nil, io.ErrClosedPipe
	}
}

func (p *pipe) Send(r *pb.WatchResponse) error {
	select {
	case p.responses <- r:
		return nil
	case <-p.ended:
		return io.ErrClosedPipe
	}
}

var progressRequest = &pb.WatchRequest{
	RequestUnion: &pb.WatchRequest_ProgressRequest{ProgressRequest: &pb.WatchProgressRequest{}},
}

func (p *pipe) create(r *pb.WatchCreateRequest) {
	p.requests <- &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: r}}
}

func (p *pipe) cancel(id int64) {
	r := &pb.WatchCancelRequest{WatchId: id}
	p.requests <- &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CancelRequest{CancelRequest: r}}
}

// watch creates a watch of a key with prev_kv and notifications, and returns the response.
func (p *pipe) watch(key string, start int64) *pb.WatchResponse {
	p.create(&pb.WatchCreateRequest{Key: []byte(key), StartRevision: start, PrevKv: true, ProgressNotify: true})
	return <-p.responses
}

// next returns the next response, or nil if none comes without the passing of time.
func (p *pipe) next() *pb.WatchResponse {
	synctest.Wait()
	select {
	case r := <-p.responses:
		return r
	default:
		return nil
	}
}

// expect requires exactly these responses, with a line for each event.
func (p *pipe) expect(want ...string) {
	p.t.Helper()
	var got []string
	for r := p.next(); r != nil; r = p.next() {
		switch {
		case r.CompactRevision != 0:
			got = append(got, fmt.Sprintf("%d: compacted %d", r.WatchId, r.CompactRevision))
		case r.Canceled:
			got = append(got, fmt.Sprintf("%d: canceled", r.WatchId))
		case len(r.Events) == 0:
			got = append(got, fmt.Sprintf("%d: progress %d", r.WatchId, r.Header.Revision))
		}

		for _, e := range r.Events {
			line := fmt.Sprintf("%d: %s@%d", r.WatchId, e.Kv.Key, e.Kv.ModRevision)
			if e.PrevKv == nil {
				line += " without prev_kv"
			}
			got = append(got, line)
		}
	}
	require.Equal(p.t, want, got)
}
