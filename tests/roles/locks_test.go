package roles

import (
	"errors"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/errorpb"
	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

// To end a lock that is not a primary lock, a store is a client of the scheduler and of the stores,
// with its own certificate.
func TestAStoreEndsLocksThatNameEachOther(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	ctx, files := c.context(), c.certs.Config("client")
	config, err := files.HTTPClientConfig()
	require.NoError(t, err)
	s, err := scheduler.New(ctx, c.endpoints(), scheduler.Options{TLS: &files})
	require.NoError(t, err)
	defer s.Close()
	stores := map[string]tikvpb.TikvClient{}
	for i := range size {
		stores[c.addr(storePort, i)] = tikvpb.NewTikvClient(caller{tls: config}.dial(t, c.addr(storePort, i)))
	}

	// atLeader repeats a request to the leader of the only region until it has no error.
	atLeader := func(send func(tikvpb.TikvClient, *kvrpcpb.Context) error) {
		wait.Passes(t, func(t *assert.CollectT) {
			r, err := s.GetRegion(ctx, nil)
			require.NoError(t, err)
			require.True(t, r != nil && r.Leader != nil, "the region has no leader")
			store, err := s.GetStore(ctx, r.Leader.StoreId)
			require.NoError(t, err)
			require.NoError(t, send(stores[store.Address], &kvrpcpb.Context{RegionId: r.Meta.Id, RegionEpoch: r.Meta.RegionEpoch, Peer: r.Leader}))
		})
	}

	kv, err := c.dial(ctx)
	require.NoError(t, err)
	defer kv.Close()
	now, err := kv.Now(ctx)
	require.NoError(t, err)
	start := uint64(now) - uint64(time.Minute.Milliseconds())<<18 // so the locks have expired
	for key, primary := range map[string]string{"a": "z", "z": "a"} {
		atLeader(func(store tikvpb.TikvClient, to *kvrpcpb.Context) error {
			answer, err := store.KvPrewrite(ctx, &kvrpcpb.PrewriteRequest{
				Context: to, Mutations: []*kvrpcpb.Mutation{{Key: []byte(key)}}, PrimaryLock: []byte(primary), StartVersion: start, LockTtl: 100,
			})
			return failure(err, answer.GetRegionError(), answer.GetErrors()...)
		})
	}
	atLeader(func(store tikvpb.TikvClient, to *kvrpcpb.Context) error {
		answer, err := store.KvCheckTxnStatus(ctx, &kvrpcpb.CheckTxnStatusRequest{
			Context: to, PrimaryKey: []byte("z"), LockTs: start, CurrentTs: uint64(now), VerifyIsPrimary: true,
		})
		return failure(err, answer.GetRegionError(), answer.GetError())
	})
	for l, err := range kv.Locks(ctx, nil, nil, now) {
		require.NoError(t, err)
		t.Errorf("key %s is still locked", l.Key)
	}
	require.Zero(t, keys(t, kv, "", ""))
}

// failure joins the errors of a call and of its response.
func failure(err error, region *errorpb.Error, keys ...*kvrpcpb.KeyError) error {
	if region != nil {
		err = errors.Join(err, errors.New(region.String()))
	}
	for _, key := range keys {
		if key != nil {
			err = errors.Join(err, errors.New(key.String()))
		}
	}
	return err
}
