package node

import (
	"context"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pkg/errors"
	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/hosts/survivor"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/internal/pb/sequencerpb"
	"github.com/flotillakv/flotilla/internal/pb/waitpb"
	"github.com/flotillakv/flotilla/internal/probe"
	"github.com/flotillakv/flotilla/internal/rpc/storeconn"
	"github.com/flotillakv/flotilla/kv/backend/replicated"
	"github.com/flotillakv/flotilla/kv/expiry"
	"github.com/flotillakv/flotilla/kv/feed"
	"github.com/flotillakv/flotilla/kv/internal/datakind"
	"github.com/flotillakv/flotilla/kv/internal/deletedruns"
	"github.com/flotillakv/flotilla/kv/internal/feedrpc"
	"github.com/flotillakv/flotilla/kv/internal/firstregion"
	"github.com/flotillakv/flotilla/kv/internal/gate"
	"github.com/flotillakv/flotilla/kv/internal/keptcatalog"
	"github.com/flotillakv/flotilla/kv/internal/level"
	"github.com/flotillakv/flotilla/kv/internal/sequencing"
	"github.com/flotillakv/flotilla/kv/internal/uptime"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/raw"
	"github.com/flotillakv/flotilla/kv/resolvelock"
	"github.com/flotillakv/flotilla/kv/server"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/kv/txn/memlock"
	"github.com/flotillakv/flotilla/raftstore"
	"github.com/flotillakv/flotilla/raftstore/logstore"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/recovery"
	"github.com/flotillakv/flotilla/raftstore/transport"
	"github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/security/guard"
	"github.com/flotillakv/flotilla/snap"
)

// TiKVVersion is the version that a store reports. PD decides by it which requests it may send.
const TiKVVersion = "8.1.0"

const (
	defaultDrain = 20 * time.Second
	defaultSlow  = 100 * time.Millisecond
	defaultSnaps = 8
)

// Options configure Start.
type Options struct {
	Config   Config
	Logger   *slog.Logger         // nil: silent
	Registry *prometheus.Registry // nil: a new one, with the metrics of the process
	GitHash  string               // shown to the scheduler
	Release  string               // of Flotilla; shown to the scheduler

	// LogLevel is the level of Logger; nil means that it cannot be changed at run time.
	LogLevel *slog.LevelVar

	// SingleProcess tells the scheduler that flotilla server runs this store.
	SingleProcess bool

	// NewRaft creates the Raft of each replica; nil means raft.New.
	NewRaft peer.NewRaft

	Host Host
}

// Node is one running store.
type Node struct {
	config   Config // of the start
	newRaft  peer.NewRaft
	host     Host
	expiry   extpb.Certificates
	base     *slog.Logger // without the store id: for use before it is known, and for raftstore, which adds it
	log      *slog.Logger // with the store id; nil until that is known
	registry *prometheus.Registry
	started  time.Time
	settings settings
	memory   shares

	dir         *dataDir
	addresses   *addressBook
	fence       survivor.Fence
	watched     watchedAddresses
	listener    net.Listener
	scheduler   Scheduler
	client      *client.Client // the same, for the calls that Scheduler lacks
	catalog     keptcatalog.Keeper
	ident       ident
	engine      engine.Engine
	locks       *memlock.Table // of transactions, in the engine
	expiries    *raw.Expiries  // of raw values, in the engine
	deletedRuns *deletedruns.Table
	deadlines   *expiry.Index      // of transactional keys, in the engine
	changes     *feed.ChangeBuffer // of watched keys
	firstTS     atomic.Uint64      // the first result of timestamp
	grace       *resolvelock.Grace
	uptime      *uptime.Tracker
	raftLog     *logstore.Store
	offset      uint64 // position.offset; began is the position at the start (oldcopy.go)
	began       uint64
	snapshots   *snap.Manager
	dialing     credentials.TransportCredentials // of connections to other stores
	transport   *transport.Transport
	kind        *datakind.Guard
	level       *level.Gate
	store       *raftstore.Store
	reports     *reporter
	txn         *txn.KV
	expirer     *expiry.Expirer
	detector    *detectorClient
	server      *server.Server
	feed        *feedrpc.Service
	sequencing  *sequencing.Service
	grpc        *grpc.Server
	status      *probe.Port

	opened atomic.Pointer[raftstore.Store] // store, for the status port, which opens first

	registered, serving, joined, stopping atomic.Bool

	readiness readinessTracker

	compacting sync.Mutex // held during a compaction on request

	ctx     context.Context // of background tasks; ends with Close
	cancel  context.CancelFunc
	tasks   sync.WaitGroup
	failing sync.Once
	done    chan error
	leaving sync.Once
	left    chan struct{} // closed when the store is drained and removed

	draining, closing sync.Once // one after the other
	drained, closed   error     // their results
}

