package server

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"
	_ "google.golang.org/grpc/encoding/gzip" // clients may ask for it
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/keepalive"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/pb/claimpb"
	"github.com/flotillakv/flotilla/internal/pb/closedpb"
	"github.com/flotillakv/flotilla/internal/pb/inspectpb"
	"github.com/flotillakv/flotilla/internal/rpc/storeconn"
	"github.com/flotillakv/flotilla/internal/workers"
	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/kv/internal/claims"
	"github.com/flotillakv/flotilla/kv/internal/closedrpc"
	"github.com/flotillakv/flotilla/kv/internal/gate"
	"github.com/flotillakv/flotilla/kv/internal/intake"
	"github.com/flotillakv/flotilla/kv/internal/slowlog"
	"github.com/flotillakv/flotilla/kv/raw"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/proto/codec"
	"github.com/flotillakv/flotilla/proto/reflection"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/raftstore/traffic"
	"github.com/flotillakv/flotilla/raftstore/transport"
	"github.com/flotillakv/flotilla/security"
	"github.com/flotillakv/flotilla/security/guard"
)

// Limits of a server; zero fields get their defaults.
type Limits struct {
	MessageBytes      int           // of one frame of commands; a larger one is refused before it is read
	CommandBytes      int           // of one command, and of every other message
	PartBytes         int           // of a frame; a larger one is served in parts of this size
	StreamCommands    int           // in service on one stream; above it the server is busy
	StreamAnswerBytes int           // that wait to be sent on one stream
	RequestBytes      int64         // of all requests that are received or in service
	Patience          time.Duration // how long a frame waits for room; after that the server is busy
	AnswerBytes       int64         // of all large answers that are being made or wait to be sent
	FrameBytes        int           // about, of one frame of answers
	IdleWorkers       int           // goroutines kept for the next command
	WindowBytes       int           // that a client or store may send on a stream before the server reads them
}

// DefaultLimits returns limits for a store with some gigabytes of memory.
func DefaultLimits() Limits {
	return Limits{
		MessageBytes:      1 << 30, // client-go sends up to 128 commands at once, of 6 MiB each
		CommandBytes:      1 << 30,
		PartBytes:         8 << 20,
		StreamCommands:    16 << 10,
		StreamAnswerBytes: 16 << 20,
		RequestBytes:      256 << 20,
		Patience:          5 * time.Second,
		AnswerBytes:       256 << 20,
		FrameBytes:        1 << 20,
		IdleWorkers:       256,
		WindowBytes:       2 << 20,
	}
}

func (l *Limits) fill() {
	d := DefaultLimits()
	setDefault(&l.MessageBytes, d.MessageBytes)
	setDefault(&l.CommandBytes, d.CommandBytes)
	setDefault(&l.PartBytes, d.PartBytes)
	setDefault(&l.StreamCommands, d.StreamCommands)
	setDefault(&l.StreamAnswerBytes, d.StreamAnswerBytes)
	setDefault(&l.RequestBytes, d.RequestBytes)
	setDefault(&l.Patience, d.Patience)
	setDefault(&l.AnswerBytes, d.AnswerBytes)
	setDefault(&l.FrameBytes, d.FrameBytes)
	setDefault(&l.IdleWorkers, d.IdleWorkers)
	setDefault(&l.WindowBytes, d.WindowBytes)
}

func setDefault[T int | int64 | time.Duration](field *T, value T) {
	if *field <= 0 {
		*field = value
	}
}

