package keyspaces

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"runtime"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/node"
	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
	"github.com/flotillakv/flotilla/scheduler/server"
	"github.com/flotillakv/flotilla/security"
)

// catalogRig is a cluster with short intervals, whose scheduler can be lost.
type catalogRig struct {
	t         *testing.T
	config    server.Config
	scheduler *server.Server
	endpoints []string
	stores    []*node.Node
	api       *admin.Client
	spaces    *keyspaceadmin.Client
}

func startCatalogRig(t *testing.T, stores int, adjust func(*node.Config)) *catalogRig {
	testlength.SkipIfShort(t)
	t.Parallel()
	c := &catalogRig{t: t, config: server.DefaultConfig()}
	host := "127.0.0.1"
	if runtime.GOOS == "linux" { // no other socket takes a port of this host while the scheduler is away
		host = fmt.Sprintf("127.41.%d.%d", rand.IntN(255), 1+rand.IntN(254))
	}
	c.config.ClientURLs, c.config.StatusAddr, c.config.Replication.MaxReplicas = "http://"+host+":0", "", uint64(stores)
	c.config.GC.Enable = false
	c.startScheduler()
	c.api = admin.NewClient(c.config.ClientURLs, (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Do)
	c.spaces = keyspaceadmin.New(c.api)
	for range stores {
		config := node.DefaultConfig()
		config.Storage.DataDir, config.Storage.Engine, config.Storage.ReserveSpace = t.TempDir(), node.Pebble, 0
		config.Server.Addr, config.Server.StatusAddr, config.PD.Endpoints = "127.0.0.1:0", "", []string{c.scheduler.Addr()}
		config.RaftStore.SplitCheckInterval, config.RaftStore.StoreHeartbeatInterval = quantity.Second/5, quantity.Second
		config.RaftStore.HibernateAfter = quantity.Second / 5
		if adjust != nil {
			adjust(&config)
		}
		n, err := node.Start(t.Context(), node.Options{Config: config})
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, n.Kill(context.Background())) })
		c.stores = append(c.stores, n)
	}
	for _, n := range c.stores {
		wait.Until(t, "the store is ready", n.Ready)
	}
	return c
}

func (c *catalogRig) startScheduler() {
	c.config.DataDir = c.t.TempDir()
	s, err := server.Start(c.t.Context(), server.Options{Config: c.config, Host: server.Host{NoSync: true}})
	require.NoError(c.t, err)
	c.t.Cleanup(func() { require.NoError(c.t, s.Close(context.Background())) })
	c.scheduler, c.endpoints, c.config.ClientURLs = s, []string{s.Addr()}, "http://"+s.Addr()
}

// replaceScheduler returns the first list of keyspaces that the replacement shows.
func (c *catalogRig) replaceScheduler() (list *keyspaceadmin.List) {
	c.config.RecoverClusterID = c.scheduler.ClusterID()
	require.NoError(c.t, c.scheduler.Close(c.t.Context()))
	c.startScheduler()
	wait.Until(c.t, "the scheduler knows the keyspaces", func() bool {
		var err error
		list, _, err = c.spaces.List(c.t.Context())
		return err == nil
	})
	return list
}

func (c *catalogRig) dial(name string) *client.Client {
	kv, err := client.Dial(c.t.Context(), c.endpoints, nil, client.Options{Keyspace: name, Budget: time.Minute})
	require.NoError(c.t, err)
	c.t.Cleanup(kv.Close)
	return kv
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
	return c.stores[0].Store().RegionFor(mvcc.EncodeKey(key))
}

// atStore repeats a call of the first store until it succeeds.
func (c *catalogRig) atStore(key string, call func(tikvpb.TikvClient, *kvrpcpb.Context) bool) {
	conn, err := network.Dial(c.stores[0].Addr(), grpc.WithTransportCredentials(security.Plaintext()))
	require.NoError(c.t, err)
	defer conn.Close()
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
