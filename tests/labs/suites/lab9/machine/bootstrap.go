package machine

import (
	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"
)

// Bootstrap returns what the disks hold of a new cluster's region, before the store is first opened.
func Bootstrap(r *metapb.Region, peer uint64) (LogWrite, Batch) {
	return LogWrite{Begin: true, HardState: &eraftpb.HardState{Term: Origin.Term, Commit: Origin.Index}},
		Batch{Replicas: []Replica{{RegionID: r.Id, PeerID: peer, Region: r, Applied: Origin}}}
}
