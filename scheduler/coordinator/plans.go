package coordinator

import (
	"context"
	"fmt"

	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/internal/plan"
	"github.com/flotillakv/flotilla/scheduler/internal/planner"
	"github.com/flotillakv/flotilla/scheduler/operator"
)

func (c *Coordinator) openPlanner(ctx context.Context) (err error) {
	c.planGate = c.gate
	c.planner, err = planner.Open(ctx, planner.Options{
		Cluster: c.o.Cluster, KV: c.o.KV, Input: c.planInput, ChangeSettings: c.Change, NewID: c.o.NewID,
		Event: c.o.Event, Changed: c.o.PlansChanged, Env: c.o.Env, Logger: c.o.Logger,
	})
	return err
}

// Planner returns the planner of this term, for the scheduler's own packages. A committed plan
// proceeds only while the planner runs.
func (c *Coordinator) Planner() *planner.Planner { return c.planner }

// planInput returns the cluster as it is, and why no plan can be computed from that, if so.
func (c *Coordinator) planInput(ctx context.Context) (in plan.Input, unknown string) {
	if c.recovering(c.o.Env.Now()) {
		unknown = "a recovery from a lost majority is in progress"
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	in = plan.Input{View: c.o.Cluster.View(), Settings: c.Settings(), Running: c.ctl.Running(), Going: make(map[uint64]cluster.Placement), Err: ctx.Err}
	c.ctl.Outcomes(in.View, func(r *cluster.Region, to cluster.Placement) { in.Going[r.ID()] = to })
	if unknown == "" {
		unknown = c.planGate.closed(in.View)
	}
	return in, unknown
}

// beginPlanned begins the next moves of a committed plan. They count as balancing, so a repair
// replaces one, and does not wait for the room that they take.
func (c *Coordinator) beginPlanned(ctx context.Context) {
	set := c.Settings()
	if !c.planner.ForChecker().Active || plan.Halted(set) != "" || c.recovering(c.o.Env.Now()) {
		return
	}
	f := c.forecast(operator.Balance)
	c.planner.Begin(f, int(set.Schedule.RegionScheduleLimit)-c.count(plan.Name), func(number uint64, m plan.Move, r *cluster.Region) error {
		o, err := m.Operator(f, r, c.newID(ctx))
		if err != nil {
			return err
		}
		o.Why = fmt.Sprintf("it is part of plan %d", number)
		to, err := c.addTo(f, o)
		if err == nil {
			c.moves.Add(r, to, f.Now)
		}
		return err
	})
}
