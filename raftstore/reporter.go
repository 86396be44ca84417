package raftstore

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/internal/fitness"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/proto/storefacts"
	"github.com/flotillakv/flotilla/raftstore/logwriter"
	"github.com/flotillakv/flotilla/raftstore/loop"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/raftstore/traffic"
	"github.com/flotillakv/flotilla/raftstore/worker"
	"github.com/flotillakv/flotilla/snap"
)

// reporterOptions connect a reporter to its store.
type reporterOptions struct {
	storeID  uint64
	interval time.Duration    // between two store heartbeats
	election time.Duration    // the election time-out
	facts    storefacts.Facts // what every store heartbeat says about the settings

	queue *loop.Worker[worker.Report] // nil without a scheduler

	router    *router
	index     *region.Index
	logWriter *logwriter.Writer[afterSync]
	engine    *engineWatch
	snapshots *snap.Manager // may be nil

	origin time.Time // when the store was opened
	now    func() time.Time
}

// reporter assembles the store's heartbeats and queues them for the scheduler.
type reporter struct {
	reporterOptions
	counted time.Duration // when the last store heartbeat was made, since the origin; owned by the ticker
	wanted  atomic.Bool   // a store heartbeat is due at the next tick
	slow    atomic.Uint64 // the score of the last store heartbeat; 0 before the first
	damage  lastQuarantine

	// As of the last tick; owned by the ticker.
	weakness fitness.Weakness
	reach    extpb.Reach
}

// ReportRegions makes every leader send a heartbeat at the next tick, for a scheduler that
// has restarted or changed.
func (s *Store) ReportRegions() {
	for _, m := range s.sortedMembers() {
		m.send(peer.Report{})
	}
}

// ReportStore makes the store send a heartbeat at the next tick, as after a failed
// heartbeat or a change of its state.
func (s *Store) ReportStore() { s.reporter.wanted.Store(true) }

// SlowScore returns the worse slow score of the log's disk and the engine, as of the last
// store heartbeat: 1 is healthy, 100 is the worst.
func (s *Store) SlowScore() uint64 { return max(1, s.reporter.slow.Load()) }

// setFitness sets what store heartbeats say about the store and its links. A change is reported at once.
func (rp *reporter) setFitness(weakness fitness.Weakness, reach extpb.Reach) {
	if weakness != rp.weakness || !reach.Equal(rp.reach) {
		rp.weakness, rp.reach = weakness, reach
		rp.wanted.Store(true)
	}
}

// offer queues a report to the scheduler, if there is one.
func (rp *reporter) offer(r worker.Report) {
	if rp.queue != nil {
		rp.queue.Offer(r)
	}
}

// onLeading begins the interval of a new leader's first heartbeat.
func (rp *reporter) onLeading(region uint64) {
	if m := rp.router.find(region); m != nil {
		m.reported = rp.now().Unix()
		m.sinceRegionReport()
	}
}

// reportRegion adds the interval and its traffic to a region heartbeat, and queues it.
func (rp *reporter) reportRegion(r *pdpb.RegionHeartbeatRequest) {
	if rp.queue == nil {
		return
	}
	if m := rp.router.find(r.Region.Id); m != nil {
		now := rp.now().Unix()
		if m.reported != 0 {
			r.Interval = &pdpb.TimeInterval{StartTimestamp: uint64(m.reported), EndTimestamp: uint64(now)}
		}
		m.reported = now
		counts := m.sinceRegionReport()
		counts.FillRegion(r)
	}
	rp.offer(worker.RegionReport{Request: r})
}

// reportStore queues a store heartbeat with the store's size and its traffic since the last
// one. A heartbeat that is lost takes its interval along, so rates stay true. Only the ticker calls it.
func (rp *reporter) reportStore() {
	slow, longest := rp.logWriter.SlowScore(rp.interval)
	slow = max(slow, rp.engine.SlowScore(rp.interval))
	rp.slow.Store(slow)
	stats := &pdpb.StoreStats{
		StoreId:     rp.storeID,
		RegionCount: uint32(rp.index.Len()),
		StartTime:   uint32(rp.origin.Unix()),
		UsedSize:    rp.engine.DiskBytes(),
		// A store on which a write takes an election time-out should get no more load.
		IsBusy:    longest >= rp.election,
		SlowScore: slow,
	}
	rp.endInterval(stats)
	var report traffic.Report
	found := extpb.Vitals{Quarantined: rp.damage.recent(rp.now())}
	for m := range rp.router.all() {
		if v := m.published.View(); v.Quarantined != "" {
			stats.DamagedRegionsId = append(stats.DamagedRegionsId, m.region)
		}
		if m.published.Inconsistent() {
			found.CountInconsistent(m.region)
		}
		if l := m.load.Load(); l != nil {
			report.Add(m.region, l.inStoreReports.Advance(l.Counts()))
		}
	}
	report.FillStore(stats)
	extpb.StoreStats(stats).AddVitals(found)
	extpb.StoreStats(stats).AddReplicas(rp.replicas())
	extpb.StoreStats(stats).AddReach(rp.reach)
	extpb.StoreStats(stats).AddWeakness(uint64(rp.weakness))
	slices.Sort(stats.DamagedRegionsId)
	if m := rp.snapshots; m != nil {
		stats.SendingSnapCount, stats.ReceivingSnapCount = uint32(m.Active(snap.Sending)), uint32(m.Active(snap.Receiving))
		stats.ApplyingSnapCount = uint32(m.Active(snap.Ingesting))
	}
	rp.offer(worker.StoreReport{Stats: stats})
}

// replicas returns the facts from which the scheduler learns of older copies of disks.
func (rp *reporter) replicas() (r extpb.Replicas) {
	for m := range rp.router.all() {
		v := m.published.View()
		r.HighestID = max(r.HighestID, m.region)
		for _, p := range v.Region.GetPeers() {
			r.HighestID = max(r.HighestID, p.Id)
		}
		if v.Kept {
			r.Kept = append(r.Kept, v.Self.Id)
		}
	}
	slices.Sort(r.Kept)
	return r
}

// endInterval writes the time since the last store heartbeat to stats, with the store's facts.
func (rp *reporter) endInterval(stats *pdpb.StoreStats) {
	from, facts := rp.counted, rp.facts
	rp.counted = rp.now().Sub(rp.origin)
	stats.Interval = &pdpb.TimeInterval{StartTimestamp: uint64(rp.origin.Add(from).Unix()), EndTimestamp: uint64(rp.origin.Add(rp.counted).Unix())}
	facts.Interval = rp.counted - from
	fields := extpb.StoreStats(stats)
	*fields = storefacts.Append(*fields, facts)
}
