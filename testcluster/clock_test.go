package testcluster_test

import (
	"context"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/proto/codec"
	"github.com/flotillakv/flotilla/testcluster"
)

func TestAdvanceExpiresValuesAndNothingElse(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Raw())
	require.NoError(t, c.Client().PutTTL(t.Context(), key, []byte("v"), 48*time.Hour))
	c.Advance(47 * time.Hour)
	require.Equal(t, "v", raw.get(t, c, key))
	c.Advance(2 * time.Hour)
	require.Empty(t, raw.get(t, c, key))

	stores, _, err := adminOf(t, c).Stores(t.Context())
	require.NoError(t, err)
	require.Len(t, stores.Stores, 3)
	for _, s := range stores.Stores {
		require.Equal(t, "Up", s.Store.StateName)
	}
}

func TestTimestampsFollowTheClockAcrossARestart(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Stores(1))
	c.Advance(time.Hour)
	for range 2 {
		before := c.Now()
		require.WithinDuration(t, time.Now().Add(time.Hour), before, patience)
		now, err := c.Client().Now(t.Context())
		require.NoError(t, err)
		require.WithinRange(t, now.Time(), before.Truncate(time.Millisecond), c.Now().Add(200*time.Millisecond))
		txn.put(t, c, key, "v")
		c.Kill(testcluster.Scheduler)
		c.Restart(testcluster.Scheduler)
	}
}

func TestAdvanceExpiresLocks(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Stores(1))
	abandonLock(t, c, 5*time.Minute) // no round of garbage collection is due when it expires
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	require.Error(t, txn.write(ctx, c.Client(), key, []byte("blocked")))

	c.Advance(5*time.Minute + time.Second)
	txn.put(t, c, key, "free")
}

// abandonLock prewrites key, as a client does that then dies.
func abandonLock(t *testing.T, c *testcluster.Cluster, ttl time.Duration) {
	t.Helper()
	s := schedulerOf(t, c)
	r, err := s.GetRegion(t.Context(), nil)
	require.NoError(t, err)
	store, err := s.GetStore(t.Context(), r.Meta.Peers[0].StoreId)
	require.NoError(t, err)
	start, err := c.Client().Now(t.Context())
	require.NoError(t, err)
	conn, err := network.Dial(store.Address, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithDefaultCallOptions(codec.CallOption()))
	require.NoError(t, err)
	defer conn.Close()
	response, err := tikvpb.NewTikvClient(conn).KvPrewrite(t.Context(), &kvrpcpb.PrewriteRequest{
		Context:     &kvrpcpb.Context{RegionId: r.Meta.Id, RegionEpoch: r.Meta.RegionEpoch, Peer: r.Meta.Peers[0]},
		Mutations:   []*kvrpcpb.Mutation{{Op: kvrpcpb.Op_Put, Key: key, Value: []byte("abandoned")}},
		PrimaryLock: key, StartVersion: uint64(start), LockTtl: uint64(ttl.Milliseconds()),
	})
	require.NoError(t, err)
	require.Nil(t, response.RegionError)
	require.Empty(t, response.Errors)
}

func TestAdvanceByExactlyTheTTL(t *testing.T) {
	t.Parallel()
	c, key := testcluster.Start(t, testcluster.Stores(1), testcluster.Raw()), []byte("key")
	require.NoError(t, c.Client().PutTTL(t.Context(), key, nil, time.Hour))

	c.Advance(time.Hour)
	_, found, err := c.Client().Get(t.Context(), key)
	require.NoError(t, err)
	require.False(t, found)
}
