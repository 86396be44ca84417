package coordinator

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/internal/planner"
	"github.com/flotillakv/flotilla/scheduler/load"
	"github.com/flotillakv/flotilla/scheduler/operator"
	"github.com/flotillakv/flotilla/scheduler/placement"
	"github.com/flotillakv/flotilla/scheduler/recovery"
	"github.com/flotillakv/flotilla/scheduler/schedulers"
	"github.com/flotillakv/flotilla/scheduler/settings"
	"github.com/flotillakv/flotilla/scheduler/storage"
	"github.com/flotillakv/flotilla/scheduler/verdict"
)

// tickEvery is how often operators of silent regions are checked, and idle schedulers get a turn.
const tickEvery = time.Second

// Options configures a Coordinator.
type Options struct {
	Cluster *cluster.Cluster
	KV      storage.KV      // guarded by the term's leader key
	Config  settings.Config // of this member; stored changes override it

	// NewID yields an id for a peer.
	NewID func(context.Context) (uint64, error)

	// Send sends a command to the store of its target peer. It must not block, and may
	// drop the command.
	Send func(*pdpb.RegionHeartbeatResponse)

	// BeforeRecovery, if not nil, is called with the regions that are about to lose writes in a
	// recovery. An error prevents the recovery.
	BeforeRecovery func(context.Context, []*metapb.Region) error

	// RecoveryFloor, if not nil, returns a new timestamp as the floor of recovered regions, or 0 if the
	// stores can have no floors. It is called when the lost stores have been removed.
	RecoveryFloor func(context.Context) (uint64, error)

	// Ended, if not nil, is called for every operator that ends. It must not block.
	Ended func(operator.Record)

	// Event, if not nil, records an event in the audit log. It takes the caller from ctx, which is
	// the context of an HTTP request; with any other, the cause is the scheduler itself. It may
	// block for one write to etcd, so it must not be called under a lock that heartbeats need.
	Event func(ctx context.Context, kind, text string)

	// OperatorChanged, if not nil, is called when an operator begins, completes a step or ends.
	// SettingsChanged, if not nil, is called when settings take effect, first by Open. Both are
	// called under the coordinator's lock, so they must not block or call the coordinator.
	OperatorChanged func(operator.Record)
	SettingsChanged func(*settings.Settings)

	// PlansChanged, if not nil, is called when the staged changes or the committed plan change, first
	// by Open. It must not block or call the coordinator.
	PlansChanged func(admin.Plans)

	// Schedulers take their turns in this order. Nil means schedulers.All.
	Schedulers []schedulers.Scheduler

	// Probation, if not nil, has the failures of stores that this member saw in its earlier terms.
	// Only Step uses it.
	Probation *placement.Probation

	Env    env.Env
	Logger *slog.Logger
}

// Coordinator runs one term's operators.
type Coordinator struct {
	o       Options
	planner *planner.Planner

	settings atomic.Pointer[settings.Settings]
	unsure   atomic.Bool // a write of the settings had an unknown outcome, and may still take effect

	// Views for the controller are made under mu, so that it never sees an older one after a newer one.
	mu        sync.Mutex
	ctl       *operator.Controller
	recovery  recovery.Controller
	journal   verdict.Journal
	drains    map[uint64]drainStart // by store
	placed    []uint64              // the regions that users have placed since the last step
	scattered []scattered           // and those that they have scattered
	queue     scatterQueue
	planGate  gate
	revision  int64 // of the stored settings that are in force

	onProbation map[uint64]time.Time // under mu; forecasts share it, so it is only replaced

	transfers transferReports

	tracking sync.Mutex
	tracker  load.Tracker

	scattering env.Mutex // held while ids are allocated
	group      *schedulers.Scatter
	groupUntil time.Time

	// Used only by Step.
	ticked    time.Time
	patroller patroller
	eager     map[string]bool // by scheduler: its last turn began an operator
	moves     schedulers.Moves
	loads     *load.Loads // as of a recent tick, with the moves since
	loadsLast int         // for so many more ticks
	gate      gate
	unknown   string // why the gate was closed at the last tick
}

// Open returns a Coordinator with the stored settings in force. Patrols and time-outs require Run.
func Open(ctx context.Context, o Options) (*Coordinator, error) {
	if o.Schedulers == nil {
		o.Schedulers = schedulers.All()
	}
	if o.Probation == nil {
		o.Probation = new(placement.Probation)
	}
	c := &Coordinator{
		o: o, ctl: operator.NewController(operator.Limits{}), drains: make(map[uint64]drainStart),
		patroller: patroller{leaders: make(map[uint64]uint64), followers: make(map[uint64]uint64)},
		eager:     make(map[string]bool), gate: gate{began: o.Env.Now()}, scattering: env.NewMutex(o.Env),
	}
	c.ctl.OnChange(o.OperatorChanged)
	if err := c.reload(ctx); err != nil {
		return nil, err
	}
	if err := c.openPlanner(ctx); err != nil {
		return nil, err
	}
	return c, nil
}

// Run calls Step at schedule.patrol-region-interval until ctx ends.
func (c *Coordinator) Run(ctx context.Context) {
	for env.AwaitTick(ctx, c.o.Env, c.Settings().Schedule.PatrolRegionInterval.Std()) == nil {
		c.Step(ctx)
	}
}

// Step patrols once, and gives the schedulers their turns. Calls must not overlap.
func (c *Coordinator) Step(ctx context.Context) {
	now := c.o.Env.Now()
	tick := now.Sub(c.ticked) >= tickEvery
	c.noteDrains(c.o.Cluster.View())
	c.noteFailures()
	c.beginPlanned(ctx) // before the patrol, which removes the learners that the plan does not take over
	if c.Settings().Schedule.EnableReplicaChecker {
		c.patrol(ctx)
	}
	if tick {
		c.ticked = now
		c.tick(ctx)
	}
	c.scatterQueued(ctx)
	c.turns(ctx, tick)
}

