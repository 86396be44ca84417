package server

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pkg/errors"
	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/coordinator"
	"github.com/flotillakv/flotilla/scheduler/election"
	"github.com/flotillakv/flotilla/scheduler/gc"
	"github.com/flotillakv/flotilla/scheduler/id"
	"github.com/flotillakv/flotilla/scheduler/internal/catalog"
	"github.com/flotillakv/flotilla/scheduler/internal/events"
	"github.com/flotillakv/flotilla/scheduler/internal/figures"
	"github.com/flotillakv/flotilla/scheduler/internal/inspector"
	"github.com/flotillakv/flotilla/scheduler/internal/inventory"
	"github.com/flotillakv/flotilla/scheduler/internal/localread"
	"github.com/flotillakv/flotilla/scheduler/internal/standby"
	"github.com/flotillakv/flotilla/scheduler/internal/storecall"
	"github.com/flotillakv/flotilla/scheduler/internal/storequery"
	"github.com/flotillakv/flotilla/scheduler/internal/takeover"
	"github.com/flotillakv/flotilla/scheduler/internal/topology"
	"github.com/flotillakv/flotilla/scheduler/storage"
	"github.com/flotillakv/flotilla/scheduler/tso"
)

// term is everything a leader serves from. It is made when leadership begins and
// forgotten when it ends: nothing in it outlives the leader key it writes under.
type term struct {
	ctx         context.Context // ends with the leadership; streams watch it
	valid       func() bool
	kv          storage.KV
	ids         *id.Allocator
	clocks      *hostClocks
	oracle      *tso.Oracle
	cluster     *cluster.Cluster
	coordinator *coordinator.Coordinator
	gc          *gc.Collector
	health      *healthCache
	inspector   *inspector.Inspector
	inventory   *inventory.Inventory
	takeover    *takeover.Takeover
	copies      *takeover.Distributor
	catalog     *catalog.Keeper
	recoveries  *catalog.Recoveries
	backups     *lastBackups
	checks      *backupChecks
	standby     *standby.Service
	startCheck  *standby.StartCheck
	topology    *topology.Feed
	events      *events.Log
	stores      *storecall.Pool
	slow        *storequery.Slow
	figures     *figures.Collector
	kept        *keptReplicas
	reportsDue  time.Time // until then, splits wait for the first heartbeats of the stores

	backupJobs backupJobs

	earlyMove atomic.Pointer[time.Time] // of the last event of recordEarlyMove
}

// lead serves one term.
func (s *Server) lead(ctx context.Context, l *election.Leadership) error {
	// Clients wait while the term opens, and each of its dozens of reads would ask a quorum. They need
	// not: this member has applied its claim, and so all writes of earlier leaders. Later in the term,
	// a read must also see a write that has timed out.
	ctx, opened := localread.Begin(ctx)
	t, err := s.newTerm(ctx, l)
	opened()
	if err != nil {
		var corrupt *storage.Corrupt
		if errors.As(err, &corrupt) || errors.Is(err, tso.ErrClockTooFar) {
			s.fail(err)
		}
		return err
	}
	defer s.releaseTimestamps(ctx, t, l)

	observe := s.observe(t) // before the first request
	s.term.Store(t)
	s.metrics.leader.Set(1)
	s.ready.Do(func() { close(s.led) })
	var loops sync.WaitGroup
	loops.Go(func() { t.coordinator.Run(ctx) })
	loops.Go(func() { t.coordinator.Planner().Run(ctx) })
	loops.Go(func() { t.gc.Run(ctx) })
	loops.Go(func() { t.topology.Run(ctx) })
	loops.Go(func() { t.inspector.Run(ctx) })
	loops.Go(func() { t.figures.Run(ctx) })
	loops.Go(func() { t.inventory.Run(ctx) })
	loops.Go(func() { t.startCheck.Run(ctx) })
	loops.Go(t.catalog.Run)
	loops.Go(func() { s.recordPair(ctx, t) })
	loops.Go(func() { s.allowCompression(ctx, t) })
	loops.Go(observe)
	loops.Go(func() { probeStores(ctx, t.cluster, s.streams, s.storeDialOptions(), s.env, s.log) })
	loops.Go(func() { t.copies.Run(ctx, t.takeover.Run(ctx)) })
	t.cluster.Run(ctx)
	loops.Wait()
	s.term.Store(nil)
	s.metrics.leader.Set(0)
	return nil
}

