package etcdapi

import (
	"context"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/flotillakv/flotilla/internal/etcdstore"
)

// maxRenewals limits the renewals in flight on one stream. A renewal is a write, and a client
// renews all its leases on one stream, so they must share commits.
const maxRenewals = 256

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

// renewal has its result once done is closed.
type renewal struct {
	done     chan struct{}
	response *pb.LeaseKeepAliveResponse
	err      error
}

func startRenewal(ctx context.Context, store *etcdstore.Store, id int64) *renewal {
	r := &renewal{done: make(chan struct{})}
	go func() {
		defer close(r.done)
		r.response, r.err = runStep(ctx, &pb.LeaseKeepAliveRequest{ID: id}, store.LeaseRenew)
	}()
	return r
}

// LeaseKeepAlive renews leases concurrently, and responds in the order of the requests.
func (s leaseService) LeaseKeepAlive(stream pb.Lease_LeaseKeepAliveServer) error {
	store, err := s.storeFor(stream.Context())
	if err != nil {
		return err
	}

	renewals := make(chan *renewal, maxRenewals)
	receive := func(ctx context.Context) error {
		finish := sync.OnceFunc(func() { close(renewals) })
		err := receiveAll(ctx, stream.Recv, func(r *pb.LeaseKeepAliveRequest) {
			select {
			case renewals <- startRenewal(ctx, store, r.ID):
			case <-ctx.Done():
			}
		}, finish)

		// Closing the channel at once would let send end the stream without the error.
		context.AfterFunc(ctx, finish)
		return err
	}

	send := func(context.Context) error {
		for r := range renewals {
			<-r.done
			if r.err != nil {
				return r.err
			}

			s.completeHeader(r.response.Header)
			if err := stream.Send(r.response); err != nil {
				return err
			}
		}
		return nil
	}
	return runStream(stream.Context(), store, receive, send)
}
