package kubernetes

import (
	"errors"
	"testing"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/scheduler/admin"
)

func TestCheckStores(t *testing.T) {
	claims := []string{"data-scheduler-7", "data-store-2", "data-store-3", "data-store-10", "data-store-old"}
	down := func() ([]*admin.Store, error) { return nil, errors.New("no scheduler responds") }
	cluster := func(state metapb.StoreState) func() ([]*admin.Store, error) {
		return func() ([]*admin.Store, error) {
			return []*admin.Store{
				{Store: admin.StoreMeta{ID: 1, Address: "store-2.store.kv.svc:20160"}},
				{Store: admin.StoreMeta{ID: 2, Address: "store-3.store.kv.svc:20160", State: int32(state)}},
				{Store: admin.StoreMeta{ID: 3, Address: "store-10.store.elsewhere.svc:20160"}},
			}, nil
		}
	}

	require.NoError(t, checkStores(11, "kv", claims, down))
	require.ErrorContains(t, checkStores(10, "kv", claims, down), "leaves data-store-10 without a pod")

	require.NoError(t, checkStores(4, "kv", claims, cluster(metapb.StoreState_Up)))
	require.NoError(t, checkStores(3, "kv", claims, cluster(metapb.StoreState_Tombstone)))
	for _, state := range []metapb.StoreState{metapb.StoreState_Up, metapb.StoreState_Offline} {
		require.EqualError(t, checkStores(3, "kv", claims, cluster(state)),
			"store.replicas is 3, but the cluster still has store 2 in pod store-3")
	}
}
