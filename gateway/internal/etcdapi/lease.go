package etcdapi

import (
	"context"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/flotillakv/flotilla/etcd/etcdstore"
)

// leaseService implements etcd's service Lease.
type leaseService struct {
	pb.UnimplementedLeaseServer
	*dataServices
}

func (s leaseService) LeaseGrant(ctx context.Context, r *pb.LeaseGrantRequest) (*pb.LeaseGrantResponse, error) {
	if err := s.backend.checkSpace(); err != nil {
		return nil, err
	}
	return callStore(ctx, s.dataServices, r, (*etcdstore.Store).LeaseGrant)
}

func (s leaseService) LeaseRevoke(ctx context.Context, r *pb.LeaseRevokeRequest) (*pb.LeaseRevokeResponse, error) {
	return callStore(ctx, s.dataServices, r, (*etcdstore.Store).LeaseRevoke)
}

func (s leaseService) LeaseTimeToLive(
	ctx context.Context, r *pb.LeaseTimeToLiveRequest,
) (*pb.LeaseTimeToLiveResponse, error) {
	return callStore(ctx, s.dataServices, r, (*etcdstore.Store).LeaseTimeToLive)
}

func (s leaseService) LeaseLeases(ctx context.Context, r *pb.LeaseLeasesRequest) (*pb.LeaseLeasesResponse, error) {
	return callStore(ctx, s.dataServices, r, (*etcdstore.Store).LeaseLeases)
}

// LeaseKeepAlive responds in the order of the requests. A client renews all its leases on one stream,
// so the requests that arrive during one call of the store share the next.
func (s leaseService) LeaseKeepAlive(stream pb.Lease_LeaseKeepAliveServer) error {
	store, err := s.storeFor(stream.Context())
	if err != nil {
		return err
	}

	q := &renewalQueue{filled: newWakeup(), drained: newWakeup()}
	receive := func(ctx context.Context) error {
		return receiveAll(ctx, stream.Recv, func(r *pb.LeaseKeepAliveRequest) { q.add(ctx, r.ID) }, q.close)
	}

	send := func(ctx context.Context) error {
		for await(ctx, q.filled) {
			ids, closed := q.take()
			if err := s.renew(ctx, store, ids, stream.Send); err != nil || closed {
				return err
			}
		}
		return ctx.Err()
	}
	return runStream(stream.Context(), store, receive, send)
}

func (s leaseService) renew(
	ctx context.Context, store *etcdstore.Store, ids []int64, send func(*pb.LeaseKeepAliveResponse) error,
) error {
	renewed, err := runStep(ctx, ids, store.RenewLeases)
	if err != nil {
		return err
	}

	header := s.backend.header(renewed.Revision)
	for i, id := range ids {
		if err := send(&pb.LeaseKeepAliveResponse{Header: header, ID: id, TTL: renewed.TTLs[i]}); err != nil {
			return err
		}
	}
	return nil
}

// maxQueuedRenewals limits the requests that a stream has read ahead. etcd's client sends each
// overdue renewal again twice a second, and those of other leases must not wait behind the copies.
const maxQueuedRenewals = 1 << 14

// renewalQueue has the ids of a stream's requests. Unlike a channel, it takes memory only as needed.
type renewalQueue struct {
	filled, drained wakeup

	mu     sync.Mutex
	ids    []int64
	closed bool
}

func (q *renewalQueue) add(ctx context.Context, id int64) {
	q.mu.Lock()
	q.ids = append(q.ids, id)
	full := len(q.ids) >= maxQueuedRenewals
	q.mu.Unlock()

	q.filled.signal()
	if full {
		await(ctx, q.drained)
	}
}

func (q *renewalQueue) close() {
	q.mu.Lock()
	defer q.mu.Unlock()

	q.closed = true
	q.filled.signal()
}

func (q *renewalQueue) take() (ids []int64, closed bool) {
	q.mu.Lock()
	defer q.mu.Unlock()

	ids, q.ids = q.ids, nil
	q.drained.signal()
	return ids, q.closed
}
