package testcluster_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/testcluster"
)

func TestAppNamesWhatIsInTheWay(t *testing.T) {
	t.Parallel()
	r := &recorder{TB: t}
	cluster := testcluster.Start(r, testcluster.Stores(1))
	cluster.KeyspaceOfKind("both", "both")
	r.requireFatal("is not only for transactions", func() { cluster.App("both") })
	r.requireFatal("name", func() { cluster.App("no spaces") })
}

func TestAnAppIsTransactionalAndAimsFaultsAtItsKeys(t *testing.T) {
	t.Parallel()
	ctx, cluster := t.Context(), testcluster.Start(t)
	app, key := cluster.App("shop"), []byte("order/1")
	keyspace, err := app.Client().Keyspace(ctx)
	require.NoError(t, err)
	require.Equal(t, kind.Transactional, keyspace.Kind)

	app.Split(key)
	position := mvcc.EncodeKey(slices.Concat(keyspace.TxnPrefix, key))
	region, err := schedulerOf(t, cluster).GetRegion(ctx, position)
	require.NoError(t, err)
	require.Equal(t, position, region.Meta.StartKey)

	// Each store leads the key in turn, while the leaders of the other regions stay.
	api := adminOf(t, cluster)
	for store := uint64(1); store <= 3; store++ {
		wait.Passes(t, func(check *assert.CollectT) {
			// The outcome of the transfer shows in the leader.
			_, _, _ = api.AddOperator(ctx, admin.OperatorRequest{Name: "transfer-leader", Region: region.Meta.Id, ToStore: store})
			assert.Equal(check, testcluster.Member(store), app.Leader(key))
		})
	}

	require.NoError(t, app.Client().Put(ctx, key, []byte("paid")))
	value, _, err := cluster.App("shop").Client().Txn().Get(ctx, key)
	require.NoError(t, err)
	require.Equal(t, "paid", string(value))
}
