package coordinator

import (
	"fmt"
	"time"

	"github.com/flotillakv/flotilla/scheduler/checker"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/operator"
)

// Drain is the progress of moving all replicas off a store.
type Drain struct {
	Left   int // replicas still on the store
	Moving int // replicas whose region has an operator
	Stuck  int // replicas whose region has no majority or no leader, and may need this store

	// WaitsFor describes the oldest operator's current step, or why nothing moves.
	WaitsFor string

	// Off means that schedule.enable-replica-checker is off, and nothing will move.
	Off bool
}

// Drain returns the progress of a leaving store.
func (c *Coordinator) Drain(v *cluster.View, store uint64) Drain {
	d := Drain{Left: v.Tally(store).Regions, Off: !c.o.Repair}
	var oldest operator.Record
	for _, o := range c.Running() {
		if r := v.Region(o.Region); r == nil || r.Peer(store) == nil {
			continue
		}
		if d.Moving++; d.Moving == 1 || o.Began.Before(oldest.Began) {
			oldest = o
		}
	}
	switch {
	case d.Moving > 0:
		d.WaitsFor = fmt.Sprintf("region %d: %s, for %v", oldest.Region, oldest.Steps[oldest.At], v.Now.Sub(oldest.Began).Round(time.Second))
		if oldest.Hitch != "" {
			d.WaitsFor += ": " + oldest.Hitch
		}
	case d.Off:
		d.WaitsFor = "nothing moves, because schedule.enable-replica-checker is off in the scheduler's configuration"
	}
	for r := range c.o.Cluster.Regions() {
		if r.Peer(store) == nil {
			continue
		}
		if checker.Stuck(v, r) {
			d.Stuck++
		}
		if d.WaitsFor == "" {
			d.WaitsFor = checker.Obstacle(v, r)
		}
	}
	return d
}
