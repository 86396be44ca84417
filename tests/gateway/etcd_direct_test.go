package gateway

import (
	"errors"
	"testing"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/flotillakv/flotilla/backup"
	"github.com/flotillakv/flotilla/etcd/etcdstore"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
	"github.com/flotillakv/flotilla/tests/rig"
)

const onlyForEtcd = "a direct write would damage it"

// addEtcdOfShop creates an etcd keyspace to which the user shop may write.
func (c *securedCluster) addEtcdOfShop(t *testing.T, name string) {
	createEtcdKeyspace(t, c.As("admin"), name)
	c.change(t, c.access.Grant, accessadmin.Request{Grants: []accessadmin.Grant{{User: "shop", Right: "write", Keyspace: name}}})
}

func TestStoresRejectDirectWritesToEtcdKeyspaces(t *testing.T) {
	t.Parallel()
	c := startSecuredCluster(t)
	c.addEtcdOfShop(t, "k8s")
	shop := c.startEtcd(t, "gateway")("shop")
	require.NoError(t, shop.put("pod", 1))

	direct := c.As("shop").KV(client.Options{Keyspace: "k8s"})
	for _, kv := range []*client.Client{
		direct,
		c.As("shop").KV(client.Options{Keyspace: "k8s", AllKeyspaces: true}),
		c.As("admin").KV(client.Options{Keyspace: "k8s"}),
	} {
		for _, key := range []string{"text", "\x01", "\x05pod", "\x06uuid", "\x07", "\x08"} {
			require.ErrorContains(t, errorOnly(kv.Txn().Put(c.ctx, []byte(key), []byte("v"))), onlyForEtcd)
			require.ErrorContains(t, kv.Update(c.ctx, func(tx *client.Tx) error { return tx.Delete([]byte(key)) }), onlyForEtcd)
		}
	}

	tx, err := direct.BeginWith(c.ctx, client.TxOptions{Pessimistic: true})
	require.NoError(t, err)
	_, _, err = tx.GetForUpdate(c.ctx, []byte{1})
	require.ErrorContains(t, err, onlyForEtcd)

	k, err := direct.Keyspace(c.ctx)
	require.NoError(t, err)
	keys, store := keyspace.Txn.Range(k.ID), tikvpb.NewTikvClient(c.As("shop").Dial(c.Addr(rig.StorePort, 0)))
	catalog, err := c.As("shop").Scheduler().Catalog(c.ctx)
	require.NoError(t, err)
	region, err := c.As("shop").Scheduler().GetRegion(c.ctx, catalog.Bound(keys.Start))
	require.NoError(t, err)
	header := &kvrpcpb.Context{
		ApiVersion: kvrpcpb.APIVersion_V2, RegionId: region.Meta.Id, RegionEpoch: region.Meta.RegionEpoch, Peer: region.Leader,
	}

	deleted, err := store.KvDeleteRange(c.ctx, &kvrpcpb.DeleteRangeRequest{Context: header, StartKey: keys.Start, EndKey: keys.End})
	require.NoError(t, err)
	require.Contains(t, deleted.Error, onlyForEtcd)
	destroyed, err := store.UnsafeDestroyRange(c.ctx,
		&kvrpcpb.UnsafeDestroyRangeRequest{Context: header, StartKey: keys.Start, EndKey: keys.End})
	require.NoError(t, err)
	require.Contains(t, destroyed.Error, onlyForEtcd)

	shop.awaitCount("pod", 1)
}

func TestUsersImportAndRestoreEtcdKeyspaces(t *testing.T) {
	t.Parallel()
	c := startSecuredCluster(t)
	c.addEtcdOfShop(t, "source")
	c.addEtcdOfShop(t, "k8s")
	source := c.As("shop").KV(client.Options{Keyspace: "source"})

	// The second import deletes the rows of the first.
	var imported *etcdstore.Import
	var err error
	for _, prefix := range []string{"abandoned", "pod"} {
		imported, err = etcdstore.BeginImport(c.ctx, source)
		require.NoError(t, err)
		for i := range byte(5) {
			require.NoError(t, imported.AddKey(c.ctx, &mvccpb.KeyValue{Key: append([]byte(prefix), i), Value: make([]byte, 1<<20)}))
		}
	}
	require.NoError(t, errors.Join(imported.Finish(c.ctx, 10), errorOnly(etcdstore.Restart(c.ctx, source))))

	// Only an administrator's tools can still write a foreign row.
	foreign := []byte("\x06uuid")
	require.ErrorContains(t, errorOnly(source.Txn().Put(c.ctx, foreign, foreign)), onlyForEtcd)
	tool := c.As("admin").KV(client.Options{Keyspace: "source", AllKeyspaces: true})
	require.NoError(t, errorOnly(tool.Txn().Put(c.ctx, foreign, foreign)))

	var notes string
	dir, o := t.TempDir(), backup.Options{StateDir: t.TempDir(), Notify: func(text string) { notes += text }}
	require.NoError(t, errorOnly(backup.Create(c.ctx, c.backupAs("admin"), dir, backup.CreateOptions{Options: o, Keyspace: "source"})))
	require.NoError(t, errorOnly(backup.Restore(c.ctx, c.backupAs("shop"), dir, backup.RestoreOptions{Options: o, Keyspace: "k8s"})))
	require.Contains(t, notes, "were not written through etcd's API: 1")

	shop := c.startEtcd(t, "gateway")("shop")
	shop.awaitCount("pod\x04", 1)
	shop.awaitCount("abandoned", 0)
}
