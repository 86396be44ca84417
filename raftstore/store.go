package raftstore

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/raftstore/internal/diskguard"
	"github.com/flotillakv/flotilla/raftstore/internal/splitter"
	"github.com/flotillakv/flotilla/raftstore/internal/throttle"
	"github.com/flotillakv/flotilla/raftstore/liveness"
	"github.com/flotillakv/flotilla/raftstore/logwriter"
	"github.com/flotillakv/flotilla/raftstore/loop"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/recovery"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/raftstore/worker"
)

// Store runs the replicas of one store. Its methods are safe for concurrent use, except Step
// and Tick of a manual store.
type Store struct {
	options    Options
	config     Config
	peerConfig *peer.Config // shared by all peers
	logger     *slog.Logger
	origin     time.Time // the zero of the monotonic clock that leases use

	// The replicas of this store, including replicas that are being added or removed.
	lifecycle   sync.Mutex // held while a peer is registered or removed
	router      router
	index       *region.Index
	newcomers   int // peers that do not know their region yet; guarded by lifecycle
	early       earlyVotes
	arrivals    arrivals
	claims      claimTable
	retiredLogs retiredLogs

	// The path of a write.
	pending      storePending
	throttle     *throttle.Throttle
	raftWorkers  []*raftWorker
	logWriter    *logwriter.Writer[afterSync]
	applyWorkers []*applyWorker

	// Background work.
	liveness    *liveness.Tracker
	disk        *diskguard.Guard
	engine      *engineWatch
	splitter    *splitter.Splitter
	consistency *consistencyChecker
	reporter    *reporter
	logKeeper   *worker.LogKeeper
	snapshots   *worker.Snapshots // nil without Options.Snapshots
	flushWanted atomic.Bool       // a peer or a snapshot waits for the engine's flush
	fitness     fitnessWatch      // owned by the ticker
	ticks       uint64            // owned by the ticker

	state    atomic.Int32 // serving, draining or stopped
	failure  atomic.Pointer[error]
	stopOnce sync.Once
	cancel   context.CancelFunc
	loops    sync.WaitGroup

	writtenBytes atomic.Uint64 // as a leader

	viewHooks viewHooks
	leading   leading
	counters  counters
	metrics   *metrics
}

// The states of a store. It never returns to an earlier one.
const (
	serving int32 = iota
	draining
	stopped
)

// Open recovers all regions of a store. Nothing runs before Start.
func Open(o Options) (*Store, error) {
	o, err := o.withDefaults()
	if err != nil {
		return nil, err
	}
	s := &Store{
		options: o,
		config:  o.Config,
		logger:  o.Logger.With("store", o.StoreID),
		origin:  o.Now(),
		index:   region.NewIndex(),
		fitness: newFitnessWatch(&o.Config),
		cancel:  func() {},
	}
	if s.metrics, err = newMetrics(o.Metrics); err != nil {
		return nil, errors.WithMessagef(err, "store %d", o.StoreID)
	}
	s.peerConfig = o.Config.peerConfig()
	s.peerConfig.Restored = o.Restored
	s.assemble()
	restart := func(r recovery.Replica) error {
		s.viewHooks.deleted.add(r.Region.StartKey, r.Region.EndKey, r.Applied.ResetTime)
		return s.createPeer(peerSpec{Replica: r, restarted: true})
	}
	if err := s.storage().Recover(restart, s.retiredLogs.Add); err != nil {
		s.metrics.unregister()
		return nil, errors.WithMessagef(err, "store %d", o.StoreID)
	}
	return s, nil
}

func (s *Store) storage() *recovery.Disk {
	o := &s.options
	return &recovery.Disk{
		StoreID: o.StoreID, Engine: o.Engine, Log: o.Log, Snapshots: o.Snapshots, OldCopy: o.OldCopy,
		WriteLog: s.logWriter.Write, OnBatch: o.Events.OnBatch, Logger: s.logger,
	}
}

// now returns the time since the store's origin, by the monotonic clock.
func (s *Store) now() time.Duration { return s.options.Now().Sub(s.origin) }

