package etcdapi

import (
	"context"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/flotillakv/flotilla/etcd/etcdstore"
)

// stepTimeout limits one read or write of a call that has no deadline as a whole, such as a stream
// of renewals or the wait for a lock. It is etcd's default timeout of a request.
const stepTimeout = 7 * time.Second

// dataServices is what the services that read and write one keyspace share.
type dataServices struct {
	backend backend
	hubs    watchHubs
}

// registerData registers the services KV, Lease, Watch, Lock and Election.
func registerData(r grpc.ServiceRegistrar, b backend) *dataServices {
	d := &dataServices{backend: b}
	pb.RegisterKVServer(r, kvService{dataServices: d})
	pb.RegisterLeaseServer(r, leaseService{dataServices: d})
	pb.RegisterWatchServer(r, watchService{dataServices: d})
	v3lockpb.RegisterLockServer(r, lockService{dataServices: d})
	v3electionpb.RegisterElectionServer(r, electionService{dataServices: d})
	return d
}

// watches returns the number of open watches, including those of calls that wait for a lock.
func (d *dataServices) watches() int { return d.hubs.watches() }

// storeFor returns the store for a call, unless the call requires a leader while rounds fail.
func (d *dataServices) storeFor(ctx context.Context) (*etcdstore.Store, error) {
	store, err := d.backend.store(ctx)
	if err != nil {
		return nil, err
	}
	if requiresLeader(ctx) && store.Head().Err != nil {
		return nil, rpctypes.ErrGRPCNoLeader
	}
	return store, nil
}

func requiresLeader(ctx context.Context) bool {
	values := metadata.ValueFromIncomingContext(ctx, rpctypes.MetadataRequireLeaderKey)
	return len(values) > 0 && values[0] == rpctypes.MetadataHasLeader
}

// completeHeader adds the ids and the term to a header of the store, which has only the revision.
func (d *dataServices) completeHeader(h *pb.ResponseHeader) {
	full := d.backend.header(h.Revision)
	h.ClusterId, h.MemberId, h.RaftTerm = full.ClusterId, full.MemberId, full.RaftTerm
}

// callStore passes a request that has been checked to a method of the store.
func callStore[Request any, Response interface{ GetHeader() *pb.ResponseHeader }](
	ctx context.Context, d *dataServices, r Request,
	method func(*etcdstore.Store, context.Context, Request) (Response, error),
) (Response, error) {
	var none Response
	store, err := d.storeFor(ctx)
	if err != nil {
		return none, err
	}

	response, err := method(store, ctx, r)
	if err != nil {
		return none, err
	}
	d.completeHeader(response.GetHeader())
	return response, nil
}

// runStep calls method, and returns etcd's error for a timeout after stepTimeout.
func runStep[Request, Response any](
	ctx context.Context, r Request, method func(context.Context, Request) (Response, error),
) (Response, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, stepTimeout, rpctypes.ErrGRPCTimeout)
	defer cancel()

	response, err := method(ctx, r)
	if err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	return response, err
}