// forecast returns the present view with the running operators, and the room for those of an origin.
func (c *Coordinator) forecast(origin operator.Origin) *placement.Forecast {
	c.mu.Lock()
	defer c.mu.Unlock()
	v := c.o.Cluster.View() // under the lock, so that an operator is either running or shown as done
	f := placement.NewForecast(v, c.Settings(), c.ctl.Room(v, origin))
	f.Plan = c.planner.ForChecker()
	f.OnProbation = c.onProbation
	c.ctl.Outcomes(v, f.Expect)
	return f
}

// tick advances the operators of silent regions, removes drained stores and saves heartbeat times.
func (c *Coordinator) tick(ctx context.Context) {
	c.mu.Lock()
	commands := c.ctl.Tick(c.o.Cluster.View())
	ended := c.ctl.News()
	c.mu.Unlock()
	c.reportEnded(ended)
	for _, command := range commands {
		c.o.Send(command)
	}
	removed, err := c.o.Cluster.FinishRemovals(ctx)
	if len(removed) > 0 {
		c.o.Logger.Info("stores removed permanently", "stores", removed)
	}
	if err != nil && ctx.Err() == nil {
		c.o.Logger.Warn("store not removed, trying again", "err", err)
	}
	if err := c.tidyRemoved(ctx); err != nil && ctx.Err() == nil {
		c.o.Logger.Warn("cannot drop the records of a removed store, trying again", "err", err)
	}
	if c.unsure.Load() {
		_ = c.reload(ctx) // the next tick tries again
	}
	if err := c.o.Cluster.SaveHeartbeats(ctx); err != nil && ctx.Err() == nil {
		c.o.Logger.Warn("cannot save the time of a store's last heartbeat, trying again", "err", err)
	}
}

// Observe checks a region that has just reported and sends its leader the next command, if
// there is one.
func (c *Coordinator) Observe(region uint64) {
	if !c.held(region) {
		return
	}
	c.mu.Lock()
	command := c.ctl.Observe(c.o.Cluster.View(), region)
	ended := c.ctl.News()
	c.mu.Unlock()
	c.reportEnded(ended)
	if command != nil {
		c.o.Send(command)
	}
}

// addTo admits an operator that was made from a forecast, and counts it there. It returns where the
// region will be.
func (c *Coordinator) addTo(f *placement.Forecast, o *operator.Operator) (cluster.Placement, error) {
	r := f.Region(o.Region)
	to := o.Outcome(r) // before the controller owns o
	if _, err := c.add(o); err != nil {
		return to, err
	}
	f.Expect(r, to)
	if into := f.Region(o.Also); into != nil {
		f.Expect(into, into.Placement())
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	f.Room = c.ctl.Room(f.View, o.Origin)
	return to, nil
}

// add admits an operator and sends its first command.
func (c *Coordinator) add(o *operator.Operator) (operator.Record, error) {
	c.mu.Lock()
	command, err := c.ctl.Add(c.o.Cluster.View(), o)
	ended := c.ctl.News()
	var record operator.Record
	if err == nil {
		record, err = c.ctl.Find(o.Region)
	}
	c.mu.Unlock()
	c.reportEnded(ended)
	if err != nil {
		return operator.Record{}, err
	}
	c.o.Logger.Info("operator begins", "operator", record.Name, "region", record.Region, "origin", record.Origin.String(), "why", record.Why, "steps", record.Steps)
	if command != nil {
		c.o.Send(command)
	}
	return record, nil
}

func (c *Coordinator) reportEnded(ended []operator.Record) {
	for _, r := range ended {
		c.o.Logger.Info("operator ended", "operator", r.Name, "region", r.Region, "origin", r.Origin.String(),
			"status", r.Status.String(), "why", r.End, "took", r.Ended.Sub(r.Began))
		c.planner.Ended(r)
		if c.o.Ended != nil {
			c.o.Ended(r)
		}
	}
}

func (c *Coordinator) held(region uint64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ctl.Held(region)
}

func (c *Coordinator) count(by string) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ctl.Count(by)
}

// Merging reports whether a region is in a merge, as source or target: it must not split
// meanwhile.
func (c *Coordinator) Merging(region uint64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ctl.Merging(region)
}

// Find returns the newest operator of a region.
func (c *Coordinator) Find(region uint64) (operator.Record, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if o, waits := c.queue.record(region); waits && !c.ctl.Held(region) {
		return o, nil
	}
	return c.ctl.Find(region)
}

// Running returns the running operators, and then the regions that wait to be scattered.
func (c *Coordinator) Running() []operator.Record {
	c.mu.Lock()
	defer c.mu.Unlock()
	running := c.ctl.Running()
	for _, region := range c.queue.order {
		if o, _ := c.queue.record(region); o.Status == operator.Running && !c.ctl.Held(region) {
			running = append(running, o)
		}
	}
	return running
}

// Ended returns the recently ended operators, oldest first.
func (c *Coordinator) Ended() []operator.Record {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ctl.Ended()
}

const canceledByHand = "by hand"

// Cancel ends a region's operator.
func (c *Coordinator) Cancel(region uint64) error {
	c.mu.Lock()
	err := c.ctl.Cancel(region, canceledByHand, c.o.Env.Now())
	if c.queue.cancel(region, c.o.Env.Now()) {
		err = nil
	}
	ended := c.ctl.News()
	c.mu.Unlock()
	c.reportEnded(ended)
	return err
}