// Start starts a store, and returns when it listens and is registered. The first region follows
// when enough stores have registered. Start waits for the scheduler until ctx ends, unless the
// store can serve its regions without it (register.go).
func Start(ctx context.Context, o Options) (*Node, error) {
	if err := o.Config.Validate(); err != nil {
		return nil, err
	}
	n := &Node{config: o.Config, newRaft: o.NewRaft, host: o.Host, base: o.Logger, registry: o.Registry, started: time.Now(), done: make(chan error, 1)}
	n.left, n.expiry = make(chan struct{}), n.config.Security.Internal().ExpiresSoon()
	n.grace = resolvelock.NewGrace(n.host.Clock, n.timestamp)
	if n.base == nil {
		n.base = slog.New(slog.DiscardHandler)
	}
	if n.registry == nil {
		n.registry = newRegistry()
	}
	n.registry.MustRegister(n.config.Security.Internal().Metrics())
	n.settings.config, n.settings.level = n.config, o.LogLevel
	n.settings.slow.SetThreshold(time.Duration(n.config.Server.SlowThreshold))
	n.ctx, n.cancel = context.WithCancel(context.Background())
	if err := n.start(ctx, &o); err != nil {
		_ = n.Close(ctx) // the first error is returned
		return nil, err
	}
	return n, nil
}

// start opens the components in order. After an error the caller must call Close.
func (n *Node) start(ctx context.Context, o *Options) (err error) {
	if n.dir, err = openDataDir(n.config.Storage.DataDir, n.config.Storage.Engine); err != nil {
		return err
	}
	n.resolveEngine()
	n.memory = n.config.settle()
	n.settings.config = n.config
	if n.listener, err = n.host.listen(n.config.Server.Addr, n.base); err != nil {
		return errors.Wrap(err, "server.addr")
	}
	if err := n.serveStatus(); err != nil { // /livez must answer while the store waits
		return err
	}
	if n.addresses, err = openAddressBook(n.dir.Dir); err != nil {
		n.base.Warn("saved store addresses are unreadable, waiting for the scheduler", "err", err)
	}
	n.openFence()
	guard.WarnOfPlaintext(&n.config.Security, n.base, n.config.Server.Addr, n.config.Server.StatusAddr)
	n.tasks.Go(func() { n.config.Security.Internal().Watch(n.ctx, n.config.certificateUse(), n.base) })
	n.base.Info("store starts", "addr", n.Addr(), "status", n.StatusAddr(), "scheduler", n.config.PD.Endpoints)
	answered, err := n.askScheduler(ctx)
	if err != nil {
		return err
	}
	n.log = n.base.With("store", n.ident.store)
	self := n.describe(o)
	if err := n.openStore(ctx, self, answered); err != nil {
		return err
	}
	n.opened.Store(n.store)
	if err := n.serve(); err != nil {
		return err
	}
	if answered {
		err = n.register(ctx, self)
	} else {
		err = n.checkDuplicate(ctx, self, nil)
	}
	if err != nil {
		return err
	}
	n.registered.Store(answered)
	n.joined.Store(n.dir.hasRegions) // even if the scheduler does not know the regions
	n.store.Start()
	n.serving.Store(true)
	if n.joined.Load() {
		n.readiness.Begin(time.Now(), n.oneWay)
	}
	n.log.Info("store started", "cluster", n.ident.cluster, "addr", n.Addr(), "status", n.StatusAddr(),
		"engine", n.ident.engine, "took", time.Since(n.started))
	n.tasks.Go(n.noteTimestamps)
	n.tasks.Go(n.startAtFloor)
	n.tasks.Go(func() { n.reports.settings.Run(n.ctx) })
	n.tasks.Go(func() { n.reports.transfers.Run(n.ctx, n.reports.stream.Send, n.store.ReportStore) })
	n.tasks.Go(func() {
		if n.registerLate(self) {
			n.tasks.Go(n.followAddresses)
			n.tasks.Go(func() { n.uptime.Run(n.ctx) })
			n.tasks.Go(func() { n.client.ReportLinks(n.ctx, client.LinkSource{Store: n.ident.store}) })
			n.join(self)
		}
	})
	return nil
}

