package cluster_test

import (
	"testing"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

func TestAStoreIsStagedUntilItIsAdmitted(t *testing.T) {
	kv := storage.NewMemory()
	c := bootstrapped(t, kv)
	start := func(id uint64, flag bool) {
		s := store(id)
		extpb.Store(s).SetStaged(flag)
		require.NoError(t, c.PutStore(t.Context(), s))
		stats := &pdpb.StoreStats{StoreId: id}
		extpb.StoreStats(stats).AddPosition(9)
		_, err := c.StoreHeartbeat(stats)
		require.NoError(t, err)
	}
	requireStaged := func(id uint64, want bool) {
		t.Helper()
		for _, c := range []*cluster.Cluster{c, load(t, kv)} {
			require.Equal(t, want, c.View().Store(id).Staged())
		}
	}
	start(4, true)
	start(4, true)
	requireStaged(4, true)
	require.NoError(t, c.Admit(t.Context(), 4))
	requireStaged(4, false)
	require.EqualValues(t, 9, extpb.Store(c.View().Store(4).Meta).Position())
	start(4, true)
	requireStaged(4, false)

	start(5, true)
	start(5, false)
	requireStaged(5, false)
	start(1, true)
	requireStaged(1, false)
}
