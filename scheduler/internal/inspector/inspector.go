package inspector

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/fitness"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/coordinator"
	"github.com/flotillakv/flotilla/scheduler/gc"
	"github.com/flotillakv/flotilla/scheduler/gc/safepoint"
	"github.com/flotillakv/flotilla/scheduler/health"
	"github.com/flotillakv/flotilla/scheduler/internal/catalog"
	"github.com/flotillakv/flotilla/scheduler/internal/finding"
	"github.com/flotillakv/flotilla/scheduler/internal/inventory"
	"github.com/flotillakv/flotilla/scheduler/internal/member"
	"github.com/flotillakv/flotilla/scheduler/internal/plan"
	"github.com/flotillakv/flotilla/scheduler/internal/replica"
	"github.com/flotillakv/flotilla/scheduler/internal/transfer"
	"github.com/flotillakv/flotilla/scheduler/settings"
)

// The loop looks at the stores once in a tick. Unless they have changed, it inspects the cluster only
// after idleFactor times as long as the last inspection took, or after maxPause.
const (
	tick       = time.Second
	idleFactor = 500
	maxPause   = 30 * time.Second
)

// Options connect an Inspector to the parts of one term.
type Options struct {
	Cluster     *cluster.Cluster
	Coordinator *coordinator.Coordinator
	Catalog     *catalog.Keeper // may be nil
	GC          *gc.Collector
	Inventory   *inventory.Inventory // may be nil
	Backups     func(now time.Time) health.Backups
	Health      func(*settings.Settings) *health.Report
	Unsecured   func() []uint64 // as in finding.State

	TimestampsAhead func() time.Duration // of the cluster's time
	LeaderAhead     func() time.Duration // as in finding.State; may be nil

	// ExpiringUsers returns when the certificates of users expire, if that is soon. FollowUsers
	// keeps that current until its context ends. Both may be nil.
	ExpiringUsers func(now time.Time) map[string]time.Time
	FollowUsers   func(context.Context)

	Callers Callers // may be nil

	BackupChecks func() []admin.BackupCheck // may be nil

	Standby func() (*admin.Standby, error) // may be nil

	Self    uint64 // this member's id
	Vitals  func(now time.Time) extpb.Vitals
	Members func() []member.Info

	// Ask returns the list of members from the member at a client URL. The list is empty if that
	// member knows no leader, and nil if it does not respond.
	Ask func(ctx context.Context, url string) *pdpb.GetMembersResponse

	Env env.Env
}

// Inspector follows the findings during one term. It is safe for concurrent use.
type Inspector struct {
	o       Options
	members atomic.Pointer[[]finding.Member] // nil before the first probe

	reported linkReports
	gateways gatewayReports

	mu      sync.Mutex // one inspection at a time
	tracker finding.Tracker

	// What takes another pass over the regions is kept for a time, or until the health changes.
	until    time.Time
	counts   health.Counts
	survives []admin.Survival
	drains   []finding.Drain
}

// New returns an Inspector without findings.
func New(o Options) *Inspector { return &Inspector{o: o} }

// Run inspects the cluster, probes the other schedulers and records the gateways' ports until ctx ends.
func (in *Inspector) Run(ctx context.Context) {
	var probes sync.WaitGroup
	defer probes.Wait()
	probes.Go(func() { in.followMembers(ctx) })
	probes.Go(func() { in.recordEtcdPorts(ctx) })
	if in.o.FollowUsers != nil {
		probes.Go(func() { in.o.FollowUsers(ctx) })
	}
	var due time.Time
	var seen []storeMark
	var seenLinks []finding.Link
	for env.AwaitTick(ctx, in.o.Env, tick) == nil {
		began := in.o.Env.Now()
		if links := in.reported.links(began); !slices.Equal(links, seenLinks) {
			seenLinks, due = links, began
		}
		if marks := markStores(in.o.Cluster.Stores(), began); !began.Before(due) || !slices.Equal(marks, seen) {
			in.Findings(ctx)
			seen, due = marks, in.restUntil(began)
		}
	}
}

// restUntil returns when to repeat some work that has just ended.
func (in *Inspector) restUntil(began time.Time) time.Time {
	return began.Add(min(idleFactor*in.o.Env.Now().Sub(began), maxPause))
}

// storeMark is what must not wait for the next regular inspection.
type storeMark struct {
	answers, stopping, damaged, failsProbes bool

	weakness    fitness.Weakness
	unreachable int // stores
}

func markStores(stores []*cluster.Store, now time.Time) []storeMark {
	marks := make([]storeMark, len(stores))
	for i, s := range stores {
		marks[i] = storeMark{
			answers: s.Answers(now), stopping: s.Stats.GetIsStopping(), damaged: len(finding.Damaged(s)) > 0,
			failsProbes: s.FailsProbes, weakness: replica.Weakness(now, s), unreachable: len(s.Unreachable),
		}
	}
	return marks
}

