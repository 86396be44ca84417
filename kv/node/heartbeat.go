package node

import (
	"cmp"
	"context"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/internal/phrase"
	"github.com/flotillakv/flotilla/internal/transferwire"
	"github.com/flotillakv/flotilla/kv/internal/level"
	"github.com/flotillakv/flotilla/kv/internal/uptime"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/proto/storefacts"
	"github.com/flotillakv/flotilla/raftstore"
	"github.com/flotillakv/flotilla/scheduler/client"
)

// reporter implements worker.Scheduler. It sends a store's reports to the scheduler, and adds
// facts about the process and its disk.
type reporter struct {
	scheduler Scheduler
	stream    *client.HeartbeatStream
	usage     func() (vfs.DiskUsage, error)
	reserve   uint64 // of the disk, which is not for data: storage.reserve-space
	started   time.Time
	logger    *slog.Logger
	settings  *keptSettings
	config    []byte // the result of Config.report
	transfers *transferAgent
	uptime    *uptime.Tracker // may be nil
	inContact func() bool
	vitals    func() extpb.Vitals

	fail             func(error)                   // ends the store
	noteRegions      func(still func() bool) error // marks that the store has regions, to detect an emptied log
	reportedPosition func() uint64                 // position of the store's log
	learnKind        func() (kind.Kind, error)     // derives the kind of the cluster from the store's rows

	register func(context.Context) error // registers this store with the scheduler

	store atomic.Pointer[raftstore.Store] // receives the scheduler's commands; nil until it is open

	recovering atomic.Bool       // a task follows the scheduler's plan
	follow     func(task func()) // starts that task
	ctx        context.Context   // of that task
	since      level.Since       // of watches; a recovery replaces it

	latest   atomic.Pointer[pdpb.StoreStats] // the last that the scheduler accepted, without traffic
	accepted atomic.Pointer[time.Time]       // when it did
	stopping atomic.Bool
}

// InContact tells the store whether it reaches the scheduler. Otherwise it hands over its leaders.
func (r *reporter) InContact() bool { return r.inContact() }

// RegionHeartbeat implements worker.Scheduler.
func (r *reporter) RegionHeartbeat(_ context.Context, report *pdpb.RegionHeartbeatRequest) error {
	r.stream.Send(report)
	return nil
}

// AskBatchSplit implements worker.Scheduler.
func (r *reporter) AskBatchSplit(ctx context.Context, region *metapb.Region, count uint32) ([]*pdpb.SplitID, error) {
	return r.scheduler.AskBatchSplit(ctx, region, count)
}

// ReportBatchSplit implements worker.Scheduler.
func (r *reporter) ReportBatchSplit(ctx context.Context, parts []*metapb.Region) error {
	return r.scheduler.ReportBatchSplit(ctx, parts)
}

// GetRegionByID implements worker.Scheduler.
func (r *reporter) GetRegionByID(ctx context.Context, id uint64) (*metapb.Region, *metapb.Peer, error) {
	found, err := r.scheduler.GetRegionByID(ctx, id)
	if err != nil || found == nil {
		return nil, nil, err
	}
	return found.Meta, found.Leader, nil
}

// StoreHeartbeat implements worker.Scheduler.
func (r *reporter) StoreHeartbeat(ctx context.Context, stats *pdpb.StoreStats) error {
	if usage, err := r.usage(); err == nil {
		// Other programs fill the disk, too. A store that rejects writes has nothing available.
		stats.Capacity, stats.Available = usage.TotalBytes, usage.AvailBytes-min(usage.AvailBytes, r.reserve)
	} else {
		r.logger.Warn("disk usage is not known", "err", err)
	}
	if stats.RegionCount > 0 {
		if err := r.noteRegions(r.hasRegions); err != nil {
			r.logger.Warn("REGIONS file could not be written; the next heartbeat retries", "err", err)
		}
		if _, err := r.learnKind(); err != nil {
			return err
		}
	}
	stats.StartTime = uint32(r.started.Unix())
	stats.IsStopping = r.stopping.Load()

	fields := extpb.StoreStats(stats)
	fields.SetPosition(r.reportedPosition())
	fields.AddConfig(r.config)
	fields.AddSettingsStamp(r.settings.Stamp())
	transferwire.AddOwnLimits(stats, r.transfers.OwnLimits())
	fields.AddVitals(r.vitals())
	fields.AddResetRound(uint64(r.since.Round()))

	resp, err := r.scheduler.StoreHeartbeat(ctx, stats, nil)
	if err == nil {
		received := extpb.StoreHeartbeatResponse(resp)
		r.settings.Receive(extpb.SettingsOf(received))
		r.transfers.Answered(r.settings.Current())
		r.latest.Store(withoutTraffic(*stats))
		r.accepted.Store(new(time.Now()))
		r.followRound(resp)
		if r.uptime != nil {
			r.uptime.Report() // the scheduler may have begun a new term
		}
		r.recover(r.latest.Load(), resp.RecoveryPlan)
	}
	if errors.As(err, new(*client.StoreRemoved)) {
		r.onRemoved(ctx, stats)
		return nil
	}
	if errors.As(err, new(*client.StoreNotFound)) {
		return r.registerAgain(ctx)
	}
	if errors.As(err, new(*client.NotBootstrapped)) {
		return nil // the first stores start before the cluster is bootstrapped
	}
	return err
}