// openStore opens everything below the services.
func (n *Node) openStore(ctx context.Context, self *metapb.Store, answered bool) error {
	if err := n.openStorage(); err != nil {
		return err
	}
	oldCopy, err := n.compareDisk(ctx, answered)
	if err != nil {
		return err
	}
	n.openGuards()
	n.openUptime()
	if err := n.openCatalog(); err != nil {
		return err
	}
	if err := n.openSnapshots(); err != nil {
		return err
	}
	if n.dialing, err = n.config.Security.Credentials(n.log); err != nil {
		return err
	}
	n.transport = transport.New(transport.Options{
		StoreID:     n.ident.store,
		ClusterID:   n.ident.cluster,
		Incarnation: n.incarnation(),
		Resolve:     n.resolve,
		OnLost:      func() { n.fail(&Removed{Store: n.ident.store}) },
		Unreachable: func(store uint64) { n.store.ReportUnreachable(store) },
		DialOptions: append(n.storeDialOptions(), grpc.WithChainStreamInterceptor(n.level.Announce)),
		QueueBytes:  min(n.memory.messages, 64*mib),
		Logger:      n.base,
		Metrics:     n.registry,
	})
	reports := &reporter{scheduler: n.scheduler, usage: n.diskUsage, reserve: uint64(n.config.Storage.ReserveSpace), started: n.started, logger: n.log,
		vitals: n.vitals, noteRegions: n.dir.noteRegions, learnKind: n.kind.Learn, fail: n.end, follow: n.tasks.Go, ctx: n.ctx,
		reportedPosition: n.reportedPosition, register: func(ctx context.Context) error { return n.register(ctx, self) }}
	reports.inContact = n.client.InContact
	reports.uptime = n.uptime
	reports.config = n.config.report()
	reports.settings = openKeptSettings(n.dir, settingsFile, n.log)
	reports.transfers = n.settings.transfers
	reports.transfers.Follow(reports.settings.Current())
	n.reports = reports
	reports.stream = n.scheduler.Heartbeats(n.ctx, reports.onOperator)
	locks, err := n.followLocks()
	if err != nil {
		return err
	}
	n.store, err = raftstore.Open(raftstore.Options{
		StoreID:   n.ident.store,
		ClusterID: n.ident.cluster,
		Config:    n.config.raftstore(n.memory),
		Engine:    n.followDeletedRuns(n.followChanges(n.followDeadlines(n.followExpiries()))),
		Log:       n.raftLog,
		Transport: n.transport,
		NewRaft:   n.newRaft,
		Scheduler: reports,
		Follow:    locks,
		AtFloor:   n.level.AtFloor,
		OldCopy:   oldCopy,
		Restored:  oldCopy != nil || n.offset > 0,
		Compared:  n.registered.Load,

		Snapshots:    n.snapshots,
		OpenSnapshot: n.transport.OpenSnapshot,

		Logger:  n.base,
		Metrics: n.registry,
		Fatal:   n.fail,
		Emptied: n.dir.forgetRegions,

		FreeSpace: n.freeSpace,

		AlignSplitKey: mvcc.AlignSplitKey,
		AdmitSplit:    n.kind.AdmitSplit,
		Metered:       n.catalog.Metered,

		DamagedRanges: damagedRanges(n.engine),
	})
	var corrupt *recovery.Corrupt
	if errors.As(err, &corrupt) {
		return n.dir.Damagedf("%s", corrupt.Error())
	}
	if err != nil {
		return err
	}
	if err := n.advancePosition(oldCopy); err != nil {
		return err
	}
	reports.store.Store(n.store)
	reports.settings.Follow(func(c extpb.SettingsCopy) { n.settings.follow(c, n.store) })
	reports.stream.OnReconnect(func() {
		reports.transfers.Pause()
		n.store.ReportStore() // a scheduler that does not know this store says so
		n.store.ReportRegions()
	})
	return nil
}

