package node

import "github.com/flotillakv/flotilla/internal/rpc/storeconn"

// newDetector returns the store's part in the detection of deadlocks.
//
// The detector is the store that leads the first region. Every store has a service, which rejects
// reports while its store is not that leader, and a client, which then asks the scheduler again.
// Nothing is handed over when the leader changes, because each report is complete.
//
// Only a store with waiters sends reports.
func (n *Node) newDetector() *detectorClient {
	id := storeconn.Identity{ClusterID: n.ident.cluster, StoreID: n.ident.store}
	own := &detectorService{id: id, leads: func() bool {
		first, _ := n.store.RegionStatus(n.store.RegionFor(nil).GetId())
		return first.Leads
	}}
	return &detectorClient{own: own, locate: n.scheduler.GetRegion, conns: storeconn.New(n.storeConnOptions())}
}
