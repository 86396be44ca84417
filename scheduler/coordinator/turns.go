package coordinator

import (
	"context"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/scheduler/operator"
	"github.com/flotillakv/flotilla/scheduler/recovery"
	"github.com/flotillakv/flotilla/scheduler/schedulers"
	"github.com/flotillakv/flotilla/scheduler/settings"
	"github.com/flotillakv/flotilla/scheduler/verdict"
)

const (
	// maxRejected is how many proposals of one turn may be rejected. The scheduler then proposes other regions.
	maxRejected = 4

	// busyPerTick is how many busy regions are added up for each tick. With more, the loads are older.
	busyPerTick = 10_000
	maxLoadsAge = 10 // ticks
)

// turns gives each scheduler its turn. A scheduler without operators has one only on a tick. Verdicts
// are recorded only then, because wording them costs more than deciding.
func (c *Coordinator) turns(ctx context.Context, tick bool) {
	var active []schedulers.Scheduler
	for _, s := range c.o.Schedulers {
		if tick || c.eager[s.Name()] || c.count(s.Name()) > 0 {
			active = append(active, s)
		}
	}
	if len(active) == 0 {
		return
	}
	state := c.state(tick)
	for _, s := range active {
		if !tick {
			c.turn(ctx, s, state, nil)
			continue
		}
		why := new(verdict.List)
		c.turn(ctx, s, state, why)
		c.mu.Lock()
		c.journal.Record(s.Name(), state.Now, why)
		c.mu.Unlock()
	}
}

// state returns what the schedulers look at in one step.
func (c *Coordinator) state(tick bool) *schedulers.State {
	f := c.forecast(operator.Balance)
	c.mu.Lock()
	for _, region := range c.placed {
		c.moves.Pin(region, f.Now)
	}
	for _, s := range c.scattered {
		c.moves.Scatter(f.View, s.region, s.leader)
	}
	c.placed, c.scattered = nil, nil
	c.mu.Unlock()
	if tick {
		c.moves.Forget(f.Now.Add(-f.Settings.Schedule.RegionRestTime.Std()))
		c.gate.skipsSilent = f.PrefersZones()
		c.unknown = c.gate.closed(f.View)
		if c.loadsLast--; c.loadsLast < 0 {
			c.loads = c.Loads()
			c.loadsLast = min(c.loads.Busy()/busyPerTick, maxLoadsAge)
		}
	}
	return &schedulers.State{Forecast: f, Loads: c.loads, Moves: &c.moves}
}

// turn begins the operators that a scheduler proposes, up to its limit.
func (c *Coordinator) turn(ctx context.Context, s schedulers.Scheduler, state *schedulers.State, why *verdict.List) {
	c.eager[s.Name()] = false
	if text := c.idle(s.Name(), state.Settings); text != "" {
		why.Add(0, 0, "%s", text)
		return
	}
	limit, key := s.Limit(&state.Settings.Schedule)
	running := uint64(c.count(s.Name()))
	if running >= limit {
		why.Add(0, 0, "%d of its operators are running, and %s is %d", running, key, limit)
	}
	for rejected := 0; running < limit && rejected < maxRejected && ctx.Err() == nil; why = nil {
		p := s.Propose(state, why)
		if p == nil {
			return
		}
		if err := c.begin(ctx, s.Name(), state, p); err != nil {
			why.Add(p.Region.ID(), 0, "region %d was chosen for %s, but: %v", p.Region.ID(), p.Name, err)
			state.Expect(p.Region, p.Region.Placement())
			rejected++
		} else {
			c.eager[s.Name()], running = true, running+1
		}
	}
}

// begin admits the operator for a proposal, and counts it in s.
func (c *Coordinator) begin(ctx context.Context, by string, s *schedulers.State, p *schedulers.Proposal) (err error) {
	var o *operator.Operator
	if p.Into != nil {
		o, err = operator.NewMerge(s.View, p.Region, p.Into, c.newID(ctx))
	} else {
		p.Goal.Voters, p.Goal.Leader = s.ByZone(p.Region, p.Goal.Voters, p.Goal.Leader)
		o, err = operator.Build(s.View, p.Name, p.Region, p.Goal, c.newID(ctx))
	}
	if err != nil {
		return err
	}
	o.Origin, o.By, o.Why = operator.Balance, by, p.Why
	to, err := c.addTo(s.Forecast, o)
	if err != nil {
		return err
	}
	s.Loads.Move(p.Region, to)
	if !settings.ForStores(by) { // leaders return as soon as the order is withdrawn
		s.Moves.Add(p.Region, to, s.Now)
	}
	return nil
}

// idle returns why a scheduler gets no turn, or "" if it gets one.
func (c *Coordinator) idle(name string, set *settings.Settings) string {
	now := c.o.Env.Now()
	switch until := set.Schedulers[name].PausedUntil; {
	case !set.Exists(name) && settings.ForStores(name):
		return "it has no stores"
	case !set.Exists(name):
		return "it was removed"
	case until.Equal(settings.Forever):
		return "it is paused"
	case set.Paused(name, now):
		return "it is paused until " + until.Format(time.RFC3339)
	case c.recovering(now):
		return "a recovery from a lost majority is in progress"
	case settings.ForStores(name):
		return ""
	case set.Unconfirmed:
		return "the settings are not confirmed since the scheduler was recovered: see flotilla status"
	case !set.Schedule.EnableReplicaChecker:
		return "schedule.enable-replica-checker is off"
	case name != settings.BalanceLeader && c.planner.ForChecker().Active:
		return "a plan is under way: see flotilla plan show"
	case c.queued() > 0: // the forecast does not know where they will go
		return "regions wait to be scattered"
	}
	return c.unknown
}

func (c *Coordinator) recovering(now time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	// A plan may never be executed, and is confirmed again if it is.
	return !slices.Contains([]recovery.Stage{recovery.Idle, recovery.Planned, recovery.Finished, recovery.Failed}, c.recovery.Status(now).Stage)
}
