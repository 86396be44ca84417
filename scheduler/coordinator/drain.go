package coordinator

import (
	"fmt"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/scheduler/checker"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/operator"
	"github.com/flotillakv/flotilla/scheduler/placement"
)

// Drain is the progress of moving all replicas off a store.
type Drain struct {
	Left   int // replicas still on the store
	Moving int // replicas whose region has an operator
	Stuck  int // replicas whose region has no majority or no leader, and may need this store

	// Progress is the part of its bytes that the store has lost, from 0 to 1. Remaining is the time that
	// the rest will take at the same rate, or 0 while that is unknown. A new leader counts from 0 again.
	Progress  float64
	Remaining time.Duration

	// WaitsFor describes the oldest operator's current step, or why nothing moves.
	WaitsFor string

	// Off means that schedule.enable-replica-checker is off, and nothing will move.
	Off bool
}

// drainStart is a leaving store's state when this term first saw it leave.
type drainStart struct {
	at    time.Time
	tally cluster.Tally
}

// noteDrains records where the progress of leaving stores counts from.
func (c *Coordinator) noteDrains(v *cluster.View) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range v.Stores {
		id := s.Meta.Id
		if !s.Leaving() || s.Removed() {
			delete(c.drains, id)
		} else if t, start := v.Tally(id), c.drains[id]; t.Regions > start.tally.Regions || t.Regions == start.tally.Regions && t.Unsized < start.tally.Unsized {
			c.drains[id] = drainStart{v.Now, t}
		}
	}
}

// Drain returns the progress of a leaving store.
func (c *Coordinator) Drain(v *cluster.View, store uint64) Drain {
	d := Drain{Left: v.Tally(store).Regions, Off: !c.Settings().Schedule.EnableReplicaChecker}
	d.Progress, d.Remaining = c.progress(v, store)
	c.mu.Lock()
	running := c.ctl.Running() // a region that waits to be scattered does not move yet
	c.mu.Unlock()
	var oldest operator.Record
	for _, o := range running {
		if r := v.Region(o.Region); r == nil || r.Peer(store) == nil {
			continue
		}
		if d.Moving++; d.Moving == 1 || o.Began.Before(oldest.Began) {
			oldest = o
		}
	}
	f := placement.NewForecast(v, c.Settings(), nil)
	switch f.Plan = c.planner.ForChecker(); {
	case d.Moving > 0:
		d.WaitsFor = fmt.Sprintf("region %d: %s, for %v", oldest.Region, oldest.Steps[oldest.At], v.Now.Sub(oldest.Began).Round(time.Second))
		if oldest.Hitch != "" {
			d.WaitsFor += ": " + oldest.Hitch
		}
	case f.LeftToPlan(v.Store(store)) && !d.Off:
		d.Remaining, d.WaitsFor = 0, "a plan drains it: see flotilla plan show"
	case d.Off:
		d.Remaining, d.WaitsFor = 0, "nothing moves, because schedule.enable-replica-checker is off"
	}
	for r := range v.RegionsOn(store) {
		if checker.Stuck(v, r) {
			d.Stuck++
		}
		if d.WaitsFor == "" {
			d.WaitsFor = c.obstacle(r.ID())
		}
	}
	return d
}

func (c *Coordinator) progress(v *cluster.View, store uint64) (part float64, remaining time.Duration) {
	c.mu.Lock()
	start := c.drains[store]
	c.mu.Unlock()
	f := placement.NewForecast(v, c.Settings(), nil)
	all, left := float64(f.Weigh(start.tally)), float64(f.Weigh(v.Tally(store)))
	switch {
	case left == 0:
		return 1, 0
	case left >= all:
		return 0, 0
	}
	part = 1 - left/all
	return part, estimate(v.Now.Sub(start.at), part)
}

// estimate returns the time that the rest of a drain will take, or 0 while too little has moved to
// tell. Small replicas arrive first, and say nothing about the large ones that are still on their way.
func estimate(took time.Duration, part float64) time.Duration {
	if (took < 5*time.Second || part < 0.1) && (took < time.Minute || part < 0.01) {
		return 0
	}
	return time.Duration(float64(took) * (1 - part) / part)
}

// obstacle returns what the checker has recorded about a region that it could not repair.
func (c *Coordinator) obstacle(region uint64) string {
	var texts []string
	for _, v := range c.Verdicts(region) {
		if v.By == checker.Name {
			texts = append(texts, v.Text)
		}
	}
	return strings.Join(texts, "; ")
}