// serve starts the gRPC server for clients and other stores.
func (n *Node) serve() error {
	anyKind := replicated.New(n.store, env.Real())
	regions := n.kind.Backend(anyKind, n.tasks.Go)
	limits := n.memory.server(n.config.Storage.MemoryLimit)
	room := server.NewRoom(limits.AnswerBytes)
	n.detector = n.newDetector()
	n.txn = n.transactions(regions, room)
	destroyer := &rangeDestroyer{
		clusterID: n.ident.cluster, regions: n.store.Regions, stopping: n.stopping.Load,
		locate: n.scheduler.GetRegion, stores: n.storeConnOptions(),
	}
	resolving := resolvelock.Options{
		ClusterID: n.ident.cluster, Scheduler: n.scheduler, Timestamp: n.timestamp, DialOptions: n.storeDialOptions(), Logger: n.log,
	}
	resolve := resolvelock.New(n.ctx, n.tasks.Go, resolving)
	delegate := resolvelock.NewDelegate(n.ctx, n.tasks.Go, resolving)
	n.expirer = n.newExpirer(resolve)
	rawOptions := raw.Options{Env: n.clusterClock(), Date: deadlineClock{n}, Room: room, Limits: n.memory.rawLimits()}
	encodedOptions := rawOptions
	encodedOptions.Encoded = true
	values := gate.Values{
		Raw:   raw.New(n.kind.RawReads(regions), rawOptions),
		RawV2: raw.New(anyKind, encodedOptions),
		Txn:   n.txn,
	}
	gate := n.newGate(anyKind, values, delegate)
	n.feed = n.newFeed(anyKind, gate)
	n.sequencing = n.newSequencing(regions)
	n.registry.MustRegister(n.sequencing)
	n.server = server.New(server.Options{
		StoreID:     n.ident.store,
		ClusterID:   n.ident.cluster,
		Incarnation: n.incarnation(),
		Backend:     regions,
		Raw:         values.Raw,
		RawV2:       values.RawV2,
		Gate:        gate,
		SavedClaims: n.savedClaims(),
		SaveClaims:  n.saveClaims,
		Txn:         n.txn,
		Room:        room,
		Raft:        n.store,
		LostStore:   n.fence.Lost,
		Snapshots:   n.store,
		Admit:       n.kind.AdmitRequest,
		Split:       n.splitRegion,
		Destroy:     destroyer.destroy,
		Resolve:     resolve,
		Delegate:    delegate.Resolve,
		FindLock:    delegate.FindLock,
		InContact:   n.client.InContact,
		SlowScore:   n.store.SlowScore,
		Served:      n.store.Served,
		Traffic:     n.store,
		Slow:        &n.settings.slow,
		Replica:     n.replica,
		Survey:      n.survey,
		Limits:      limits,
		Env:         n.host.Clock,
		Logger:      n.log,
		Metrics:     n.registry,

		BeforeDeleteRange: resolvelock.NewFinisher(resolving, regions).Finish,
	})
	if err := n.registry.Register(memoryMetrics{n, room}); err != nil {
		return errors.Wrap(err, "metrics of memory")
	}
	options, err := n.server.GRPCOptions(&n.config.Security, n.log)
	if err != nil {
		return err
	}
	n.grpc = grpc.NewServer(append(options, grpc.ChainUnaryInterceptor(n.guard().StoreUnary), grpc.ChainStreamInterceptor(n.guard().StoreStream, n.level.Listen))...)
	waitpb.RegisterDetectorServer(n.grpc, n.detector.own)
	sequencerpb.RegisterSequencerServer(n.grpc, n.sequencing)
	n.feed.Register(n.grpc)
	n.server.Register(n.grpc)
	n.tasks.Go(func() {
		if err := n.grpc.Serve(feedrpc.Listener(n.listener)); err != nil && n.ctx.Err() == nil {
			n.fail(errors.Wrap(err, "serve gRPC"))
		}
	})
	return nil
}