func (s *Server) newTerm(ctx context.Context, l *election.Leadership) (_ *term, err error) {
	log := events.New(ctx, events.Options{KV: storage.Guarded(s.member.KV(), l.Guard()), Config: s.config.scheduling(), Env: s.env, Logger: s.log})
	kv := takeover.Watch(log)
	ids, err := id.New(ctx, kv)
	if err != nil {
		return nil, err
	}
	feed, err := topology.Open(ctx, topology.Options{KV: termKV{kv, ctx}, Valid: l.Valid, Began: s.host.Clock.Now(), Env: s.env, Logger: s.log})
	if err != nil {
		return nil, err
	}
	t := &term{ctx: ctx, valid: l.Valid, kv: termKV{kv, ctx}, ids: ids, topology: feed, events: log}
	model, err := cluster.Load(ctx, cluster.Options{
		ID: s.ClusterID(), MaxReplicas: uint32(s.config.Replication.MaxReplicas),
		KV: kv, Issued: ids.Issued, Env: s.env, Logger: s.log, Raising: s.markLevel,
		Observer: feed.Observer(), KeepsBound: t.keepsBound,
	})
	if err != nil {
		return nil, err
	}
	feed.Attach(model)
	t.cluster = model
	if err := s.openTimestamps(ctx, t); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			s.releaseTimestamps(ctx, t, l)
		}
	}()
	t.stores = storecall.New(ctx, storecall.Options{Stores: model.Stores, Dial: s.storeDialOptions(), Env: s.env})
	t.slow = storequery.NewSlow(ctx, storequery.SlowOptions{ClusterID: model.ID(), Stores: model.Stores, Pool: t.stores, Env: s.env})
	if t.coordinator, err = s.openCoordinator(ctx, t, kv); err != nil {
		return nil, err
	}
	t.figures = figures.New(model, t.stores, t.coordinator.Settings, s.env)
	if t.gc, err = s.openGC(ctx, t, kv); err != nil {
		return nil, err
	}
	if t.inventory, err = s.openInventory(ctx, t); err != nil {
		return nil, err
	}
	if t.catalog, err = s.openCatalog(ctx, t, termKV{kv, ctx}); err != nil {
		return nil, err
	}
	if t.recoveries, err = catalog.LoadRecoveries(ctx, termKV{kv, ctx}); err != nil {
		return nil, err
	}
	t.standby = s.newStandbyService(t)
	copying := takeover.Options{
		KV: termKV{kv, ctx}, Cluster: model, Coordinator: t.coordinator, GC: t.gc, Config: s.config.scheduling(), GCLife: t.gcLife,
		Send: s.streams.send, Clock: s.host.Clock, Env: s.env, Logger: s.log,
	}
	if t.takeover, err = takeover.Open(ctx, copying); err != nil {
		return nil, err
	}
	if t.backups, err = loadLastBackups(ctx, termKV{kv, ctx}, s.log); err != nil {
		return nil, err
	}
	if t.checks, err = loadBackupChecks(ctx, termKV{kv, ctx}); err != nil {
		return nil, err
	}
	t.copies = takeover.NewDistributor(kv, copying)
	t.health = &healthCache{cluster: model, rounds: t.gc.Progress, began: s.env.Now(), now: s.env.Now, unconfirmed: t.takeover.Unconfirmed, revision: feed.Revision}
	t.inspector = s.newInspector(t)

	t.kept = &keptReplicas{kv: t.kv, cluster: model, log: s.log}
	if _, err := t.kept.load(ctx); err != nil {
		return nil, err
	}
	if model.Bootstrapped() {
		t.reportsDue = time.Now().Add(firstReportsTimeout)
	}
	return t, nil
}

func (s *Server) storeDialOptions() []grpc.DialOption {
	return append(s.host.dialOptions(), grpc.WithTransportCredentials(s.dialing.Clone()))
}

// ofTerm returns a function that returns a part of the current term, or nil if s does not lead.
func ofTerm[T any](s *Server, part func(*term) *T) func() *T {
	return func() *T {
		if t := s.term.Load(); t != nil {
			return part(t)
		}
		return nil
	}
}

func (s *Server) openCoordinator(ctx context.Context, t *term, kv storage.KV) (*coordinator.Coordinator, error) {
	return coordinator.Open(ctx, coordinator.Options{
		Probation: &s.probation,
		Cluster:   t.cluster, KV: kv, Config: s.config.scheduling(),
		NewID: func(ctx context.Context) (uint64, error) { return t.ids.Alloc(ctx, 1) },
		Send:  s.streams.send, Ended: s.metrics.operatorEnded, BeforeRecovery: t.recordRecovery,
		RecoveryFloor:   t.recoveryFloor,
		OperatorChanged: t.topology.OperatorChanged, SettingsChanged: t.topology.SettingsChanged,
		PlansChanged: func(p admin.Plans) { t.topology.PlanChanged(p) }, Event: t.events.Record,
		Env: s.env, Logger: s.log,
	})
}

// leading checks a request's cluster id and returns the current term.
func (s *Server) leading(h *pdpb.RequestHeader) (*term, error) {
	own := s.ClusterID()
	switch {
	case own == 0:
		return nil, errNotStarted
	case h == nil:
		return nil, errNoHeader
	case h.ClusterId != own:
		return nil, errClusterMismatch(own, h.ClusterId)
	}
	t := s.term.Load()
	if t == nil || !t.valid() {
		return nil, errNotLeader
	}
	return t, nil
}

func (s *Server) header() *pdpb.ResponseHeader { return &pdpb.ResponseHeader{ClusterId: s.ClusterID()} }

// refusal returns the header of an answer to a request that cannot be granted, or the
// error of the whole call.
func (s *Server) refusal(err error) (*pdpb.ResponseHeader, error) {
	h := s.header()
	if h.Error = headerError(err); h.Error == nil {
		return nil, callError(err)
	}
	return h, nil
}

// outcome returns the header of an answer without anything else in it.
func (s *Server) outcome(err error) (*pdpb.ResponseHeader, error) {
	if err == nil {
		return s.header(), nil
	}
	return s.refusal(err)
}

// termKV ends writes with their term. A leader that is cut off would otherwise keep its callers
// waiting for etcd's time-out, while another member serves.
type termKV struct {
	storage.KV
	term context.Context
}

func (kv termKV) Commit(ctx context.Context, txn storage.Txn) (int64, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(kv.term, cancel)()
	revision, err := kv.KV.Commit(ctx, txn)
	if err != nil && kv.term.Err() != nil {
		err = errNotLeader
	}
	return revision, err
}
