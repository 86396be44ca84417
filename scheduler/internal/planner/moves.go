package planner

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/internal/plan"
	"github.com/flotillakv/flotilla/scheduler/internal/transfer"
	"github.com/flotillakv/flotilla/scheduler/operator"
	"github.com/flotillakv/flotilla/scheduler/placement"
)

// moving is what has become of the moves that have left the queue.
type moving struct {
	moves   map[uint64]plan.Move // those with a running operator, by region
	moved   admin.PlanWork       // in this term
	active  time.Time            // when a move last began or ended
	failure string               // of the last move that ended, if it failed
}

// Begin calls begin for up to most moves that are possible now. begin must admit the move's operator
// and count it in f, or return an error.
func (p *Planner) Begin(f *placement.Forecast, most int, begin func(plan uint64, m plan.Move, r *cluster.Region) error) {
	p.queueing.Lock()
	defer p.queueing.Unlock()
	c := p.current().Committed
	if p.queue == nil || c.Number != p.queuedBy || c.State != admin.PlanRunning {
		return
	}
	p.queue.Begin(f, most, func(m plan.Move, r *cluster.Region) error {
		p.mu.Lock()
		p.moving.moves[r.ID()] = m // before its operator can end
		p.mu.Unlock()
		err := begin(c.Number, m, r)
		p.mu.Lock()
		defer p.mu.Unlock()
		if err != nil {
			delete(p.moving.moves, r.ID())
		} else {
			p.moving.active = f.Now
		}
		return err
	})
	p.mu.Lock()
	defer p.mu.Unlock()
	p.checker.KeepsLearners = false
}

// Ended counts an operator that has ended, if it has done a part of the plan. It does not block.
func (p *Planner) Ended(o operator.Record) {
	if o.By != plan.Name {
		p.repaired(o)
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	m, known := p.moving.moves[o.Region]
	delete(p.moving.moves, o.Region)
	p.moving.active, p.moving.failure = o.Ended, ""
	if o.Status != operator.Success {
		p.moving.failure = fmt.Sprintf("the move of region %d has ended with %v: %s", o.Region, o.Status, o.End)
	} else if known {
		m.AddTo(&p.moving.moved)
	}
}

// repaired counts a repair that has replaced a replica of a drained store. The checker and the plan
// share that work if the store is down.
func (p *Planner) repaired(o operator.Record) {
	drains := p.ForChecker().Drains
	drained := slices.ContainsFunc(o.Stores, func(id uint64) bool { _, found := drains[id]; return found })
	if !drained || o.Status != operator.Success || !o.Replaces {
		return
	}
	if r := p.o.Cluster.Region(o.Region); r != nil {
		p.mu.Lock()
		defer p.mu.Unlock()
		w := &p.moving.moved
		w.Regions, w.Replicas, w.Bytes = w.Regions+1, w.Replicas+1, w.Bytes+int64(r.ApproximateSize)
	}
}

// setQueue replaces the moves that have not begun.
func (p *Planner) setQueue(number uint64, q *plan.Queue) {
	p.queueing.Lock()
	defer p.queueing.Unlock()
	p.queue, p.queuedBy = q, number
}

// left adds up the moves that are running or queued. If none is running, it also returns what the
// first one waits for.
func (p *Planner) left(in plan.Input) (left admin.PlanWork, waitsFor string) {
	p.queueing.Lock()
	defer p.queueing.Unlock()
	p.mu.Lock()
	running, failure := slices.Collect(maps.Values(p.moving.moves)), p.moving.failure
	p.mu.Unlock()
	left, _ = plan.Estimate(in.View, in.Settings, func(yield func(plan.Move) bool) { // the queue is too long to copy
		for _, m := range running {
			if !yield(m) {
				return
			}
		}
		for m, why := range p.queue.All() {
			if waitsFor = cmp.Or(waitsFor, why); !yield(m) {
				return
			}
		}
	})
	if len(running) > 0 {
		return left, ""
	}
	return left, cmp.Or(waitsFor, failure)
}

// Queued returns the copies that have not begun, with at most limit of them listed.
func (p *Planner) Queued(limit int) transfer.Queue {
	var first []transfer.Queued
	var all admin.PlanWork
	var remaining time.Duration
	p.queueing.Lock()
	defer p.queueing.Unlock()
	if c := p.current().Committed; c != nil && c.State == admin.PlanRunning {
		remaining = time.Duration(c.Left.Seconds * float64(time.Second))
		for m, why := range p.queue.All() {
			m.AddTo(&all)
			for i := 0; i < len(m.Add) && len(first) < limit; i++ {
				waitsFor := strings.TrimSuffix("its turn: "+why, ": ")
				first = append(first, transfer.Queued{Region: m.Region.Id, From: m.Pairs()[i][0], To: m.Add[i], Bytes: m.Size, WaitsFor: waitsFor})
			}
		}
	}
	return func(limit int) ([]transfer.Queued, int, int64, time.Duration) {
		return first[:min(limit, len(first))], all.Replicas, all.Bytes, remaining
	}
}
