package testcluster_test

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/scheduler/admin"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/testcluster"
)

func schedulerOf(t *testing.T, c *testcluster.Cluster) *scheduler.Client {
	t.Helper()
	s, err := scheduler.New(t.Context(), []string{c.Endpoint()}, scheduler.Options{})
	require.NoError(t, err)
	t.Cleanup(s.Close)
	return s
}

func adminOf(t *testing.T, c *testcluster.Cluster) *admin.Client {
	web := network.HTTPClient(nil)
	t.Cleanup(web.CloseIdleConnections)
	return admin.NewClient("http://"+c.Endpoint(), web.Do)
}

func TestSplitAndLeader(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		data
		bound func([]byte) []byte
	}{"raw": {raw, bytes.Clone}, "transactions": {txn, mvcc.EncodeKey}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := testcluster.Start(t)
			s := schedulerOf(t, c)
			tc.split(c, []byte("t"), []byte("m"), []byte("t")) // unsorted and repeated
			regions, err := s.ScanRegions(t.Context(), nil, nil, 10)
			require.NoError(t, err)
			require.Len(t, regions, 3)
			require.Equal(t, tc.bound([]byte("m")), regions[1].Meta.StartKey)
			require.Equal(t, tc.bound([]byte("t")), regions[2].Meta.StartKey)

			for i, k := range []string{"l", "m", "t"} {
				store := testcluster.Member(i + 1)
				wait.Passes(t, func(check *assert.CollectT) {
					// Its outcome shows in the leader.
					_, _, _ = adminOf(t, c).AddOperator(t.Context(), admin.OperatorRequest{Name: "transfer-leader", Region: regions[i].Meta.Id, ToStore: uint64(store)})
					assert.Equal(check, store, c.Leader([]byte(k)))
				})
				tc.put(t, c, []byte(k), k)
			}
		})
	}
}

// A new replica gets its data in a snapshot.
func TestSnapshotsWorkInMemory(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Stores(4), testcluster.Raw())
	raw.put(t, c, key, "v")
	s := schedulerOf(t, c)
	r, err := s.GetRegion(t.Context(), key)
	require.NoError(t, err)
	stores, err := s.GetAllStores(t.Context())
	require.NoError(t, err)
	var fourth uint64
	for _, store := range stores {
		fourth = max(fourth, store.Id)
	}
	operators := adminOf(t, c)
	for _, request := range []admin.OperatorRequest{
		{Name: "transfer-peer", Region: r.Meta.Id, FromStore: 3, ToStore: fourth},
		{Name: "transfer-leader", Region: r.Meta.Id, ToStore: fourth},
	} {
		wait.Passes(t, func(check *assert.CollectT) {
			_, _, err := operators.AddOperator(t.Context(), request)
			assert.NoError(check, err)
		})
	}
	wait.Until(t, "store 4 leads", func() bool { return c.Leader(key) == 4 })
	require.Equal(t, "v", raw.get(t, c, key))
}