// StoreID returns the store's id.
func (s *Store) StoreID() uint64 { return s.options.StoreID }

// Start starts the loops; a manual store has none.
func (s *Store) Start() {
	if s.options.Manual {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	s.cancel = cancel
	for _, l := range s.allLoops() {
		s.loops.Go(func() { loop.Run(ctx, l) })
	}
	for _, w := range s.backgroundWorkers() {
		s.loops.Go(func() { w.Run(ctx) })
	}
	if s.snapshots != nil {
		s.snapshots.Run(ctx, s.loops.Go)
	}
	s.loops.Go(func() { s.tickUntil(ctx) })
}

// tickUntil is the store's only ticker. Ticks must be at least an interval apart, or a
// follower's election time-out could end before the leader's lease. That rules out
// time.Ticker, which makes up for a late tick.
func (s *Store) tickUntil(ctx context.Context) {
	timer := time.NewTimer(s.config.TickInterval.Std())
	defer timer.Stop()
	for {
		select {
		case <-timer.C:
			s.Tick()
			timer.Reset(s.config.TickInterval.Std())
		case <-ctx.Done():
			return
		}
	}
}

// Tick passes one tick to every peer, and to the background work.
func (s *Store) Tick() {
	s.ticks++
	s.deleteRetiredLogs()
	s.liveness.Tick()
	s.watchFitness()
	s.engine.Tick()
	if (s.ticks-1)%uint64(max(1, s.config.ticks(quantity.Second))) == 0 { // the first tick asks
		s.disk.Ask()
	}
	for _, w := range s.raftWorkers {
		w.tick()
	}
	if s.ticks%uint64(s.config.ticks(s.config.LogGCInterval)) == 0 {
		s.logKeeper.Offer(s.now())
		s.countRegions()
	}
	due := (s.ticks-1)%uint64(s.config.ticks(s.config.StoreHeartbeatInterval)) == 0 // including the first tick
	if due {
		s.liveness.Retain(s.index.All())
	}
	if s.reporter.wanted.Swap(false) || due {
		s.reporter.reportStore()
	}
	s.consistency.tick()
	if max(s.config.LoadSplitReads, s.config.LoadSplitWrites) > 0 && s.ticks%uint64(s.config.ticks(s.config.LoadSplitWindow)) == 0 {
		s.checkLoad(s.config.LoadSplitWindow.Std())
	}
}

func (s *Store) raftWorker(region uint64) *raftWorker {
	return s.raftWorkers[region%uint64(len(s.raftWorkers))]
}

func (s *Store) applyWorker(region uint64) *applyWorker {
	return s.applyWorkers[region%uint64(len(s.applyWorkers))]
}

// fail stops the store after a storage failure. Only the first call has an effect. Nothing
// is acknowledged after it.
func (s *Store) fail(err error) {
	if !s.failure.CompareAndSwap(nil, &err) {
		return
	}
	s.state.Store(stopped)
	s.cancel()
	s.logger.Error("storage failed; the store stops", "err", err)
	s.options.Fatal(errors.WithMessagef(err, "store %d", s.options.StoreID))
}

// Failure returns the error that stopped the store, or nil.
func (s *Store) Failure() error {
	if err := s.failure.Load(); err != nil {
		return *err
	}
	return nil
}

// Close stops the loops and answers all pending requests. It waits for the loops until ctx
// ends. The caller closes engine and log.
func (s *Store) Close(ctx context.Context) error {
	s.state.Store(stopped)
	s.cancel()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		s.loops.Wait()
	}()
	select {
	case <-ended:
	case <-ctx.Done():
		return errors.Wrapf(ctx.Err(), "store %d: close", s.options.StoreID)
	}
	s.stopLoops()
	return nil
}

// stopLoops answers all pending requests.
// REQUIRES: no loop is running.
func (s *Store) stopLoops() {
	s.stopOnce.Do(func() {
		for _, l := range s.allLoops() {
			l.Stop()
		}
		if s.snapshots != nil {
			s.snapshots.Close()
		}
		s.consistency.hashes.Close()
		s.metrics.unregister()
	})
}