// Findings inspects the cluster, and returns its findings.
func (in *Inspector) Findings(ctx context.Context) *admin.Findings {
	point := in.safePoint(ctx) // it may wait for the database, so it is outside the lock
	in.mu.Lock()
	defer in.mu.Unlock()
	set := in.o.Coordinator.Settings()
	report, v := in.o.Health(set), in.o.Cluster.View()
	if !v.Now.Before(in.until) || report.Counts != in.counts {
		in.drains, in.survives = in.drainsOf(v), plan.Survives(v, report, set.Replication.LocationLabels)
		in.counts, in.until = report.Counts, in.restUntil(v.Now)
	}
	ahead := in.leaderAhead()
	s := &finding.State{
		View: v, Bootstrapped: in.o.Cluster.Bootstrapped(), Health: report, Backups: in.o.Backups(v.Now.Add(-ahead)),
		Loads: in.o.Coordinator.Loads(), Drains: in.drains, SafePoint: point, Holds: in.o.GC.Holds(), Survives: in.survives, Unsecured: in.o.Unsecured(),
		TimestampsAhead: in.o.TimestampsAhead(), LeaderAhead: ahead,
	}
	in.addKeyspaces(s)
	in.addCertificates(s)
	if servers := in.o.Inventory; servers != nil {
		s.Configs, s.Stored, s.History = servers.Configs(), set.Values, servers.History().Values()
		s.Gateways = servers.Gateways()
	}
	if in.o.BackupChecks != nil {
		s.BackupChecks = in.o.BackupChecks()
	}
	s.Pauses, _ = transfer.Pauses(v, set)
	if members := in.members.Load(); members != nil {
		s.Members = *members
	}
	s.Links = append(s.Links, in.reported.links(v.Now)...)
	s.ReachedLimits = in.reachedLimits()
	return in.tracker.Update(s)
}

func (in *Inspector) leaderAhead() time.Duration {
	if in.o.LeaderAhead == nil {
		return 0
	}
	return in.o.LeaderAhead()
}

// addKeyspaces adds the role, keyspaces and users that findings may concern, or that the catalog is unknown.
func (in *Inspector) addKeyspaces(s *finding.State) {
	if in.o.Catalog == nil {
		return
	}
	x, err := in.o.Catalog.Index()
	if err != nil { // only a store can tell whether the cluster has used keyspaces
		s.CatalogUnknown, s.CatalogLost = !in.o.Cluster.AwaitsStores(), in.o.Catalog.Lost()
		return
	}
	in.addRole(s, x.Catalog)
	s.EtcdKeyspaces = in.etcdKeyspaces(x.Catalog)
	in.addUsers(s, x.Catalog)

	usage := sync.OnceValue(in.o.Catalog.Usage) // it takes a pass over the regions
	for i := range x.Keyspaces {
		if k := &x.Keyspaces[i]; k.State == keyspace.Enabled && k.Quota.Bytes > 0 {
			s.Keyspaces = append(s.Keyspaces, finding.Keyspace{Name: k.Name, Bytes: usage()[k.ID].Bytes, Quota: k.Quota.Bytes, Full: k.Full})
		}
	}
}

func (in *Inspector) addRole(s *finding.State, c *keyspace.Catalog) {
	if at := c.Standby.Promoted; at != 0 {
		s.Promoted = safepoint.Time(at)
	}
	s.RekeyedAtSource, s.RevokedOnlyHere = c.RekeyedAtSource(), c.RevokedOnlyHere()
	if in.o.Standby == nil {
		return
	}
	if shown, err := in.o.Standby(); err == nil { // otherwise the catalog is unknown, which is a finding
		s.Standby = *shown
	}
}

func (in *Inspector) drainsOf(v *cluster.View) (drains []finding.Drain) {
	for _, s := range v.Stores {
		if !s.Leaving() || s.Removed() {
			continue
		}
		d := in.o.Coordinator.Drain(v, s.Meta.Id)
		drain := finding.Drain{Store: s.Meta.Id, Left: d.Left, Moving: d.Moving > 0, WaitsFor: d.WaitsFor}
		planner := in.o.Coordinator.Planner()
		_, planned := planner.ForChecker().Drains[s.Meta.Id]
		if p := planner.Plans().Committed; planned && p != nil && !drain.Moving {
			drain.Moving = p.State == admin.PlanRunning && p.WaitsFor == ""
			drain.Paused = p.State == admin.PlanPaused && s.Health(v.Now) == cluster.Up // otherwise it is repaired
		}
		drains = append(drains, drain)
	}
	return drains
}

// safePoint describes the safe point if it lags. Only then does it take a timestamp, which would
// otherwise make an idle scheduler write.
func (in *Inspector) safePoint(ctx context.Context) *finding.SafePoint {
	at := in.o.GC.Points().CollectPoint()
	if at == 0 || in.o.Cluster.Kind() != kind.Transactional {
		return nil
	}
	set := in.o.GC.Settings()
	point := &finding.SafePoint{At: safepoint.Time(at), Manual: !set.Enabled, Interval: set.Interval}
	if !finding.Lags(in.o.Env.Now().Add(-in.leaderAhead()), point.At, set.Life, set.Interval) {
		return nil
	}
	ctx, cancel := env.WithTimeout(ctx, in.o.Env, tick)
	defer cancel()
	if status, err := in.o.GC.Status(ctx); err == nil { // otherwise the finding names no cause
		point.Blocker = status.Blocker
	}
	return point
}
