package storequery

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/internal/pb/inspectpb"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/internal/storecall"
)

// Raft asks the store of each of a region's replicas for its Raft state.
func Raft(ctx context.Context, pool *storecall.Pool, cluster uint64, region *metapb.Region) *admin.RegionRaft {
	peers := slices.SortedFunc(slices.Values(region.Peers), func(a, b *metapb.Peer) int { return cmp.Compare(a.StoreId, b.StoreId) })
	stores := make([]uint64, len(peers))
	for i, p := range peers {
		stores[i] = p.StoreId
	}
	results := storecall.Some(ctx, pool, stores, patience, func(ctx context.Context, store uint64, conn storecall.Conn) (*inspectpb.ReplicaResponse, error) {
		return inspectpb.NewInspectClient(conn).Replica(ctx, &inspectpb.ReplicaRequest{ClusterId: cluster, StoreId: store, RegionId: region.Id})
	})
	shown := &admin.RegionRaft{Region: region.Id, Replicas: make([]admin.ReplicaRaft, len(peers))}
	for i, result := range results {
		replica := admin.ReplicaRaft{Store: result.Store, Peer: peers[i].Id}
		switch r := result.Value; {
		case result.Err != nil:
			replica.Error = storecall.Why(result.Err)
		case r.PeerId != replica.Peer:
			replica.Error = fmt.Sprintf("the store has peer %d of this region instead", r.PeerId)
		default:
			replica.Role, replica.Term, replica.Hibernating = r.Role, r.Term, r.Hibernating
			replica.LastIndex, replica.Commit, replica.Applied = r.LastIndex, r.Commit, r.Applied
		}
		shown.Replicas[i] = replica
	}
	return shown
}
