package server

import (
	"context"
	"math"
	"sync"
	"time"

	"github.com/pingcap/kvproto/pkg/keyspacepb"
	"github.com/pingcap/kvproto/pkg/meta_storagepb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	_ "google.golang.org/grpc/encoding/gzip" // clients may ask for it
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/pb/schedulerpb"
	"github.com/flotillakv/flotilla/proto/codec"
	"github.com/flotillakv/flotilla/proto/gcpb"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/proto/reflection"
	"github.com/flotillakv/flotilla/proto/topologypb"
	"github.com/flotillakv/flotilla/scheduler/internal/keyspaceapi"
	"github.com/flotillakv/flotilla/scheduler/internal/newer"
	"github.com/flotillakv/flotilla/security/guard"
)

// maxMessageBytes limits the size of a request.
const maxMessageBytes = 64 << 20

func (s *Server) newGRPC() *grpc.Server {
	// Methods that are not offered answer Unimplemented to every caller.
	policy := guard.NewPolicy(&s.config.Security, notOffered(), guard.CommonMethods(), offered())
	calls := newer.ServerOptions(s.gcService().NewerMethods(),
		[]grpc.UnaryServerInterceptor{s.countUnary, policy.Unary(), s.access.Unary, s.auditor.Unary, s.forwardUnary},
		[]grpc.StreamServerInterceptor{s.countStream, policy.Stream(), s.access.Stream, s.forwardStream})
	g := grpc.NewServer(append(calls,
		grpc.Creds(guard.Handshaken()), // the listener made the handshake
		codec.ServerOption(),
		grpc.MaxRecvMsgSize(maxMessageBytes),
		grpc.MaxSendMsgSize(math.MaxInt32),
		grpc.WaitForHandlers(true),
		// With adaptive windows, gRPC would send a ping for each request for timestamps.
		grpc.StaticStreamWindowSize(1<<20),
		grpc.StaticConnWindowSize(4<<20),
		// Clients ping every ten seconds, also without calls; gRPC's default would
		// close their connections for it.
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: 5 * time.Second, PermitWithoutStream: true}),
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: 30 * time.Second, Timeout: 10 * time.Second}),
	)...)
	pdpb.RegisterPDServer(g, &pdService{s.gcService(), s})
	schedulerpb.RegisterSchedulerServer(g, schedulerService{Server: s})
	topologypb.RegisterTopologyServer(g, topologyService{Server: s})
	keyspacepb.RegisterKeyspaceServer(g, &keyspaceapi.Server{Leading: s.keyspaces, Outcome: s.outcome})
	meta_storagepb.RegisterMetaStorageServer(g, &metaStorage{Server: s})
	etcdserverpb.RegisterKVServer(g, &etcdKV{Server: s})
	etcdserverpb.RegisterClusterServer(g, &etcdCluster{Server: s})
	healthpb.RegisterHealthServer(g, s.health.server)
	reflection.Register(g)
	if missing := policy.Missing(g.GetServiceInfo()); len(missing) > 0 {
		s.log.Warn(guard.UnknownMethods, "methods", missing)
	}
	return g
}

