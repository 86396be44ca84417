package etcdapi

import (
	"cmp"
	"context"
	"errors"
	"io"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election"
	"go.etcd.io/etcd/server/v3/proxy/grpcproxy/adapter"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/etcd/etcdstore"
	"github.com/flotillakv/flotilla/kv/client"
)

// maxLocalRead limits the keys under the name of one lock or election, which a call reads whole.
const maxLocalRead = 4 << 20

// errLeftToWaiter is for the deletions of etcd's servers after a failed wait. They ignore its result.
var errLeftToWaiter = errors.New("the waiter deletes its key itself")

var errLargeLocalRead = status.Errorf(codes.ResourceExhausted, "flotilla: the keys under the name of the lock or "+
	"election have over %d MiB: choose a name that is no prefix of other keys", maxLocalRead>>20)

// A localCall is one call of the services Lock and Election. etcd builds those on a client, so the
// call has one that reaches the other services without a connection.
type localCall struct {
	data    *dataServices
	store   eventSource
	client  *clientv3.Client
	repeats int     // of a transaction, after unknown outcomes
	waiter  *waiter // while etcd's server runs Lock or Campaign

	// fail ends ctx. Every failure of a wait goes through it, because etcd's servers lose the causes.
	ctx  context.Context
	fail context.CancelCauseFunc
}

func callLocal[Response any](
	ctx context.Context, d *dataServices, call func(*localCall) (Response, error),
) (Response, error) {
	var none Response
	store, err := d.storeFor(ctx)
	if err != nil {
		return none, err
	}

	// Only the start of the call requires a leader. A waiter that gave up during an outage could
	// not remove its key, and would block the others for as long as its lease is renewed.
	ctx = etcdstore.WithLimit(metadata.NewIncomingContext(ctx, nil), maxLocalRead, errLargeLocalRead)
	c := &localCall{data: d, store: store, client: clientv3.NewCtxClient(context.WithoutCancel(ctx))}
	c.ctx, c.fail = context.WithCancelCause(ctx)
	defer c.fail(nil)

	kv := localKV{kvService: kvService{dataServices: d}, call: c}
	c.client.KV = clientv3.NewKVFromKVClient(adapter.KvServerToKvClient(kv), c.client)
	c.client.Lease = localLeases{call: c}
	c.client.Watcher = localWatcher{call: c}

	response, err := call(c)
	if err != nil {
		return none, cmp.Or(context.Cause(c.ctx), localError(err))
	}
	return response, nil
}

// localError returns the status of an error of etcd's client. etcd sends them all with the code
// Unknown. Those that are worth a retry keep their code here.
func localError(err error) error {
	known, ok := errors.AsType[rpctypes.EtcdError](err)
	switch {
	case ok && known.Code() == codes.Unavailable:
		return status.Error(codes.Unavailable, err.Error())
	case ok,
		errors.Is(err, concurrency.ErrSessionExpired),
		errors.Is(err, concurrency.ErrElectionNotLeader),
		errors.Is(err, concurrency.ErrElectionNoLeader),
		errors.Is(err, v3election.ErrMissingLeaderKey):
		return status.Error(codes.Unknown, err.Error())
	}
	return err
}

// localKV is the service KV for a localCall. Its writes continue when the caller leaves, because
// a waiter's key can be removed only if it is known to have been put.
type localKV struct {
	kvService
	call *localCall
}

func (kv localKV) Txn(ctx context.Context, r *pb.TxnRequest) (*pb.TxnResponse, error) {
	w := kv.call.waiter
	if w != nil && !mayPut(r) {
		return nil, errLeftToWaiter
	}

	response, err := runStep(context.WithoutCancel(ctx), r, kv.kvService.Txn)
	for n := 0; n < kv.call.repeats && client.IsOutcomeUnknown(err); n++ {
		response, err = runStep(context.WithoutCancel(ctx), r, kv.kvService.Txn)
	}
	if w != nil && err == nil {
		w.observe(r, response)
	}
	return response, err
}

func (kv localKV) DeleteRange(ctx context.Context, r *pb.DeleteRangeRequest) (*pb.DeleteRangeResponse, error) {
	if kv.call.waiter != nil {
		return nil, errLeftToWaiter
	}
	return runStep(context.WithoutCancel(ctx), r, kv.kvService.DeleteRange)
}

