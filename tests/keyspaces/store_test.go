package keyspaces_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/embedded"
	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/node"
	"github.com/flotillakv/flotilla/proto/codec"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
	"github.com/flotillakv/flotilla/tests/rig"
)

// openStores is a cluster whose stores a test looks into.
type openStores struct {
	*embedded.Cluster
	t   *testing.T
	dir string
}

func startOpenStores(t *testing.T, count int, adjust func(int, *node.Options)) openStores {
	testlength.SkipIfShort(t)
	t.Parallel()
	dir := t.TempDir()

	c := rig.StartEmbedded(t, embedded.Options{Dir: dir, Stores: count, Engine: node.Pebble, AdjustStore: adjust})
	return openStores{c, t, dir}
}

func (c openStores) use(name string) *client.Client {
	api := keyspaceadmin.New(rig.Plaintext(c.t, c.Endpoint()).Admin())
	_, _, _ = api.Create(rig.Context(c.t), keyspaceadmin.CreateRequest{Name: name, Kind: "both"}) // it may exist
	kv, err := c.Keyspace(rig.Context(c.t), name, nil)
	require.NoError(c.t, err)
	c.t.Cleanup(kv.Close)
	return kv
}

func (c openStores) dial(store int) tikvpb.TikvClient {
	conn := rig.Plaintext(c.t).Dial(c.Store(store).Addr(), grpc.WithDefaultCallOptions(codec.CallOption()))
	return tikvpb.NewTikvClient(conn)
}

func (c openStores) contextOf(store int, key []byte) *kvrpcpb.Context {
	r := c.Store(store).Store().RegionFor(mvcc.EncodeKey(key))
	return &kvrpcpb.Context{RegionId: r.GetId(), RegionEpoch: r.GetRegionEpoch(), ApiVersion: kvrpcpb.APIVersion_V2}
}

func (c openStores) hasRawRow(store int, key []byte) bool {
	view := c.Store(store).Engine().Snapshot()
	defer view.Close()
	_, found, err := view.Get(engine.Raw, mvcc.EncodeKey(key))
	require.NoError(c.t, err)
	return found
}

func (c openStores) leads(store int, key []byte) bool {
	p, found := c.Store(store).Store().Progress(c.contextOf(store, key).RegionId)
	return found && p.Leader.GetStoreId() == c.Store(store).StoreID()
}

func rawKeyOf(id uint32, key string) []byte { return append(keyspace.Raw.Prefix(id), key...) }

// probedListener counts the health checks that a store has answered.
type probedListener struct {
	net.Listener
	probes *atomic.Int64
}

type probedConn struct {
	net.Conn
	probes *atomic.Int64
}

func (l probedListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	return probedConn{conn, l.probes}, err
}

func (c probedConn) Write(p []byte) (int, error) {
	const serving = "\x00\x00\x00\x00\x02\x08\x01" // gRPC's prefix, and the response
	c.probes.Add(int64(strings.Count(string(p), serving)))
	return c.Conn.Write(p)
}

