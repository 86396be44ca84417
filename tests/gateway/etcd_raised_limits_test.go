package gateway

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	etcdpb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"

	"github.com/flotillakv/flotilla/gateway"
	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/tests/rig"
)

// putAll puts keys in one transaction.
func (u *etcdUser) putAll(prefix string, keys, size int) error {
	txn := new(etcdpb.TxnRequest)
	for i := range keys {
		put := &etcdpb.PutRequest{Key: fmt.Append(nil, prefix, i), Value: make([]byte, size)}
		txn.Success = append(txn.Success, &etcdpb.RequestOp{Request: &etcdpb.RequestOp_RequestPut{RequestPut: put}})
	}
	return errorOnly(u.Txn(u.ctx, txn))
}

func TestStoredEtcdLimits(t *testing.T) {
	t.Parallel()
	scheduler := rig.Start(t, rig.Options{}).Endpoints()[0]
	admin := rig.Plaintext(t, scheduler)
	createEtcdKeyspace(t, admin, "k")
	store := func(ops, bytes any) error {
		values := map[string]any{"etcd.max-txn-ops": ops, "etcd.max-request-bytes": bytes}
		return errorOnly(admin.Admin().ChangeSettings(t.Context(), values))
	}

	require.ErrorContains(t, store(200, "16MiB"), "more than 15MiB")
	require.NoError(t, store(200, "3MiB"))
	u := startGateway(t, scheduler, withEtcd("k")).etcd("k")
	assert.NoError(t, u.putAll("a", 200, 14<<10), "a new gateway has the limits at once")
	assert.ErrorIs(t, u.putAll("a", 201, 1), rpctypes.ErrGRPCTooManyOps)
	assert.ErrorIs(t, u.put("a", 3<<20), rpctypes.ErrGRPCRequestTooLarge)

	require.NoError(t, store(nil, nil))
	wait.Until(t, "the defaults apply again", func() bool { return u.putAll("a", 129, 1) != nil })
}

func TestTheHighestEtcdLimits(t *testing.T) {
	testlength.SkipIfShort(t)
	t.Parallel()
	scheduler := rig.Start(t, rig.Options{}).Endpoints()[0]
	createEtcdKeyspace(t, rig.Plaintext(t, scheduler), "k")
	large := grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(64 << 20))
	patient := func(o *gateway.Options) { o.Timeout = 2 * time.Minute }

	// Another gateway has the default limits, and is busy.
	low := startGateway(t, scheduler, withEtcd("k"), patient).etcd("k", large)
	require.NoError(t, low.put("a", 1))
	busy, rest := context.WithCancel(low.ctx)
	var writer sync.WaitGroup
	defer writer.Wait()
	defer rest()
	writer.Go(func() {
		for busy.Err() == nil && assert.NoError(t, low.put("a", 1)) {
		}
	})

	u := startGateway(t, scheduler, withEtcd("k"), patient, func(o *gateway.Options) {
		o.Etcd[0].Limits = gateway.EtcdLimits{MaxTxnOps: 100_000, MaxRequestBytes: 15 << 20}
	}).etcd("k")
	watch := low.watch("big0")

	require.NoError(t, u.putAll("forwarded", 1000, 3<<10))
	for range 2 { // the second entry also has the previous values
		require.NoError(t, u.putAll("big", 3, 5<<20-1<<10))
		resp, err := watch.Recv()
		require.NoError(t, err)
		require.Len(t, resp.Events[0].Kv.Value, 5<<20-1<<10)
	}
	require.NoError(t, u.putAll("many", 100_000, 1))

	const largestValue = 6<<20 - 1<<10
	require.NoError(t, u.put("value", largestValue))
	expectStatus(t, u.put("value", largestValue+1), codes.InvalidArgument, "a value can be up to")

	// Writes would stop before the end of these if the earlier ones could not be folded.
	rest()
	for i := range 6 {
		require.NoError(t, u.put("value", largestValue-i))
	}
	later := startGateway(t, scheduler, withEtcd("k"), patient).etcd("k", large)
	later.awaitCount("big", 3)
	later.awaitCount("many", 100_000)
}