// Range waits for the end of an outage, so that a waiter keeps its place.
func (kv localKV) Range(ctx context.Context, r *pb.RangeRequest) (*pb.RangeResponse, error) {
	for {
		response, err := runStep(ctx, r, kv.rangeWithMemory)
		if err == nil {
			return response, nil
		}

		state := kv.call.store.Head().Err
		outage := state != nil || status.Code(err) == codes.Unavailable
		if !outage || errors.Is(state, rpctypes.ErrGRPCStopped) || !await(ctx, time.After(readRetryPause)) {
			kv.call.fail(err)
			return nil, err
		}
	}
}

// rangeWithMemory holds memory only during the read, because the call may then wait for days. It begins
// again with more until that is enough.
func (kv localKV) rangeWithMemory(ctx context.Context, r *pb.RangeRequest) (*pb.RangeResponse, error) {
	for limit := smallBytes; ; limit = min(8*limit, maxLocalRead) {
		release, err := kv.backend.holdBytes(ctx, limit)
		if err != nil {
			return nil, errNoMemory
		}

		response, err := kv.kvService.Range(etcdstore.WithLimit(ctx, limit, errLargeLocalRead), r)
		release()
		if limit == maxLocalRead || !errors.Is(err, errLargeLocalRead) {
			return response, err
		}
	}
}

// localLeases has the methods of clientv3.Lease that a session uses before it is orphaned.
type localLeases struct {
	clientv3.Lease
	call *localCall
}

// Grant serves a request that names no lease.
func (l localLeases) Grant(ctx context.Context, ttl int64) (*clientv3.LeaseGrantResponse, error) {
	r, err := runStep(ctx, &pb.LeaseGrantRequest{TTL: ttl}, leaseService{dataServices: l.call.data}.LeaseGrant)
	if err != nil {
		return nil, err
	}
	return &clientv3.LeaseGrantResponse{ResponseHeader: r.Header, ID: clientv3.LeaseID(r.ID), TTL: r.TTL}, nil
}

// KeepAlive renews nothing: that is the caller's job, and etcd's servers stop the renewals at once.
func (localLeases) KeepAlive(context.Context, clientv3.LeaseID) (<-chan *clientv3.LeaseKeepAliveResponse, error) {
	ended := make(chan *clientv3.LeaseKeepAliveResponse)
	close(ended)
	return ended, nil
}

// localWatcher has the one method of clientv3.Watcher that locks and elections use. etcd's own
// watcher would queue the events of a slow observer without a limit.
type localWatcher struct {
	clientv3.Watcher
	call *localCall
}

func (l localWatcher) Watch(ctx context.Context, key string, options ...clientv3.OpOption) clientv3.WatchChan {
	op := clientv3.OpGet(key, options...)
	w := &localWatch{
		ctx:       ctx,
		request:   &pb.WatchCreateRequest{Key: op.KeyBytes(), RangeEnd: op.RangeBytes(), StartRevision: op.Rev()},
		responses: make(chan clientv3.WatchResponse),
	}

	go func() {
		err := l.call.data.serveWatches(ctx, l.call.store, w)
		if ctx.Err() == nil {
			l.call.fail(err)
		}

		// ctx derives from the call's, so it has ended, and Send no longer blocks or sends.
		w.sending.Lock()
		defer w.sending.Unlock()
		close(w.responses)
	}()
	return w.responses
}

// localWatch is the client's end of a stream with one watch.
type localWatch struct {
	ctx       context.Context
	request   *pb.WatchCreateRequest
	requested bool

	sending   sync.Mutex
	responses chan clientv3.WatchResponse
}

func (w *localWatch) Recv() (*pb.WatchRequest, error) {
	if w.requested {
		return nil, io.EOF
	}
	w.requested = true
	return &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: w.request}}, nil
}

func (w *localWatch) Send(r *pb.WatchResponse) error {
	events := r.Events
	switch {
	case r.CompactRevision != 0 && len(w.request.RangeEnd) == 0:
		// The key may be gone. Waiters and observers take a deletion only as a cue to read again.
		events = []*mvccpb.Event{{Type: mvccpb.Event_DELETE, Kv: &mvccpb.KeyValue{Key: w.request.Key}}}
	case r.CompactRevision != 0:
		return rpctypes.ErrGRPCCompacted
	case r.Canceled:
		return status.Error(codes.ResourceExhausted, r.CancelReason)
	case r.Created:
		return nil
	}

	w.sending.Lock()
	defer w.sending.Unlock()
	if w.ctx.Err() == nil {
		select {
		case w.responses <- clientv3.WatchResponse{Header: r.Header, Events: events}:
		case <-w.ctx.Done():
		}
	}
	return w.ctx.Err()
}