// A store was down while the cluster was decided, and returns without reaching the scheduler. It has
// no catalog, as when 0.6.0 has created the first keyspace without it.
func TestStoreThatMissedTheFirstKeyspace(t *testing.T) {
	var cut atomic.Value // the address that store 3 cannot reach
	var probes atomic.Int64
	addr := "127.0.0.1:0"
	if runtime.GOOS == "linux" {
		addr = "127.40.0.3:0" // no other socket takes a port of this host while the store is down
	}
	c := startOpenStores(t, 3, func(i int, o *node.Options) {
		if i != 2 {
			return
		}
		o.Config.Server.Addr = addr
		o.Host.Listen = func(addr string) (net.Listener, error) {
			l, err := net.Listen("tcp", addr)
			return probedListener{l, &probes}, err
		}
		o.Host.Dial = func(ctx context.Context, to string) (net.Conn, error) {
			if cut.Load() == to {
				return nil, errors.New("cut off")
			}
			return new(net.Dialer).DialContext(ctx, "tcp", to)
		}
	})
	addr = c.Store(2).Addr()
	wait.Until(t, "the store can restart without the scheduler", func() bool {
		known, _ := os.ReadFile(filepath.Join(c.dir, "store-3", "ADDRESSES"))
		_, err := os.Stat(filepath.Join(c.dir, "store-3", "REGIONS"))
		return err == nil && strings.Count(string(known), "store ") == 3
	})
	// Otherwise only missing heartbeats show that the store is down, and the creation waits for 20 seconds.
	wait.Until(t, "the scheduler probes the store", func() bool { return probes.Load() >= 2 })
	undecided, err := os.ReadFile(filepath.Join(c.dir, "store-3", "STORE"))
	require.NoError(t, err)
	shop := c.use("shop")
	require.NoError(t, c.KillStore(t.Context(), 2))
	require.NoError(t, os.WriteFile(filepath.Join(c.dir, "store-3", "STORE"), undecided, 0o600))
	require.NoError(t, os.Remove(filepath.Join(c.dir, "store-3", "CATALOG")))
	require.NoError(t, shop.Put(t.Context(), []byte("k"), []byte("v")))
	cut.Store(c.Endpoint())
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	require.NoError(t, c.StartStore(ctx, 2))
	key, store := rawKeyOf(1, "k"), c.dial(2)
	wait.Until(t, "the store catches up", func() bool { return c.hasRawRow(2, key) })
	identity, err := os.ReadFile(filepath.Join(c.dir, "store-3", "STORE"))
	require.NoError(t, err)
	require.Contains(t, string(identity), "kind transactional")

	get := &kvrpcpb.RawGetRequest{Context: c.contextOf(2, key), Key: key}
	get.Context.ReplicaRead = true
	response, err := store.RawGet(t.Context(), get)
	require.NoError(t, err)
	require.Contains(t, response.RegionError.GetMessage(), "waits for the scheduler's catalog", "%v", response)
	cut.Store("")
	wait.Until(t, "the store serves the keyspace", func() bool {
		response, _ := store.RawGet(t.Context(), get)
		return string(response.GetValue()) == "v"
	})

	// It also misses a later keyspace, and leads its regions. The followers then serve the reads.
	require.NoError(t, c.KillStore(ctx, 2))
	kv := c.use("later")
	require.NoError(t, kv.Put(ctx, []byte("k"), []byte("raw")))
	cut.Store(c.Endpoint())
	require.NoError(t, c.StartStore(ctx, 2))
	wait.Until(t, "the store leads the keyspace", func() bool {
		for i := range 2 {
			c.Store(i).Store().TransferLeaders(ctx, c.Store(1-i).StoreID())
		}
		return c.leads(2, keyspace.Raw.Prefix(2))
	})

	sum, err := kv.Checksum(ctx, nil, nil)
	require.NoError(t, err)
	require.EqualValues(t, 1, sum.Pairs)
	pairs, err := kv.Scan(ctx, client.Scan{Limit: 2})
	require.NoError(t, err)
	require.Len(t, pairs, 1)
}

// burst sends enough requests at once for a split by load. A wait pauses too long between its
// attempts to reach that rate with single requests.
func burst(request func() error) error {
	var group errgroup.Group
	for range 64 {
		group.Go(request)
	}
	return group.Wait()
}

