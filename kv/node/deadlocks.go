package node

import (
	"github.com/flotillakv/flotilla/internal/rpc/storeconn"
	"github.com/flotillakv/flotilla/kv/internal/detector"
)

// newDetector returns the store's part in the detection of deadlocks.
func (n *Node) newDetector() *detector.Client {
	id := storeconn.Identity{ClusterID: n.ident.cluster, StoreID: n.ident.store}
	own := &detector.Service{ID: id, Leads: func() bool {
		first, _ := n.store.RegionStatus(n.store.RegionFor(nil).GetId())
		return first.Leads
	}}
	return &detector.Client{Own: own, Locate: n.scheduler.GetRegion, Conns: storeconn.New(n.storeConnOptions())}
}
