package keyspaces

import (
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/node"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
	"github.com/flotillakv/flotilla/scheduler/server"
	"github.com/flotillakv/flotilla/tests/rig"
)

// catalogRig is a cluster with short intervals, whose scheduler can be lost.
type catalogRig struct {
	*rig.Cluster // nil if the cluster consists of processes

	t         *testing.T
	endpoints []string
	api       *admin.Client
	spaces    *keyspaceadmin.Client
}

func startCatalogRig(t *testing.T, stores int, adjust func(*node.Config)) *catalogRig {
	testlength.SkipIfShort(t)
	t.Parallel()
	c := rig.Start(t, rig.Options{
		Stores:          stores,
		AdjustScheduler: func(o *server.Options) { o.Config.GC.Enable = false },
		AdjustStore: func(_ int, o *node.Options) {
			o.Config.Storage.Engine = node.Pebble
			o.Config.RaftStore.SplitCheckInterval = quantity.Second / 5
			o.Config.RaftStore.StoreHeartbeatInterval = quantity.Second
			o.Config.RaftStore.HibernateAfter = quantity.Second / 5
			if adjust != nil {
				adjust(&o.Config)
			}
		},
	})

	api := rig.Plaintext(t, c.Endpoints()...).Admin()
	return &catalogRig{Cluster: c, t: t, endpoints: c.Endpoints(), api: api, spaces: keyspaceadmin.New(api)}
}

// replaceScheduler returns the first list of keyspaces that the replacement shows.
func (c *catalogRig) replaceScheduler() (list *keyspaceadmin.List) {
	c.ReplaceScheduler()
	wait.Until(c.t, "the scheduler knows the keyspaces", func() bool {
		var err error
		list, _, err = c.spaces.List(c.t.Context())
		return err == nil
	})
	return list
}

func (c *catalogRig) dial(name string) *client.Client {
	return rig.Plaintext(c.t, c.endpoints...).KV(client.Options{Keyspace: name, Budget: time.Minute})
}

func (c *catalogRig) create(req keyspaceadmin.CreateRequest) *client.Client {
	_, _, err := c.spaces.Create(c.t.Context(), req)
	require.NoError(c.t, err)
	return c.dial(req.Name)
}

func (c *catalogRig) drop(name string) {
	_, _, err := c.spaces.Drop(c.t.Context(), name, keyspaceadmin.DropRequest{Now: true})
	require.NoError(c.t, err)
	c.awaitDeletion(name)
}

func (c *catalogRig) awaitDeletion(name string) {
	wait.Passes(c.t, func(t *assert.CollectT) {
		k, _, err := c.spaces.Show(c.t.Context(), name)
		require.ErrorContains(t, err, "not found", "%+v", k)
		list, _, err := c.spaces.List(c.t.Context())
		require.NoError(t, err)
		require.Empty(t, list.Unconfirmed)
	})
}

func (c *catalogRig) commit(kv *client.Client, key string) {
	require.NoError(c.t, kv.Update(c.t.Context(), func(tx *client.Tx) error { return tx.Put([]byte(key), []byte("v")) }))
}

func (c *catalogRig) committed(kv *client.Client) (keys []string) {
	require.NoError(c.t, kv.View(c.t.Context(), func(tx *client.Tx) error {
		for p, err := range tx.Range(c.t.Context(), client.Scan{}) {
			if err != nil {
				return err
			}
			keys = append(keys, string(p.Key))
		}
		return nil
	}))
	return keys
}

// regionAt returns the region of a key on the first store.
func (c *catalogRig) regionAt(key []byte) *metapb.Region {
	return c.Stores[0].Store().RegionFor(mvcc.EncodeKey(key))
}

// atStore repeats a call of the first store until it succeeds.
func (c *catalogRig) atStore(key string, call func(tikvpb.TikvClient, *kvrpcpb.Context) bool) {
	conn := rig.Plaintext(c.t).Dial(c.Stores[0].Addr())
	wait.Until(c.t, "the store serves the call", func() bool {
		r := c.regionAt([]byte(key))
		return call(tikvpb.NewTikvClient(conn), &kvrpcpb.Context{RegionId: r.GetId(), RegionEpoch: r.GetRegionEpoch()})
	})
}

// prewrite locks keys for an hour. The first is the primary key.
func (c *catalogRig) prewrite(kv *client.Client, keys ...string) {
	start, err := kv.Now(c.t.Context())
	require.NoError(c.t, err)
	for _, key := range keys {
		c.atStore(key, func(store tikvpb.TikvClient, header *kvrpcpb.Context) bool {
			resp, err := store.KvPrewrite(c.t.Context(), &kvrpcpb.PrewriteRequest{
				Context: header, Mutations: []*kvrpcpb.Mutation{{Key: []byte(key), Value: []byte("v")}},
				PrimaryLock: []byte(keys[0]), StartVersion: uint64(start), LockTtl: 3_600_000,
			})
			return err == nil && resp.RegionError == nil && len(resp.Errors) == 0
		})
	}
}

func (c *catalogRig) commitPrimary(kv *client.Client, key string) {
	h, err := kv.History(c.t.Context(), []byte(key))
	require.NoError(c.t, err)
	now, err := kv.Now(c.t.Context())
	require.NoError(c.t, err)
	c.atStore(key, func(store tikvpb.TikvClient, header *kvrpcpb.Context) bool {
		resp, err := store.KvCommit(c.t.Context(), &kvrpcpb.CommitRequest{Context: header, Keys: [][]byte{[]byte(key)}, StartVersion: uint64(h.Lock.Start), CommitVersion: uint64(now)})
		return err == nil && resp.RegionError == nil && resp.Error == nil
	})
}
