package coordinator

import (
	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/scheduler/load"
	"github.com/flotillakv/flotilla/scheduler/operator"
)

// ObserveStore records the traffic in a heartbeat that the model has accepted.
func (c *Coordinator) ObserveStore(stats *pdpb.StoreStats) {
	v := c.o.Cluster.View()
	c.tracking.Lock()
	defer c.tracking.Unlock()
	c.tracker.Report(v, stats)
}

// Loads returns the traffic of stores and busy regions, as if the running operators had ended.
func (c *Coordinator) Loads() *load.Loads {
	f := c.forecast(operator.Balance)
	c.tracking.Lock()
	defer c.tracking.Unlock()

	loads := c.tracker.Loads(f.View, f.Placed)
	for rank := range f.Settings.Replication.LeaderZones {
		loads.ExpectLeadersOn(f.View, func(store uint64) bool { return f.ZoneRank(store) == rank })
	}
	return loads
}
