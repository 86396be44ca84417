package raftstore

import (
	"time"

	"github.com/flotillakv/flotilla/proto/storefacts"
	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/internal/diskguard"
	"github.com/flotillakv/flotilla/raftstore/internal/splitter"
	"github.com/flotillakv/flotilla/raftstore/internal/throttle"
	"github.com/flotillakv/flotilla/raftstore/liveness"
	"github.com/flotillakv/flotilla/raftstore/logstore"
	"github.com/flotillakv/flotilla/raftstore/logwriter"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/raftstore/worker"
)

// This file connects the parts of a store. No part knows the Store: each gets the settings, the
// other parts and the callbacks that it uses.

// assemble creates all parts, each after those that it is given.
func (s *Store) assemble() {
	s.disk = s.newDiskGuard()
	s.liveness = s.newLiveness()
	s.throttle = s.newThrottle()
	s.engine = s.newEngineWatch()
	s.logWriter = s.newLogWriter()
	s.consistency = newConsistencyChecker(s.consistencyOptions(), s.config.ConsistencyCheckCycle.Std())
	s.splitter = s.newSplitter()
	s.reporter = &reporter{reporterOptions: s.reporterOptions()}
	s.arrivals.arrivalsOptions = s.arrivalsOptions()
	s.viewHooks = viewHooks{suspect: s.consistency.suspect, boundary: s.splitter.Boundary}
	s.snapshots = s.newSnapshots()
	s.logKeeper = s.newLogKeeper()
	for range workers(s.config.RaftWorkers) {
		s.raftWorkers = append(s.raftWorkers, newRaftWorker(s.raftWorkerOptions()))
	}
	for i := range workers(s.config.ApplyWorkers) {
		s.applyWorkers = append(s.applyWorkers, newApplyWorker(s.applyWorkerOptions(i)))
	}
}

func (s *Store) newDiskGuard() *diskguard.Guard {
	return diskguard.New(diskguard.Options{
		StoreID: s.options.StoreID, Reserve: s.config.DiskReserve, FreeSpace: s.options.FreeSpace,
		Changed: s.ReportStore, Logger: s.logger, Level: s.metrics.diskFull, Busy: s.metrics.busy,
	})
}

func (s *Store) newLiveness() *liveness.Tracker {
	c := &s.config
	return liveness.New(liveness.Options{
		StoreID: s.options.StoreID, Incarnation: s.options.Rand.Uint64() | 1,
		TickInterval: c.TickInterval.Std(), HeartbeatTicks: c.HeartbeatTicks, ElectionTicks: c.ElectionTicks, DownTicks: c.ticks(c.DownPeerAfter),
		Now: s.now, Disk: s.disk.Level, Send: s.sendAll,
		Changed: func(store uint64) {
			s.sendToPeersOn(store, peer.StoreChanged{Store: store}, func(*member) bool { return true })
		},
	})
}

func (s *Store) newThrottle() *throttle.Throttle {
	return throttle.New(throttle.Options{
		Now: s.now, Manual: s.options.Manual, Stopping: s.stopping,
		HeldBack: s.metrics.heldBack, Busy: s.metrics.busy,
		Locate: func(ref region.Ref) error {
			_, err := s.locate(ref)
			return err
		},
	})
}

func (s *Store) newLogWriter() *logwriter.Writer[afterSync] {
	return logwriter.New(logwriter.Options[afterSync]{
		Now: s.now, Durable: s.onDurable, Fail: s.fail,
		Write: func(groups ...*logstore.Group) error {
			if trace := s.options.Events.OnGroup; trace != nil {
				for _, g := range groups {
					trace(g)
				}
			}
			return s.options.Log.Write(groups...)
		},
		Synced: func(took time.Duration) {
			s.counters.logWrites.Add(1)
			s.metrics.appendLog.Observe(took.Seconds())
		},
	})
}

func (s *Store) consistencyOptions() consistencyOptions {
	return consistencyOptions{
		pacer:  s.newPacer(int64(s.config.ConsistencyCheckBytes)),
		router: &s.router, send: s.sendAll, origin: s.origin, now: s.now, damage: s.options.DamagedRanges,
		logger: s.logger, verdicts: s.metrics.checked[:], finished: &s.counters.checks,
	}
}

