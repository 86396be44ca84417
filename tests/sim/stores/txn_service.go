package stores

import (
	"context"
	"slices"
	"time"

	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/kv/backend/replicated"
	"github.com/flotillakv/flotilla/kv/closedtime"
	"github.com/flotillakv/flotilla/kv/server"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/kv/txn/memlock"
	"github.com/flotillakv/flotilla/kv/waitgraph"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/tests/sim"
	"github.com/flotillakv/flotilla/tests/sim/deadlines"
	"github.com/flotillakv/flotilla/tests/sim/watches"
)

// service is the upper half of a store: the product's handlers, transaction executor, latches
// and locks in memory. Each request is a task.
type service struct {
	process *process
	locks   *memlock.Table
	tasks   *sim.Tasks
	server  *server.Server
	open    []*served
	feed    *watches.Store   // nil without watches
	expiry  *deadlines.Store // nil without deadlines

	executor *txn.KV
	metrics  *prometheus.Registry
	graph    waitgraph.Graph  // of the deadlock detector
	shown    map[uint64]shown // by region

	catalog *keyspace.Index   // nil without keyspaces
	reads   map[string]uint64 // the latest timestamp of an early read or a follower's read, by key

	pulled    bool // closed times have arrived that the ledger has not seen
	overdue   bool // a pause has kept the tasks from running
	sweeping  bool // garbage collection may be waiting for the store
	peerCalls int  // and so may these calls of other stores
}

// served is a request in service.
type served struct {
	call   *call
	cancel context.CancelFunc
}

func newService(p *process) *service {
	return &service{process: p, locks: memlock.NewTable(p.cluster.options.txn.locksInMemory), shown: map[uint64]shown{}, metrics: prometheus.NewRegistry()}
}

// start begins to serve. REQUIRES: the store is open.
func (s *service) start() {
	p, t := s.process, s.process.cluster.txns
	s.tasks = sim.NewTasks(p.cluster.World, &p.machine.Clock, p.rand.Uint64())
	s.tasks.Paused, s.tasks.Stepped = func() bool {
		s.overdue = p.machine.Paused()
		return s.overdue
	}, s.stepped
	s.reads = map[string]uint64{}
	if t.options.keyspaces {
		s.catalog = t.drawCatalog()
	}
	b := replicated.New(p.store, s.tasks)
	s.executor = txn.New(watchedBackend{b, p}, txn.Options{
		Env: s.tasks, Locks: s.locks, Now: s.timestamp, ReportWaits: s.reportWaits, Metrics: s.metrics,
		Catalog: func() *keyspace.Index { return s.catalog }, Region: s.regionOf,
		Closed: &closedtime.Options{StoreID: uint64(p.machine.ID), Replicas: p.store, Stores: s, Env: s.tasks, Interval: t.options.pullGap},
	})
	s.server = server.New(server.Options{StoreID: uint64(p.machine.ID), Backend: b, Txn: s.executor, Env: s.tasks})
	if s.feed != nil {
		s.feed.Start(watches.Parts{Tasks: s.tasks, Store: p.store, Backend: b, Executor: s.executor, Locks: s.locks})
	}
	if s.expiry != nil {
		s.startExpirer()
	}
	if t.options.life > 0 {
		s.tasks.Start(func() { s.collect(s.executor) })
	}
}

// timestamp returns a new timestamp for the executor. It may be old by the time it arrives, most
// often if it is to settle a region, which the executor asks for outside of any request. An upset then
// gives the store another region, which this timestamp must not settle.
func (s *service) timestamp(ctx context.Context) (uint64, error) {
	t, linger := s.process.cluster.txns, time.Duration(0)
	if settles := ctx.Done() == nil; t.happens(t.options.lingerPerMille) && (settles || t.happens(100)) {
		linger = t.upTo(t.options.linger)
		if settles && t.options.upsetGap > 0 {
			t.upset = upset{due: true, toward: uint64(s.process.machine.ID)}
		}
	}
	return t.timestamp(ctx, s.tasks, linger)
}

// reading is the key of a context value. It marks the requests that read versions.
type reading struct{}

// watchedBackend shows writes to the ledger, and counts the reads that wait for a write in flight. Only
// those ask for a view without the locks in memory: they check the region before they wait.
type watchedBackend struct {
	backend.Backend
	process *process
}

func (b watchedBackend) Snapshot(ctx context.Context, ref region.Ref, o backend.Read) (backend.Snapshot, error) {
	view, err := b.Backend.Snapshot(ctx, ref, o)
	if err == nil && o.Fresh == nil && ctx.Value(reading{}) != nil {
		b.process.cluster.tally.Counts[sim.WaitingReads]++
	}
	deadlines.Preempt(ctx)
	return view, err
}

func (b watchedBackend) Submit(ref region.Ref, w *backend.Write, done func(error)) {
	applied := b.process.cluster.txns.ledger.OnWrite(b.process.engine, &w.Batch)
	b.Backend.Submit(ref, w, func(err error) {
		if err == nil {
			applied()
		}
		done(err)
	})
}

// wake lets requests go on that the store may have answered.
func (s *service) wake() {
	if len(s.open) > 0 || s.sweeping || s.peerCalls > 0 || s.feed.Busy() || s.expiry != nil {
		s.tasks.Wake()
	}
}

// stepped lets the store take what the tasks have given it. New closed times are judged at once,
// while a follower may still lag.
func (s *service) stepped() {
	p := s.process
	if p.wake(); s.pulled && p.alive() && p.cluster.txns.options.watchClosed {
		s.pulled = false
		s.showClosed()
	}
}

// tick keeps the tasks going that pull closed times and report waits, which no request wakes.
func (s *service) tick() {
	o, tasks := s.process.cluster.txns.options, s.tasks.Len()
	if o.watchClosed {
		s.showClosed()
	}
	if (o.modes != nil || s.feed != nil) && (s.overdue || s.tasks.Len() > tasks) {
		s.tasks.Wake()
	}
}

// serve handles one copy of a call's request.
func (s *service) serve(k *call) {
	t := s.process.cluster.txns
	request := new(tikvpb.BatchCommandsRequest_Request)
	if err := request.Unmarshal(k.request); err != nil {
		t.world.Fail("machine %d: %v", k.machine, err)
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	if request.GetGet() != nil || request.GetBatchGet() != nil || request.GetScan() != nil {
		ctx = context.WithValue(ctx, reading{}, true)
	}
	this, judge := &served{k, cancel}, s.judgeOf(request)
	s.open = append(s.open, this)
	s.tasks.Start(func() {
		response := s.server.Serve(ctx, request)
		cancel()
		s.open = slices.DeleteFunc(s.open, func(o *served) bool { return o == this })
		judge(response)
		t.answer(k, response)
	})
}

// abandon cancels the requests of a call whose client has stopped waiting.
func (s *service) abandon(k *call) {
	for _, o := range s.open {
		if o.call == k {
			o.cancel()
		}
	}
	s.wake()
}

// waits returns how many requests have waited for a lock.
func (s *service) waits() (n uint64) {
	families, _ := s.metrics.Gather() // an error only leaves the count at 0
	for _, f := range families {
		if f.GetName() == "flotilla_lock_wait_seconds" {
			n = f.Metric[0].Histogram.GetSampleCount()
		}
	}
	return n
}

// hangUp ends the service with its process.
func (s *service) hangUp() {
	t := s.process.cluster.txns
	for _, o := range s.open {
		t.after(func() { o.call.end(nil, errGone) })
	}
	s.open = nil
	s.tasks.End()
}
