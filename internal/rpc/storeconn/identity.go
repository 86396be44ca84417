package storeconn

import (
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Identity identifies a store. The id of a store is unique only within its cluster.
type Identity struct {
	ClusterID, StoreID uint64
}

// Check rejects a request that is meant for another cluster or store, which may have had this
// store's address before.
func (id Identity) Check(cluster, store uint64) error {
	if cluster != id.ClusterID || store != id.StoreID {
		return status.Errorf(codes.FailedPrecondition, "store %d of cluster %d has this address", id.StoreID, id.ClusterID)
	}
	return nil
}
