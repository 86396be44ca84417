package health

import (
	"fmt"
	"time"

	"github.com/flotillakv/flotilla/scheduler/cluster"
)

// planRepair says when the replicas of a store that is down will be replaced, or why they will not.
// REQUIRES: all regions and stores are counted.
func (j *judgment) planRepair(s *cluster.Store) {
	d := j.stores[s.Meta.Id]
	if d == nil || !d.Down() || d.Regions == 0 || j.state.RepairAfter == 0 {
		return
	}
	fit := 0
	for i := range j.report.Stores {
		if o := &j.report.Stores[i]; !o.Down() && !o.Leaving && !o.Staged {
			fit++
		}
	}
	left := max(0, j.state.RepairAfter-j.state.Now.Sub(s.Seen)).Round(time.Second)
	if d.Leaving {
		left = 0
	}
	when := "now"
	if left > 0 {
		when = fmt.Sprintf("in %v (schedule.max-store-down-time)", left)
	}
	switch {
	case j.state.RepairOff != "":
		d.Repair = "its replicas are not replaced, because " + j.state.RepairOff
		return
	case fit < j.state.Replicas:
		d.Repair = fmt.Sprintf("its repair is due %s, but needs %s up: start it, or add a store", when, count(j.state.Replicas, "store"))
	case j.lacksPlaces():
		d.Repair = "its replicas may not be replaced, because replication.isolation-level allows too few stores: " +
			"start it, or add a store"
		return
	case left > 0:
		d.Repair = "the replacement of its replicas begins " + when
	default:
		d.Repair = "its replicas are being replaced"
	}
	if j.report.Counts.WithoutMajority > 0 {
		d.Repair += "; a region without a majority cannot be repaired"
	}
	d.RepairIn = left.String()
}