func TestStoreSplitsRawKeyspacesAtEncodedKeys(t *testing.T) {
	c := startOpenStores(t, 1, func(_ int, o *node.Options) {
		o.Config.Regions.SplitKeys = 1000
		o.Config.Split = node.SplitConfig{QPSThreshold: 20, WriteQPSThreshold: 20}
		o.Config.RaftStore.SplitCheckInterval, o.Config.RaftStore.LoadSplitWindow = 100*quantity.Millisecond, quantity.Second
	})
	ctx, store := t.Context(), c.dial(0)
	var pairs []client.Pair
	var keys [][]byte
	for i := range 3000 {
		keys = append(keys, fmt.Appendf(nil, "a-long-shared-beginning-%d", i))
		pairs = append(pairs, client.Pair{Key: keys[i], Value: []byte("v")})
	}
	for id, way := range []struct {
		name string
		act  func(kv *client.Client, id uint32) error
	}{
		{"size", func(kv *client.Client, _ uint32) error { return kv.BatchPut(ctx, pairs, 0) }},
		{"reads", func(kv *client.Client, _ uint32) error {
			return burst(func() error { _, err := kv.BatchGet(ctx, keys[:101]); return err })
		}},
		{"writes", func(kv *client.Client, _ uint32) error {
			return burst(func() error { return kv.BatchPut(ctx, pairs[:20], 0) })
		}},
		{"request", func(_ *client.Client, id uint32) error {
			key := rawKeyOf(id, "middle")
			_, err := store.SplitRegion(ctx, &kvrpcpb.SplitRegionRequest{Context: c.contextOf(0, key), SplitKeys: [][]byte{key}, IsRawKv: true})
			return err
		}},
	} {
		kv, id := c.use(way.name), uint32(id+1)
		wait.Until(t, "a split by "+way.name, func() bool {
			return way.act(kv, id) == nil && c.contextOf(0, rawKeyOf(id, "")).RegionId != c.contextOf(0, rawKeyOf(id, "z")).RegionId
		})
	}
	for _, r := range c.Store(0).Store().Regions() {
		require.True(t, len(r.StartKey) == 0 || mvcc.IsEncodedKey(r.StartKey), "%q", r.StartKey)
	}
}

func TestStoreExpiresAndRescuesRawRowsOfAKeyspace(t *testing.T) {
	c := startOpenStores(t, 1, func(_ int, o *node.Options) { o.Config.GC.Poll = 50 * quantity.Millisecond })
	kv := c.use("cache")
	require.NoError(t, kv.Put(t.Context(), []byte("lasting"), []byte("v")))
	require.NoError(t, kv.PutTTL(t.Context(), []byte("brief"), []byte("v"), time.Second))
	require.True(t, c.hasRawRow(0, rawKeyOf(1, "lasting")))
	wait.Until(t, "the expired row is deleted", func() bool { return !c.hasRawRow(0, rawKeyOf(1, "brief")) })

	o := node.FsckOptions{Dir: filepath.Join(c.dir, "store-1"), Scratch: t.TempDir(), Region: c.contextOf(0, rawKeyOf(1, "")).RegionId}
	require.NoError(t, c.Close(t.Context()))
	var rows []string
	require.NoError(t, node.Rows(t.Context(), o, func(key, value []byte) error {
		rows = append(rows, string(key), string(value))
		return nil
	}))
	require.Equal(t, []string{"r\x00\x00\x01lasting", "v"}, rows)
}

func TestStoreDestroysOnlyWhatItsCallerSees(t *testing.T) {
	c := startOpenStores(t, 1, nil)
	ctx, key := t.Context(), []byte("k")
	outside, err := c.Client(ctx)
	require.NoError(t, err)
	defer outside.Close()
	clients := []*client.Client{c.use("one"), c.use("two"), outside}
	for _, kv := range clients {
		require.NoError(t, kv.Update(ctx, func(tx *client.Tx) error { return tx.Put(key, key) }))
	}
	destroy := func(v kvrpcpb.APIVersion, r keyspace.Range) (left [3]bool) {
		response, err := c.dial(0).UnsafeDestroyRange(ctx, &kvrpcpb.UnsafeDestroyRangeRequest{
			Context: &kvrpcpb.Context{ApiVersion: v}, StartKey: r.Start, EndKey: r.End,
		})
		require.NoError(t, err)
		require.Empty(t, response.Error)
		for i, kv := range clients {
			require.NoError(t, kv.View(ctx, func(tx *client.Tx) (err error) { _, left[i], err = tx.Get(ctx, key); return err }))
		}
		return left
	}
	require.Equal(t, [3]bool{false, true, true}, destroy(kvrpcpb.APIVersion_V2, keyspace.Txn.Range(1)))
	require.Equal(t, [3]bool{false, true, false}, destroy(kvrpcpb.APIVersion_V1, keyspace.Range{Start: []byte("a"), End: []byte("z")}))
}