// followRound acknowledges at once that the scheduler has announced a reset of all watches.
func (r *reporter) followRound(resp *pdpb.StoreHeartbeatResponse) {
	round := extpb.ResetRound(extpb.StoreHeartbeatResponse(resp).ResetRound())
	changed := r.since.SetRound(round)
	if store := r.store.Load(); store != nil && changed && round.Announced() {
		store.ReportStore()
	}
}

// vitals returns what the scheduler's findings need to know of this process.
func (n *Node) vitals() extpb.Vitals {
	return extpb.VitalsAt(cmp.Or(n.host.Clock, env.Real()).Now(), n.expiry)
}

// withoutTraffic returns a heartbeat that may be repeated: it counts nothing, in an empty interval.
func withoutTraffic(s pdpb.StoreStats) *pdpb.StoreStats {
	s.BytesWritten, s.KeysWritten, s.BytesRead, s.KeysRead, s.QueryStats, s.PeerStats = 0, 0, 0, 0, nil, nil
	s.Interval = &pdpb.TimeInterval{StartTimestamp: s.Interval.GetEndTimestamp(), EndTimestamp: s.Interval.GetEndTimestamp()}

	fields := extpb.StoreStats(&s)
	facts, position, config := storefacts.Of(*fields), fields.Position(), fields.Config()
	facts.Interval = 0
	own, limited := transferwire.OwnLimits(&s)

	*fields = storefacts.Append(nil, facts)
	fields.AddPosition(position)
	fields.AddConfig(config)
	if limited {
		transferwire.AddOwnLimits(&s, own)
	}
	return &s
}

// registerAgain registers the store and reports its regions to a scheduler that replaces a lost one.
func (r *reporter) registerAgain(ctx context.Context) error {
	r.logger.Warn("the scheduler does not know this store, registering again")
	err := r.register(ctx)
	if mustNotRun(err) {
		r.fail(err)
	}
	if store := r.store.Load(); err == nil && store != nil {
		store.ReportStore()
		store.ReportRegions()
	}
	return err
}

// stoppingTimeout bounds the last heartbeat of a stopping store.
const stoppingTimeout = time.Second

// reportStopping reports at once that this store is stopping, so that the scheduler moves neither
// replicas nor leaders here until it is back.
func (r *reporter) reportStopping(ctx context.Context) {
	r.stopping.Store(true)
	latest := r.latest.Load()
	if latest == nil {
		return // the scheduler has no heartbeat of this run to place anything by
	}
	stats := *latest
	stats.IsStopping = true
	extpb.StoreStats(&stats).SetPosition(r.reportedPosition())
	ctx, cancel := context.WithTimeout(ctx, stoppingTimeout)
	defer cancel()
	if _, err := r.scheduler.StoreHeartbeat(ctx, &stats, nil); err != nil {
		r.logger.Info("shutdown could not be reported to the scheduler", "err", err)
	}
}

// hasRegions asks the store, because a report may predate the removal of the last region. A
// region leaves the store's table before its removal is announced.
func (r *reporter) hasRegions() bool {
	store := r.store.Load()
	return store != nil && len(store.Regions()) > 0
}

// onOperator handles a command of the scheduler, a copy of its settings, or its rejection of a report.
func (r *reporter) onOperator(resp *pdpb.RegionHeartbeatResponse) {
	if e := resp.GetHeader().GetError(); e != nil {
		// After a transfer or a split, another store's report may overtake ours. PD has no error type
		// for that.
		level := slog.LevelWarn
		if strings.Contains(e.GetMessage(), phrase.StaleRegion) {
			level = slog.LevelDebug
		}
		r.logger.Log(context.Background(), level, "region heartbeat refused", "region", resp.RegionId, "err", e.GetMessage())
		return
	}
	if r.settings.Receive(extpb.SettingsOf(extpb.RegionHeartbeatResponse(resp))) {
		r.transfers.Follow(r.settings.Current())
		return
	}

	switch store := r.store.Load(); {
	case store == nil:
	case extpb.RegionHeartbeatResponse(resp).HeartbeatWanted():
		store.ReportStore()
	default:
		store.Instruct(resp)
	}
}
