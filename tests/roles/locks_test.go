package roles

import (
	"errors"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/errorpb"
	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/client"
)

// To end a lock that is not a primary lock, a store is a client of the scheduler and of the stores,
// with its own certificate.
func TestAStoreEndsLocksThatNameEachOther(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	ctx, user := c.context(), c.As("client")
	router, kv := user.Router(), user.KV(client.Options{})

	now, err := kv.Now(ctx)
	require.NoError(t, err)
	start := uint64(now) - uint64(time.Minute.Milliseconds())<<18 // so the locks have expired
	for key, primary := range map[string]string{"a": "z", "z": "a"} {
		router.AtLeader(key, func(store tikvpb.TikvClient, to *kvrpcpb.Context) error {
			answer, err := store.KvPrewrite(ctx, &kvrpcpb.PrewriteRequest{
				Context: to, Mutations: []*kvrpcpb.Mutation{{Key: []byte(key)}}, PrimaryLock: []byte(primary), StartVersion: start, LockTtl: 100,
			})
			return failure(err, answer.GetRegionError(), answer.GetErrors()...)
		})
	}
	router.AtLeader("z", func(store tikvpb.TikvClient, to *kvrpcpb.Context) error {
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
