package server

import (
	"slices"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/gc"
	"github.com/flotillakv/flotilla/scheduler/health"
	"github.com/flotillakv/flotilla/scheduler/internal/member"
	"github.com/flotillakv/flotilla/scheduler/internal/transfer"
	"github.com/flotillakv/flotilla/scheduler/settings"
)

// A health report is cached for cacheFactor times as long as it took to compute, so scanning the
// regions takes at most a fiftieth of a processor. maxCacheAge caps that time, because a report
// also takes long when the machine was paused.
const (
	cacheFactor = 50
	maxCacheAge = 10 * time.Second
)

// healthCache computes the cluster's health on demand, during one term.
type healthCache struct {
	cluster *cluster.Cluster
	rounds  func() gc.Progress
	began   time.Time // after the cluster was loaded
	now     func() time.Time

	unconfirmed func() string
	revision    func() uint64 // of the topology

	mu     sync.Mutex // one computation at a time
	latest *health.Report
	until  time.Time // when latest is too old to show
	shows  uint64    // the revision that latest includes

	// What latest was computed from. A change of either is shown at once.
	under  *settings.Settings
	silent int // stores
}

func (c *healthCache) report(set *settings.Settings) *health.Report {
	c.mu.Lock()
	defer c.mu.Unlock()
	revision := c.revision()
	v, silent := c.cluster.View(), 0
	for _, s := range v.Stores {
		if !s.Answers(v.Now) {
			silent++
		}
	}
	if c.latest == nil || !v.Now.Before(c.until) || set != c.under || silent != c.silent {
		c.under, c.silent, c.shows = set, silent, revision
		pauses, allPaused := transfer.Pauses(v, set)
		c.latest = health.Judge(health.State{
			Now: v.Now, Began: c.began, Bootstrapped: c.cluster.Bootstrapped(), Replicas: v.Replicas,
			Stores: v.Stores, Regions: v.Regions(), Splits: v.Splits, GCFailure: c.rounds().Failure,
			LocationLabels: set.Replication.LocationLabels,
			RepairAfter:    set.Schedule.MaxStoreDownTime.Std(), RepairOff: repairOff(&set.Schedule, allPaused),
			LeaderZones: set.Replication.LeaderZones, IsolationLabels: set.Replication.IsolationLabels(),
			Unconfirmed: c.unconfirmed(),
		})
		for _, text := range pauses {
			c.latest.Warnings = append(c.latest.Warnings, "transfers of replicas are limited: "+text+"; see flotilla transfers limit")
		}
		now := c.now()
		c.until = now.Add(min(cacheFactor*now.Sub(v.Now), maxCacheAge))
	}
	return c.latest
}

// dropBefore forgets a report from before a revision that the topology has reached.
func (c *healthCache) dropBefore(revision uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.shows < revision && revision <= c.revision() {
		c.latest = nil
	}
}

// repairOff names the setting that turns repair off, if one does.
func repairOff(s *settings.Schedule, allPaused bool) string {
	switch {
	case !s.EnableReplicaChecker:
		return "schedule.enable-replica-checker is off"
	case s.ReplicaScheduleLimit == 0:
		return "schedule.replica-schedule-limit is 0"
	case allPaused:
		return "transfers are paused on all stores"
	}
	return ""
}

// Health returns the health of the cluster, nil if this member does not lead.
func (s *Server) Health() *health.Report {
	if t := s.term.Load(); t != nil && t.valid() {
		report := *t.health.report(t.coordinator.Settings()) // the cache keeps the original
		report.ClusterName = s.clusterName(t)
		report.Backups = t.backups.Show(s.clusterEnv().Now())
		return &report
	}
	return nil
}

// healthWithMembers returns Health for the metrics. As in `flotilla status`, a cluster is not
// healthy while a member is down. Asking the members may take member.ProbeTimeout.
func (s *Server) healthWithMembers() *health.Report {
	report := s.Health()
	if report == nil || !report.Healthy || s.config.single() {
		return report
	}
	report.Healthy = !slices.ContainsFunc(s.roster.Seats(s.ctx, true), func(x member.Seat) bool { return !x.Healthy && !x.Learner })
	return report
}
