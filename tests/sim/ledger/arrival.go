package ledger

import (
	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/tikvpb"

	"github.com/flotillakv/flotilla/raftstore"
)

// An Arrival is the state that a request finds when it reaches a store.
type Arrival struct {
	machine int
	request *tikvpb.BatchCommandsRequest_Request
	at      uint64         // the time of a read, or the start of the transaction to change
	floor   uint64         // of the region; 0 unless it may matter
	region  *metapb.Region // of a range; nil unless the store has the version that the request names
	commits []int          // of each key of a get or a pessimistic lock

	onFollower *kvrpcpb.Context // of a read that may be served by a store that does not lead; nil otherwise
}

// OnArrival sees a request when it reaches the store of a machine. The result is for OnResponse.
func (l *Ledger) OnArrival(machine int, store *raftstore.Store, r *tikvpb.BatchCommandsRequest_Request) *Arrival {
	in := &Arrival{machine: machine, request: r}
	var c *kvrpcpb.Context
	switch q := r.Cmd.(type) {
	case *tikvpb.BatchCommandsRequest_Request_Get:
		c, in.at, in.commits = q.Get.Context, q.Get.Version, []int{len(l.key(string(q.Get.Key)).commits)}
	case *tikvpb.BatchCommandsRequest_Request_BatchGet:
		c, in.at = q.BatchGet.Context, q.BatchGet.Version
	case *tikvpb.BatchCommandsRequest_Request_Scan:
		c, in.at, in.region = q.Scan.Context, q.Scan.Version, regionOf(store, q.Scan.Context)
	case *tikvpb.BatchCommandsRequest_Request_ScanLock:
		in.region = regionOf(store, q.ScanLock.Context)
	case *tikvpb.BatchCommandsRequest_Request_Prewrite:
		c, in.at = q.Prewrite.Context, q.Prewrite.StartVersion
	case *tikvpb.BatchCommandsRequest_Request_PessimisticLock:
		in.at = q.PessimisticLock.StartVersion
		for _, m := range q.PessimisticLock.Mutations {
			in.commits = append(in.commits, len(l.key(string(m.Key)).commits))
			l.known[in.at].locks[string(m.Key)] = machine
		}
	case *tikvpb.BatchCommandsRequest_Request_Commit:
		in.at = q.Commit.StartVersion
	case *tikvpb.BatchCommandsRequest_Request_BatchRollback:
		in.at = q.BatchRollback.StartVersion
	}
	if c.GetReplicaRead() || c.GetStaleRead() {
		if p, _ := store.Progress(c.RegionId); !p.Leads {
			in.onFollower = c
		}
	}
	if c != nil && in.at <= l.CollectPoint {
		for _, status := range store.Status().Regions {
			if status.ID == c.RegionId {
				in.floor = status.Floor
			}
		}
	}
	for _, m := range r.GetPrewrite().GetMutations() {
		w := l.known[in.at].write(m.Key)
		w.admitted = w.admitted || in.at > in.floor
	}
	return in
}

// regionOf returns the region that a request names, or nil if the store has none of that version.
func regionOf(store *raftstore.Store, c *kvrpcpb.Context) *metapb.Region {
	for _, r := range store.Regions() {
		if r.Id == c.RegionId && r.RegionEpoch.Version == c.RegionEpoch.Version {
			return r
		}
	}
	return nil
}