// offered returns the methods that this package serves, with their access classes.
var offered = sync.OnceValue(func() map[string]guard.Access {
	table := make(map[string]guard.Access)
	for access, methods := range map[guard.Access][]string{
		guard.Client: {
			"/pdpb.PD/GetClusterInfo", "/pdpb.PD/GetMembers", "/pdpb.PD/Tso", "/pdpb.PD/IsBootstrapped",
			"/pdpb.PD/GetStore", "/pdpb.PD/GetAllStores", "/pdpb.PD/GetClusterConfig", "/pdpb.PD/GetMinTS",
			"/pdpb.PD/GetRegion", "/pdpb.PD/GetPrevRegion", "/pdpb.PD/GetRegionByID", "/pdpb.PD/QueryRegion",
			"/pdpb.PD/ScanRegions", "/pdpb.PD/BatchScanRegions", "/pdpb.PD/GetGCSafePoint",
			"/pdpb.PD/UpdateGCSafePoint", "/pdpb.PD/UpdateServiceGCSafePoint",
			"/pdpb.PD/GetGCSafePointV2", "/pdpb.PD/UpdateGCSafePointV2", "/pdpb.PD/UpdateServiceSafePointV2",
			gcpb.GetGCState, gcpb.GetAllKeyspacesGCStates, gcpb.AdvanceTxnSafePoint, gcpb.AdvanceGCSafePoint,
			gcpb.SetGCBarrier, gcpb.DeleteGCBarrier, gcpb.SetGlobalGCBarrier, gcpb.DeleteGlobalGCBarrier,
			"/pdpb.PD/GetOperator", "/pdpb.PD/ScatterRegion", "/pdpb.PD/SplitRegions", "/pdpb.PD/SplitAndScatterRegions",
			"/meta_storagepb.MetaStorage/Get", topologypb.Watch,
			schedulerpb.Scheduler_ReportBackup_FullMethodName, schedulerpb.Scheduler_GetCatalog_FullMethodName,
			schedulerpb.Scheduler_ReportLinks_FullMethodName, // for gateways; access.Port rejects other clients
			"/etcdserverpb.KV/Range", "/etcdserverpb.KV/Put", "/etcdserverpb.Cluster/MemberList",
			"/keyspacepb.Keyspace/LoadKeyspace", "/keyspacepb.Keyspace/GetAllKeyspaces",
		},
		guard.Admin: {"/keyspacepb.Keyspace/UpdateKeyspaceState"},
		guard.Peer: {
			"/pdpb.PD/AllocID", "/pdpb.PD/Bootstrap", "/pdpb.PD/PutStore",
			"/pdpb.PD/StoreHeartbeat", "/pdpb.PD/RegionHeartbeat",
			"/pdpb.PD/AskSplit", "/pdpb.PD/ReportSplit", "/pdpb.PD/AskBatchSplit", "/pdpb.PD/ReportBatchSplit",
			kind.DecideKind, kind.RaiseLevel, kind.EnableFeeds,
			schedulerpb.Scheduler_SyncCatalog_FullMethodName, schedulerpb.Scheduler_EnsureDefaultKeyspace_FullMethodName,
			schedulerpb.Scheduler_SyncOutages_FullMethodName,
		},
	} {
		for _, m := range methods {
			table[m] = access
		}
	}
	return table
})

// notOffered returns all methods of the services; the entries of offered override them.
func notOffered() map[string]guard.Access {
	g := grpc.NewServer()
	keyspacepb.RegisterKeyspaceServer(g, &keyspacepb.UnimplementedKeyspaceServer{})
	pdpb.RegisterPDServer(g, &pdpb.UnimplementedPDServer{})
	meta_storagepb.RegisterMetaStorageServer(g, &meta_storagepb.UnimplementedMetaStorageServer{})
	etcdserverpb.RegisterKVServer(g, etcdserverpb.UnimplementedKVServer{})
	etcdserverpb.RegisterClusterServer(g, etcdserverpb.UnimplementedClusterServer{})
	table := make(map[string]guard.Access)
	for service, info := range g.GetServiceInfo() {
		for _, m := range info.Methods {
			table["/"+service+"/"+m.Name] = guard.Anyone
		}
	}
	return table
}

func (s *Server) countUnary(ctx context.Context, req any, info *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
	if !s.calls.Enter() {
		return nil, errNotLeader
	}
	defer s.calls.Leave()
	began := time.Now()
	resp, err := next(ctx, req)
	s.metrics.calls.WithLabelValues(info.FullMethod, status.Code(err).String()).Inc()
	s.metrics.callSeconds.WithLabelValues(info.FullMethod).Observe(time.Since(began).Seconds())
	return resp, err
}

func (s *Server) countStream(srv any, stream grpc.ServerStream, info *grpc.StreamServerInfo, next grpc.StreamHandler) error {
	err := next(srv, stream)
	s.metrics.calls.WithLabelValues(info.FullMethod, status.Code(err).String()).Inc()
	return err
}

// healthState is SERVING from when this member has joined until it closes, also on a follower:
// clients forward their calls only through one that says so.
type healthState struct{ server *health.Server }

func newHealthState() *healthState {
	h := &healthState{server: health.NewServer()}
	h.serve(false)
	return h
}

func (h *healthState) serve(yes bool) {
	state := healthpb.HealthCheckResponse_NOT_SERVING
	if yes {
		state = healthpb.HealthCheckResponse_SERVING
	}
	h.server.SetServingStatus("", state)
}
