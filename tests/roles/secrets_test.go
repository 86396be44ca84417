package roles

import (
	"sync"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
	"github.com/flotillakv/flotilla/tests/rig"
)

// secretContext addresses the secret's region on a store.
func (c *shared) secretContext(store int) *kvrpcpb.Context {
	r := c.Stores[store].Store().RegionFor(mvcc.EncodeKey([]byte(prefix + secret)))
	return &kvrpcpb.Context{RegionId: r.GetId(), RegionEpoch: r.GetRegionEpoch(), ResourceGroupTag: []byte(secret)}
}

// keepSecretsInUse commits a secret key and value, and lets a request wait for the locked one until the test ends.
func (c *shared) keepSecretsInUse(t *testing.T) {
	ctx, key, files := t.Context(), []byte(prefix+secret), c.Certs.Config("writer")
	kv, err := client.Dial(ctx, c.Endpoints(), &files, client.Options{RawOnly: true})
	require.NoError(t, err)
	defer kv.Close()
	require.NoError(t, kv.Update(ctx, func(tx *client.Tx) error { return tx.Put([]byte(prefix+secret+"2"), key) }))

	var waiters sync.WaitGroup
	t.Cleanup(waiters.Wait)
	for i := range size { // one of them leads
		store := tikvpb.NewTikvClient(c.As("writer").Dial(c.Addr(rig.StorePort, i)))
		waiters.Go(func() {
			for again := time.Tick(50 * time.Millisecond); ctx.Err() == nil; <-again {
				_, _ = store.KvPessimisticLock(ctx, &kvrpcpb.PessimisticLockRequest{ // it times out
					Context: c.secretContext(i), Mutations: []*kvrpcpb.Mutation{{Op: kvrpcpb.Op_PessimisticLock, Key: key}},
					PrimaryLock: key, StartVersion: c.now, ForUpdateTs: c.now,
				})
			}
		})
	}
	wait.Passes(t, func(t *assert.CollectT) {
		waits, _, err := c.api.LockWaits(ctx)
		require.NoError(t, err)
		require.NotEmpty(t, waits.Locks)
	})
}

func (c *shared) everyReplicaFollowsAGrant(t *testing.T) {
	check := func(reads bool) {
		rig.WaitEnforced(t, c.access)
		for i := range size {
			store := tikvpb.NewTikvClient(c.As("neighbour").Dial(c.Addr(rig.StorePort, i)))
			var text string
			wait.Passes(t, func(t *assert.CollectT) {
				scan := &kvrpcpb.ScanRequest{Context: c.secretContext(i), StartKey: []byte(prefix), Limit: 9, Version: c.now}
				scan.Context.ReplicaRead = true
				answer, err := store.KvScan(c.t.Context(), scan)
				require.NoError(t, failure(err, answer.GetRegionError()))
				text = answer.String()
			})
			require.Equal(t, reads, showsSecret(text), "store %d: %s", i, text)
		}
	}
	grant := accessadmin.Request{Grants: []accessadmin.Grant{{User: "neighbour", Right: "read", Keyspace: "a"}}}
	_, _, err := c.access.Grant(t.Context(), grant)
	require.NoError(t, err)
	check(true)
	_, _, err = c.access.Revoke(t.Context(), grant)
	require.NoError(t, err)
	check(false)
}
