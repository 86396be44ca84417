package etcdapi

import (
	"context"
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"golang.org/x/time/rate"
	"google.golang.org/grpc"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/flotillakv/flotilla/etcd/etcdstore"
)

// raftTerm is the term in all responses. Clients need not know of a change of sequencer.
const raftTerm = 1

// endpoint serves one keyspace. It implements backend.
type endpoint struct {
	Endpoint
	server   *Server
	log      *slog.Logger
	memberID uint64
	methods  map[string]*method // by their full names
	data     *dataServices
	members  *members
	rpc      *grpc.Server
	web      *http.Server

	withdrawal *withdrawal

	view      atomic.Pointer[view]
	inForce   atomic.Pointer[Limits]
	usage     atomic.Pointer[usage]
	clusterID atomic.Uint64
	stopping  atomic.Bool
	running   atomic.Int64 // unary gRPC calls

	denials, unknowns rate.Sometimes // limit the log

	mu     sync.Mutex
	parked map[*call]context.CancelCauseFunc // streams and waiting locks
}

func newEndpoint(s *Server, config Endpoint) *endpoint {
	e := &endpoint{
		Endpoint: config, server: s, log: s.o.Logger.With("keyspace", config.Keyspace),
		memberID: hashID(config.Advertised),
		methods:  make(map[string]*method), parked: make(map[*call]context.CancelCauseFunc),
		denials: rate.Sometimes{Interval: 10 * time.Second}, unknowns: rate.Sometimes{Interval: 10 * time.Second},
	}
	e.view.Store(&view{err: errStarting})
	e.usage.Store(new(usage))
	e.inForce.Store(new(config.Limits.with(nil)))
	e.members = &members{endpoint: e}
	e.withdrawal = newWithdrawal()

	e.data = registerData(e, e)
	pb.RegisterClusterServer(e, e.members)
	pb.RegisterMaintenanceServer(e, maintenance{endpoint: e})
	pb.RegisterAuthServer(e, &auth{endpoint: e})
	healthpb.RegisterHealthServer(e, health{endpoint: e})

	e.rpc, e.web = e.newGRPCServer(), e.newJSONServer()
	return e
}

func (e *endpoint) store(ctx context.Context) (*etcdstore.Store, error) {
	return callOf(ctx).binding.store, nil
}

func (e *endpoint) header(revision int64) *pb.ResponseHeader {
	return &pb.ResponseHeader{ClusterId: e.clusterID.Load(), MemberId: e.memberID, Revision: revision, RaftTerm: raftTerm}
}

// currentHeader is for responses that do not come from the store.
func (e *endpoint) currentHeader(ctx context.Context) *pb.ResponseHeader {
	return e.header(callOf(ctx).binding.store.Head().Revision)
}

func (e *endpoint) progressInterval() time.Duration { return e.ProgressInterval }
