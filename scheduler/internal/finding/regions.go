package finding

import (
	"fmt"
	"slices"

	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/scheduler/health"
	"github.com/flotillakv/flotilla/scheduler/load"
)

// regions observes whether all keys are served. Many regions with one problem are one finding.
func (o *observer) regions() {
	c := o.Health.Counts
	switch {
	case !o.Bootstrapped:
		o.add(noStores, theCluster, "flotilla store list", "the cluster serves nothing until %s registered, and has %d so far",
			count(o.Health.Replicas, "store has", "stores have"), c.Stores)
		return
	case c.Stores == 0:
		o.add(noStores, theCluster, "flotilla store list", "no store has registered since the scheduler took the cluster over, so start the stores")
		return
	case o.Health.Starting:
		o.add(noReports, theCluster, "flotilla status --watch", "the scheduler has just begun to lead, and waits up to 20 seconds for stores and regions to report")
	}
	if n := c.WithoutMajority; n > 0 {
		o.add(noMajority, theCluster, o.example(health.NoMajority), "%s no majority of working replicas, so reads and writes fail there until enough stores are back",
			count(n, "region has", "regions have"))
	}
	// Regions without a majority mostly have no leader either, and are reported above. If links are
	// broken, the advice of this finding is the one that helps.
	if n := c.WithoutLeader; n > c.WithoutMajority || n > 0 && c.BrokenLinks > 0 || o.marked(health.NoLeader) >= 0 {
		o.add(noLeader, theCluster, o.example(health.NoLeader), "%s no leader, so requests fail there; if all stores are up, check the network between them",
			count(n, "region has", "regions have"))
	}
	if n := c.Short; n > 0 {
		o.add(short, theCluster, o.example(health.Short), "%s fewer than %d working replicas, so another failure may stop requests there",
			count(n, "region has", "regions have"), o.Health.Replicas)
	}
	if n := c.Gaps; n > 0 {
		o.add(noRegion, theCluster, "flotilla region list", "no region is known for %s of keys, so clients cannot reach them until the missing stores have started",
			count(n, "range", "ranges"))
	}
}

// marked returns the index of the first region that the health report lists with a problem, or -1.
func (o *observer) marked(p health.Problem) int {
	return slices.IndexFunc(o.Health.Marked, func(r health.Region) bool { return r.Problem == p })
}

// example returns the command that explains one region with a problem.
func (o *observer) example(p health.Problem) string {
	if i := o.marked(p); i >= 0 {
		return fmt.Sprintf("flotilla explain region %d", o.Health.Marked[i].ID)
	}
	return "flotilla region list"
}

// A region is hot if it has hotFloors times the traffic that balancing cares about, and hotShare
// times that of an average store. Moving such a region would only move the problem.
const (
	hotFloors = 20
	hotShare  = 1.5
)

// hotRegions observes the traffic that only a region's leader bears.
func (o *observer) hotRegions() {
	if o.follows() { // the follower writes in the order of the keys, and no client could spread them
		return
	}

	for _, s := range o.View.Stores {
		for _, busy := range o.Loads.On(s.Meta.Id) {
			r := o.View.Region(busy.ID)
			if r == nil || !r.LeadsOn(s.Meta.Id) || !busy.Steady {
				continue
			}
			if rate := o.excess(busy.Rates); rate != "" {
				o.add(hotRegion, theRegion(busy.ID), "flotilla balance hot",
					"region %d serves %s a second on store %d, much more than an average store does, so split it or spread the keys that clients use", busy.ID, rate, s.Meta.Id)
			}
		}
	}
}

// excess describes the first rate that makes a region hot, or returns "".
func (o *observer) excess(rates load.Rates) string {
	hot := func(d load.Dim) bool { return rates[d] >= max(hotFloors*d.Floor(), hotShare*o.Loads.Mean[d]) }
	switch {
	case hot(load.ReadQueries):
		return fmt.Sprintf("%.0f reads", rates[load.ReadQueries])
	case hot(load.WriteQueries):
		return fmt.Sprintf("%.0f writes", rates[load.WriteQueries])
	case hot(load.ReadBytes):
		return fmt.Sprintf("%v of reads", quantity.Size(rates[load.ReadBytes]).Rounded())
	}
	return ""
}