func (s *Store) newSplitter() *splitter.Splitter {
	o := &s.options
	return splitter.New(splitter.Options{
		Engine: o.Engine, Scheduler: o.Scheduler, AlignSplitKey: o.AlignSplitKey, AdmitSplit: o.AdmitSplit,
		Limits: s.config.splitLimits(), KeyMaxBytes: s.config.KeyMaxBytes, RetryAfter: retryAfter,
		Admin: s.Admin, SubmitAdmin: s.SubmitAdmin,
		Tell: s.router.send, Reject: s.reportRejection, Suspect: s.consistency.suspect,
		Pacer: s.newPacer(splitter.SurveyBytes), Now: s.now, Logger: s.logger, Scans: s.metrics.checks,
		Yield: func() bool { return !o.Manual && s.pending.writes.Load() > 0 },
		Lead: func(ref region.Ref) (*peer.View, error) {
			_, view, err := s.admit(ref)
			return view, err
		},
	})
}

func (s *Store) reporterOptions() reporterOptions {
	c := &s.config
	o := reporterOptions{
		storeID: s.options.StoreID, interval: c.StoreHeartbeatInterval.Std(),
		election: time.Duration(c.ElectionTicks) * c.TickInterval.Std(),
		facts:    storefacts.Facts{SplitBytes: c.RegionSplitBytes, SplitKeys: c.RegionSplitKeys, MaxBytes: c.RegionMaxBytes},
		router:   &s.router, index: s.index, logWriter: s.logWriter, engine: s.engine, snapshots: s.options.Snapshots,
		origin: s.origin, now: s.options.Now,
	}
	if s.options.Scheduler != nil {
		o.queue = worker.NewReporter(s.options.Scheduler, s.logger)
	}
	return o
}

func (s *Store) arrivalsOptions() arrivalsOptions {
	return arrivalsOptions{
		storeID: s.options.StoreID, enabled: s.options.Snapshots != nil,
		lifecycle: &s.lifecycle, router: &s.router, index: s.index, makeRoom: s.makeRoom,
		flush: s.options.Engine.Flush, flushWanted: &s.flushWanted,
		stopped:  func() bool { return s.state.Load() == stopped },
		stopping: s.stopping, dropped: s.metrics.dropped,
	}
}

// newSnapshots returns nil for a store without snapshots.
func (s *Store) newSnapshots() *worker.Snapshots {
	o := &s.options
	if o.Snapshots == nil {
		return nil
	}
	return worker.NewSnapshots(worker.SnapshotsOptions{
		Manager: o.Snapshots, Engine: o.Engine, Open: o.OpenSnapshot, Tell: s.router.send, Rows: s.onRows,
		Suspect: s.consistency.suspect, Fatal: s.fail, Logger: s.logger,
	})
}

func (s *Store) newLogKeeper() *worker.LogKeeper {
	o := &s.options
	keeper := worker.LogKeeperOptions{
		Log: o.Log, Engine: o.Engine, Logger: s.logger, Fatal: s.fail, Wanted: s.wantsFlush, Scarce: s.disk.Scarce,
		FlushBytes: int64(s.config.LogFlushBytes), FlushAfter: s.config.LogFlushAfter.Std(),
	}
	if o.Snapshots != nil {
		keeper.Snapshots = o.Snapshots
	}
	return worker.NewLogKeeper(keeper)
}

func (s *Store) raftWorkerOptions() raftWorkerOptions {
	c, o := &s.config, &s.options
	return raftWorkerOptions{
		napTicks: c.ticks(c.SleepHeartbeatInterval), logGCTicks: c.ticks(c.LogGCInterval), mailboxMessages: c.PeerPendingMessages,
		now: s.now, compared: o.Compared, engine: o.Engine, log: o.Log, liveness: s.liveness, disk: s.disk,
		logWriter: s.logWriter, carryOut: s.carryOut,
		pending: &s.pending, arrivals: &s.arrivals, index: s.index, stopping: s.stopping,
	}
}

func (s *Store) applyWorkerOptions(number int) applyWorkerOptions {
	o := &s.options
	round := apply.NewRound(o.Engine, s.onApplied)
	round.Store, round.Worker, round.MayShare = o.StoreID, uint32(number), o.AtFloor
	round.OnBatch = o.Events.OnBatch
	round.OnHash = s.consistency.offerHash
	round.OnFloor, round.OnResetTime = s.onFloor, s.onResetTime
	round.OnDeletion = s.viewHooks.deleted.add
	round.OnDamage = func(id uint64, err error) { s.consistency.suspect(id, err) }
	return applyWorkerOptions{
		round: round, engine: o.Engine, router: &s.router, snapshots: s.snapshots, arrivals: &s.arrivals,
		workerOf: s.applyWorker, claim: s.claim, onDestroyed: s.onDestroyed, onDissolved: s.onDissolved, onEntries: o.Events.OnEntries,
		failStore: s.fail, storeFailure: s.Failure,
		now: s.now, logger: s.logger, counters: &s.counters, rounds: s.metrics.applyLog,
	}
}