// storeDialOptions returns the options of connections to other stores. The slice has no spare
// capacity, so concurrent callers may append to it.
func (n *Node) storeDialOptions() []grpc.DialOption {
	return slices.Clip(append(n.host.dialOptions(), grpc.WithTransportCredentials(n.dialing)))
}

// storeConnOptions returns the options of a pool of connections to other stores.
func (n *Node) storeConnOptions() storeconn.Options {
	return storeconn.Options{Resolve: n.resolve, Dial: n.storeDialOptions()}
}

// describe returns the description with which this store registers.
func (n *Node) describe(o *Options) *metapb.Store {
	self := &metapb.Store{
		Id:             n.ident.store,
		Address:        n.Addr(),
		StatusAddress:  n.advertisedStatus(),
		Labels:         n.config.Server.labels(),
		Version:        TiKVVersion,
		StartTimestamp: n.started.Unix(),
		GitHash:        o.GitHash,
		DeployPath:     n.dir.Path(),
	}
	extpb.Store(self).AddRelease(o.Release)
	extpb.Store(self).AddSingleProcess(o.SingleProcess)
	extpb.Store(self).AddServesPlaceholders(true)
	return self
}

// join runs until the store has joined the first region. It retries after errors of the
// scheduler, and gives up when the store fails.
func (n *Node) join(self *metapb.Store) {
	self, err := n.withKindAndLevel(self)
	if err != nil {
		return
	}
	j := &firstregion.Joiner{Scheduler: n.scheduler, Self: self, Bootstrap: n.bootstrap, Sleep: env.Real().Sleep, Logger: n.log}
	for {
		err := j.Join(n.ctx)
		switch {
		case err == nil:
			// Reports of stores are refused until the first region is there, and the next one
			// would come in ten seconds.
			n.store.ReportStore()
			if !n.joined.Load() {
				n.readiness.Begin(time.Now(), n.oneWay)
			}
			n.joined.Store(true)
			return
		case n.ctx.Err() != nil || n.store.Failure() != nil:
			return
		}
		n.log.Warn("store cannot join the cluster yet, retrying", "err", err)
		if env.Real().Sleep(n.ctx, retryPause) != nil {
			return
		}
	}
}

func (n *Node) bootstrap(r *metapb.Region, campaign bool) error {
	if err := n.store.Bootstrap(r, campaign); err != nil {
		return err
	}
	if err := n.dir.noteRegions(nil); err != nil {
		return err
	}
	n.log.Info("first region made", "region", r.Id, "replicas", len(r.Peers), "founder", campaign)
	return nil
}

// fail reports the first failure to Done. It does not block.
func (n *Node) fail(err error) {
	n.failing.Do(func() {
		log := n.base
		if s := n.opened.Load(); s != nil {
			log = log.With("store", s.StoreID())
		}
		log.Error("store failed", "err", err)
		n.done <- err
	})
}

// Done yields the store's fatal error. The program must then exit within a second, without
// waiting for Close.
func (n *Node) Done() <-chan error { return n.done }

// StoreID returns this store's id.
func (n *Node) StoreID() uint64 { return n.ident.store }

// ClusterID returns the id of the store's cluster.
func (n *Node) ClusterID() uint64 { return n.ident.cluster }

// Store returns the Raft store.
func (n *Node) Store() *raftstore.Store { return n.store }

// Engine returns the store's engine. Callers must not write to it.
func (n *Node) Engine() engine.Engine { return n.engine }

// Addr returns the address that clients and other stores dial.
func (n *Node) Addr() string {
	if n.config.Server.AdvertiseAddr != "" {
		return n.config.Server.AdvertiseAddr
	}
	return n.listener.Addr().String()
}