// Options configure a Server.
type Options struct {
	StoreID, ClusterID uint64
	Incarnation        uint64 // of this store, as its transport has it
	Backend            backend.Backend
	Raw                *raw.KV // nil: made over Backend
	Txn                *txn.KV // nil: transactional requests are not served

	// Gate enforces keyspaces and rights, and RawV2 serves the raw commands of API V2. If they are
	// nil, that version is not served.
	Gate  *gate.Gate
	RawV2 *raw.KV

	// SaveClaims stores the claims of restores, or removes them if it is given nil. SavedClaims is what
	// it has stored before this start. Both may be nil.
	SaveClaims  func([]byte) error
	SavedClaims []byte

	// Room is for large answers. It is the one that Raw and Txn were made with; nil: made
	// with Limits.AnswerBytes.
	Room *Room

	// Admit returns an error if the cluster is known to hold the other kind of data. It must
	// be cheap: every request asks. Nil admits both kinds.
	Admit func(transactional bool) error

	// Served counts n requests of one kind that have succeeded in a region. It must be cheap: every
	// request or group calls it. May be nil.
	Served func(region uint64, q traffic.Query, n int)

	// Traffic tells the scheduler about bytes and regions. May be nil.
	Traffic Traffic

	// InContact reports whether the store reaches the leading scheduler. May be nil.
	InContact func() bool

	// Slow keeps the slow requests; nil records none.
	Slow *slowlog.Log

	// Replica returns nil if the store has no replica of the region. May be nil.
	Replica func(region uint64) *inspectpb.ReplicaResponse

	// Survey contacts other stores, and returns the state of all replicas. May be nil.
	Survey func(ctx context.Context, contact []uint64) *inspectpb.SurveyResponse

	// BeforeDeleteRange ends the transactions whose outcome may depend on the user keys [start, end)
	// of a region. If it fails, nothing is deleted. May be nil.
	BeforeDeleteRange func(ctx context.Context, ref region.Ref, start, end []byte) error

	// FindLock returns a prewritten lock of a transaction among the user keys [from, to) of the whole
	// cluster, or nil if it has none there. An empty to is no bound. May be nil.
	FindLock func(ctx context.Context, start uint64, from, to []byte) (*kvrpcpb.LockInfo, error)

	Raft      transport.Handler // nil: no Raft messages are taken
	Snapshots transport.SnapshotHandler
	Split     SplitFunc     // nil: no region is split by request
	Destroy   DestroyFunc   // nil: UnsafeDestroyRange is not served
	Resolve   ResolveFunc   // nil: a lock that a client cannot resolve is only reported
	Delegate  DelegateFunc  // nil: clients cannot leave the resolution of locks to the store
	SlowScore func() uint64 // of the store, from 1 to 100; nil: always 1
	Limits    Limits
	Env       env.Env // nil: the real one
	Logger    *slog.Logger
	Metrics   prometheus.Registerer

	// LostStore, if set, reports whether a store was declared lost. Its Raft messages are rejected.
	LostStore func(store uint64) bool
}

// Server implements tikvpb.Tikv. Methods that it does not offer answer Unimplemented.
type Server struct {
	tikvpb.UnimplementedTikvServer

	o        Options
	limits   Limits
	env      env.Env
	log      *slog.Logger
	metrics  *Metrics
	raw      *raw.KV
	receiver *transport.Receiver
	health   *storeHealth
	workers  *workers.Pool
	load     *intake.Load
	room     *Room
	codec    *codec.Codec
	slow     *slowlog.Log
	claims   *claims.Table

	wireWarning sync.Once

	drainOnce sync.Once
	drain     chan struct{} // closed: streams end when all is answered

	peerStreams    context.Context // of the streams of other stores
	endPeerStreams context.CancelCauseFunc
}

