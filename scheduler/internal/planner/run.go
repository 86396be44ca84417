package planner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/internal/plan"
	"github.com/flotillakv/flotilla/scheduler/operator"
)

const (
	// stepEvery is how often a running plan's progress is stored.
	stepEvery = 500 * time.Millisecond

	// The same computation is repeated after restFactor times as long as it took, so that a plan which
	// cannot go on costs the scheduler little.
	restFactor = 5

	// stalledAfter is how long queued moves may wait, with none running, before they are computed
	// again. Their stores may have filled up.
	stalledAfter = time.Minute
)

// run is what this term has done for a plan.
type run struct {
	number   uint64
	basis    *plan.Basis // of the last computation
	balanced bool        // one has succeeded on this basis, so further ones only finish what the checker demands
	computed time.Time
	took     time.Duration
	stopped  string // why it failed, if it did

	// The moves of the plan before this term, and those of this term before the plan.
	earlier, foreign admin.PlanWork
}

// Run calls Step until ctx ends.
func (p *Planner) Run(ctx context.Context) {
	for env.AwaitTick(ctx, p.o.Env, stepEvery) == nil {
		p.Step(ctx)
	}
}

// Step takes the committed plan further, if there is one. Calls must not overlap.
func (p *Planner) Step(ctx context.Context) {
	if p.unsure.Load() {
		if r, revision, err := p.read(ctx); err == nil { // or the next step tries again
			p.adopt(r, revision)
		}
	}
	if p.current().Pending {
		p.changing.Lock()
		p.applyPending(ctx)
		p.changing.Unlock()
	}
	r := p.current()
	if !r.Active() || r.Pending {
		p.setQueue(0, nil)
		p.run = run{}
		return
	}
	if p.run.number != r.Committed.Number {
		p.setQueue(0, nil)
		p.run = run{number: r.Committed.Number, earlier: r.Committed.Moved, foreign: p.moved()}
	}
	in, unknown := p.o.Input(ctx)
	s := status{waitsFor: cmp.Or(unknown, plan.Halted(in.Settings))}
	if s.waitsFor == "" && r.Committed.State != admin.PlanPaused {
		s = p.advance(ctx, in, r)
	} else { // anything may change before the plan goes on
		p.setQueue(0, nil)
		p.run.basis, p.run.stopped = nil, ""
	}
	p.warn(ctx, p.report(ctx, in, r.Committed, s))
}

func (p *Planner) moved() admin.PlanWork {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.moving.moved
}

// status is the outcome of one step.
type status struct {
	done     bool
	adapted  string // what has changed, if the moves were computed again for that
	waitsFor string
}

// advance computes the plan's moves if they are unknown, out of date or used up.
func (p *Planner) advance(ctx context.Context, in plan.Input, r *plan.Record) (s status) {
	basis, now := plan.RunningBasisOf(in, r), in.View.Now
	if p.run.basis != nil {
		s.adapted = basis.Since(*p.run.basis)
	}
	p.queueing.Lock()
	queued := p.queue.Len()
	p.queueing.Unlock()
	p.mu.Lock()
	stalled := min(now.Sub(p.moving.active), now.Sub(p.run.computed)) >= stalledAfter
	p.mu.Unlock()
	switch {
	case p.run.basis == nil || s.adapted != "":
		p.run.balanced = false
	case slices.ContainsFunc(in.Running, isPlanned), now.Sub(p.run.computed) < restFactor*p.run.took, queued > 0 && !stalled:
		return s
	case queued > 0:
		p.run.balanced = false
	}
	p.setQueue(0, nil)
	in, _ = p.o.Input(ctx) // with the moves that have just begun
	moves, err := plan.Moves(in, r, !p.run.balanced)
	if err != nil && !errors.As(err, new(*plan.Rejected)) {
		return s // the term has ended
	}
	p.run.basis, p.run.computed = &basis, p.o.Env.Now()
	if p.run.took, p.run.stopped = p.run.computed.Sub(now), ""; err != nil {
		p.run.stopped = err.Error()
		return s
	}
	p.run.balanced = true
	p.setQueue(r.Committed.Number, plan.NewQueue(in.View, moves))
	if len(moves) == 0 && !slices.ContainsFunc(in.Running, isPlanned) {
		s.waitsFor = removals(in, r)
		s.done = s.waitsFor == ""
	}
	return s
}

func isPlanned(o operator.Record) bool { return o.By == plan.Name }

// removals names a store that the plan has drained and that is not removed yet, or returns "".
func removals(in plan.Input, r *plan.Record) string {
	for _, c := range r.Committed.Changes {
		if s := in.View.Store(plan.Drained(c)); s != nil && s.Leaving() && !s.Removed() {
			return fmt.Sprintf("store %d is not removed yet", s.Meta.Id)
		}
	}
	return ""
}

// report stores the progress of a plan, unless an administrator has changed its state meanwhile.
func (p *Planner) report(ctx context.Context, in plan.Input, was *admin.CommittedPlan, s status) error {
	left, waitsFor := p.left(in)
	moved, a, b := p.moved(), p.run.earlier, p.run.foreign
	moved = admin.PlanWork{Regions: a.Regions + moved.Regions - b.Regions, Replicas: a.Replicas + moved.Replicas - b.Replicas, Bytes: a.Bytes + moved.Bytes - b.Bytes}
	return p.change(ctx, func(r *plan.Record) (event string, _ error) {
		c := r.Committed
		if c.Number != was.Number || c.Over() {
			return "", nil
		}
		c.Moved, c.Adapted = moved, cmp.Or(s.adapted, c.Adapted)
		if p.run.basis != nil && p.run.stopped == "" {
			c.Left = left
		}
		switch {
		case c.State == admin.PlanPaused || was.State == admin.PlanPaused:
			return "", nil
		case s.done:
			event, _ = p.enter(r, admin.PlanDone, "is done") // it is not over yet
			return event, nil
		case p.run.basis == nil && c.State == admin.PlanStopped: // nothing newer is known
			return "", nil
		case p.run.stopped != "":
			event, _ = p.enter(r, admin.PlanStopped, "has stopped: "+p.run.stopped)
		case c.State == admin.PlanStopped:
			event, _ = p.enter(r, admin.PlanRunning, "continues")
		case s.adapted != "":
			event = fmt.Sprintf("plan %d has adapted its moves: %s", c.Number, s.adapted)
		}
		c.WaitsFor = cmp.Or(p.run.stopped, s.waitsFor, waitsFor)
		return event, nil
	})
}