// New makes a server. It has no goroutines until requests come.
func New(o Options) *Server {
	if o.Env == nil {
		o.Env = env.Real()
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	o.Limits.fill()
	s := &Server{
		o: o, limits: o.Limits, env: o.Env, log: o.Logger, metrics: NewMetrics(o.Metrics), raw: o.Raw,
		health: newStoreHealth(o.StoreID, o.SlowScore, o.Env), workers: workers.NewPool(o.Limits.IdleWorkers), drain: make(chan struct{}),
		codec: codec.New(), room: o.Room, slow: cmp.Or(o.Slow, new(slowlog.Log)),
		load: intake.New(o.StoreID, o.Limits.RequestBytes, int64(o.Limits.PartBytes), o.Limits.Patience),
	}
	s.claims = claims.New(claims.Options{
		Now: o.Env.Now, Logger: o.Logger, Dropped: o.Gate.Dropped, Save: o.SaveClaims, Saved: o.SavedClaims,
	})
	if s.room == nil {
		s.room = NewRoom(o.Limits.AnswerBytes)
	}
	s.room.unsent, s.codec.MostCounted = s.codec.Unsent, s.room.mostOfOne()
	s.peerStreams, s.endPeerStreams = context.WithCancelCause(context.Background())
	if s.raw == nil {
		s.raw = raw.New(o.Backend, raw.Options{Env: o.Env, Room: s.room})
	}
	if o.Raft != nil {
		s.receiver = transport.NewReceiver(transport.ReceiverOptions{
			StoreID: o.StoreID, ClusterID: o.ClusterID, Incarnation: o.Incarnation, Handler: o.Raft, Snapshots: o.Snapshots, Logger: o.Logger, Metrics: o.Metrics,
			Lost: o.LostStore,
		})
	}
	return s
}

// Register adds the store's services, health and reflection to g, which must
// have been made with GRPCOptions.
func (s *Server) Register(g *grpc.Server) {
	tikvpb.RegisterTikvServer(g, s)
	grpc_health_v1.RegisterHealthServer(g, healthService{s.health.serving, s.o.InContact})

	id := storeconn.Identity{ClusterID: s.o.ClusterID, StoreID: s.o.StoreID}
	inspectpb.RegisterInspectServer(g, &inspectService{id: id, slow: s.slow, replica: s.o.Replica, survey: s.o.Survey})
	claimpb.RegisterClaimsServer(g, &claims.Service{ID: id, Table: s.claims, Gate: s.o.Gate})
	registerFigures(g, id, &s.metrics.requests, s.o.Traffic)
	closedpb.RegisterClosedTimeServer(g, &closedrpc.Service{
		ID: id, Txn: s.o.Txn, Admit: s.admit, Load: s.load, Stopping: s.peerStreams.Done(),
	})

	reflection.Register(g)
	if missing := guard.NewPolicy(nil, methods()).Missing(g.GetServiceInfo()); len(missing) > 0 {
		s.log.Warn(guard.UnknownMethods, "methods", missing)
	}
}

// GRPCOptions returns the options for the gRPC server.
func (s *Server) GRPCOptions(tls *security.TLS, log *slog.Logger) ([]grpc.ServerOption, error) {
	if tls == nil {
		tls = new(security.TLS)
	}
	creds, err := tls.Credentials(log)
	if err != nil {
		return nil, err
	}
	policy := guard.NewPolicy(tls, methods())
	return []grpc.ServerOption{
		grpc.Creds(creds),
		grpc.ForceServerCodecV2(s.codec),
		grpc.UnaryInterceptor(policy.Unary()),
		grpc.StreamInterceptor(policy.Stream()),
		grpc.MaxRecvMsgSize(s.limits.CommandBytes),
		grpc.InitialWindowSize(int32(s.limits.WindowBytes)),
		grpc.InitialConnWindowSize(int32(s.limits.WindowBytes)),
		grpc.ReadBufferSize(64 << 10),
		grpc.WriteBufferSize(64 << 10),
		grpc.ConnectionTimeout(10 * time.Second),
		// Clients ping every ten seconds, also when they have nothing to ask.
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: 5 * time.Second, PermitWithoutStream: true}),
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: 10 * time.Second, Timeout: 3 * time.Second}),
	}, nil
}

// RequestBytes returns the bytes of the requests that are being received or in service.
func (s *Server) RequestBytes() int64 { return s.load.Bytes() }

// Close ends the workers. REQUIRES: the gRPC server has stopped.
func (s *Server) Close() { s.workers.Close() }
