package node

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	kv "github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/scheduler/server"
)

// patience is for what comes sooner or later, on the slowest of machines.
const patience = 2 * time.Minute

// ownHost is an address of this machine that nobody else is likely to use, so that what
// is closed there finds its port free again.
func ownHost() string {
	if runtime.GOOS != "linux" {
		return "127.0.0.1"
	}
	return fmt.Sprintf("127.%d.%d.%d", 1+rand.IntN(254), rand.IntN(255), 1+rand.IntN(254))
}

// cluster is a real scheduler with three real stores, in this process.
type cluster struct {
	t         *testing.T
	dir       string
	scheduler server.Config
	server    *server.Server
	configs   [3]Config
	nodes     []*Node
	said      bytes.Buffer // by the stores
}

// TestMain runs six tests with a cluster at once, unless -parallel is given. They spend most of their
// time waiting for the timeouts of elections, which a loaded machine needs at full length.
func TestMain(m *testing.M) {
	if err := flag.Set("test.parallel", "6"); err != nil {
		panic(err)
	}
	m.Run()
}

// newCluster makes its test parallel, and skips it in a short run.
func newCluster(t *testing.T) *cluster {
	testlength.SkipIfShort(t)
	t.Parallel()
	c := &cluster{t: t, dir: t.TempDir(), scheduler: server.DefaultConfig()}
	c.scheduler.Lease = server.MaxLease
	c.scheduler.Schedule.NoBalancing()
	host := ownHost()
	c.scheduler.DataDir, c.scheduler.StatusAddr = filepath.Join(c.dir, "scheduler"), ""
	c.scheduler.ClientURLs = "http://" + host + ":0"
	c.startScheduler()
	c.scheduler.ClientURLs = "http://" + c.server.Addr()
	for i := range c.configs {
		c.configs[i] = newConfig(t, c.server.Addr())
		c.configs[i].Server.Addr = host + ":0"
		// The scheduler replaces a replica only after the next heartbeats.
		c.configs[i].RaftStore.StoreHeartbeatInterval, c.configs[i].RaftStore.RegionHeartbeatInterval = quantity.Second, quantity.Second
	}
	t.Cleanup(func() {
		c.closeStores()
		c.closeScheduler()
	})
	c.startStores()
	for i, n := range c.nodes {
		c.configs[i].Server.Addr = n.Addr()
	}
	return c
}

func (c *cluster) startScheduler() {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	var err error
	c.server, err = server.Start(ctx, server.Options{Config: c.scheduler})
	require.NoError(c.t, err)
}

func (c *cluster) closeScheduler() {
	if c.server != nil {
		require.NoError(c.t, c.server.Close(context.Background()))
	}
	c.server = nil
}

// startStores starts them side by side.
func (c *cluster) startStores() { c.startSome(len(c.configs)) }

// startSome starts the first count stores.
func (c *cluster) startSome(count int) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	log := slog.New(slog.NewTextHandler(&c.said, nil))
	nodes, errs := make([]*Node, len(c.configs)), make([]error, len(c.configs))
	var starts sync.WaitGroup
	for i := range count {
		starts.Go(func() { nodes[i], errs[i] = Start(ctx, Options{Config: c.configs[i], Logger: log}) })
	}
	starts.Wait()
	c.nodes = slices.DeleteFunc(nodes, func(n *Node) bool { return n == nil })
	require.NoError(c.t, errors.Join(errs...))
}

func (c *cluster) closeStores() {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	require.NoError(c.t, CloseAll(ctx, c.nodes...))
	c.nodes = nil
}

func (c *cluster) awaitReady() {
	c.t.Helper()
	for _, n := range c.nodes {
		wait.Until(c.t, fmt.Sprintf("store %d is ready", n.StoreID()), n.Ready)
	}
}

// Region and Store make the cluster a driver.Locator that knows what the stores know.
func (c *cluster) Region(context.Context, []byte) (*metapb.Region, *metapb.Peer, error) {
	for _, n := range c.nodes {
		if regions := n.Store().Regions(); len(regions) > 0 {
			return regions[0], nil, nil
		}
	}
	return nil, nil, errors.New("no store has the region")
}

func (c *cluster) RegionBefore(ctx context.Context, key []byte) (*metapb.Region, *metapb.Peer, error) {
	return c.Region(ctx, key)
}

func (c *cluster) Store(_ context.Context, id uint64) (*metapb.Store, error) {
	for _, n := range c.nodes {
		if n.StoreID() == id {
			return &metapb.Store{Id: id, Address: n.Addr()}, nil
		}
	}
	return nil, fmt.Errorf("no store %d", id)
}

// client knows where the region is, and who its stores are.
func (c *cluster) client() *kv.Client {
	k := kv.New(c, kv.Options{ClusterID: c.nodes[0].ClusterID(), Budget: patience})
	c.t.Cleanup(k.Close)
	return k
}

// All stores are restarted while the scheduler is away. They serve, say that they have
// not reached it, and register when it is back.
func TestStoresServeWithoutTheScheduler(t *testing.T) {
	c := newCluster(t)
	c.awaitReady()
	ctx := t.Context()
	require.NoError(t, c.client().Put(ctx, []byte("before"), []byte("1")))
	c.closeStores()
	require.NotContains(t, c.said.String(), "leader transfer incomplete", "stores that end together do not wait for each other to lead")
	c.closeScheduler()

	c.startStores()
	k := c.client()
	require.NoError(t, k.Put(ctx, []byte("after"), []byte("2")))
	for key, want := range map[string]string{"before": "1", "after": "2"} {
		value, found, err := k.Get(ctx, []byte(key))
		require.NoError(t, err)
		require.True(t, found)
		require.Equal(t, want, string(value))
	}
	for _, n := range c.nodes {
		response, err := http.Get("http://" + n.StatusAddr() + "/readyz?verbose")
		require.NoError(t, err)
		text, err := io.ReadAll(response.Body)
		require.NoError(t, err)
		require.NoError(t, response.Body.Close())
		require.Equal(t, http.StatusServiceUnavailable, response.StatusCode)
		require.Contains(t, string(text), "[-]registered: the scheduler is not reached")
	}

	c.startScheduler()
	c.awaitReady()
}

// The scheduler is new and waits for the first region's leader, who needs another store. The
// store that comes back first does not wait for that: whoever starts one after the other would
// never start the next.
func TestAStoreWithRegionsHasJoined(t *testing.T) {
	c := newCluster(t)
	c.awaitReady()
	c.scheduler.RecoverClusterID = c.server.ClusterID()
	c.closeStores()
	c.closeScheduler()
	c.scheduler.DataDir += "-new"
	c.startScheduler()
	c.startSome(1)
	require.True(t, c.nodes[0].joined.Load())
}

// Three stores come back, each at the address of another, as containers do. A client that
// knew them finds its way. One store less comes back than went.
func TestStoresExchangeAddresses(t *testing.T) {
	c := newCluster(t)
	c.awaitReady()
	k, err := kv.Dial(t.Context(), []string{c.server.Addr()}, nil, kv.Options{Budget: patience})
	require.NoError(t, err)
	t.Cleanup(k.Close)
	require.NoError(t, k.Put(t.Context(), []byte("k"), []byte("1")))
	c.closeStores()

	at := c.configs
	for i := range at {
		c.configs[i].Server.Addr = at[(i+1)%len(at)].Server.Addr
	}
	c.startStores()
	c.awaitReady()
	require.NoError(t, k.Put(t.Context(), []byte("k"), []byte("2")))
	value, _, err := k.Get(t.Context(), []byte("k"))
	require.NoError(t, err)
	require.Equal(t, "2", string(value))
	c.closeStores()

	c.configs[0].Server.Addr, c.configs[1].Server.Addr = c.configs[1].Server.Addr, c.configs[2].Server.Addr
	c.startSome(2)
	require.NoError(t, k.Put(t.Context(), []byte("k"), []byte("3")))
	wait.Until(t, "the store is ready", c.nodes[0].Ready)
}

// A copy of a store's directory is started beside the original, which goes on.
func TestCopyDoesNotRunBesideTheOriginal(t *testing.T) {
	c := newCluster(t)
	c.awaitReady()
	c.closeStores()
	copied := newConfig(t, c.server.Addr())
	require.NoError(t, os.CopyFS(copied.Storage.DataDir, os.DirFS(c.configs[2].Storage.DataDir)))
	c.startStores()
	c.awaitReady()

	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	log := slog.New(slog.NewTextHandler(onText{"waiting for it to exit", cancel}, nil))
	_, err := Start(ctx, Options{Config: copied, Logger: log})
	var runs *RunsAlready
	require.ErrorAs(t, err, &runs)
	require.Equal(t, c.nodes[2].Addr(), runs.Addr)
	require.NoError(t, c.client().Put(t.Context(), []byte("k"), []byte("v")))
	for _, n := range c.nodes {
		require.True(t, n.Ready())
	}
}

// The scheduler that comes back is that of another cluster.
func TestStoresEndWhenTheirClusterIsAnother(t *testing.T) {
	c := newCluster(t)
	c.awaitReady()
	c.closeStores()
	c.closeScheduler()
	c.startStores()
	c.scheduler.DataDir += "-other"
	c.startScheduler()
	for _, n := range c.nodes {
		select {
		case err := <-n.Done():
			require.ErrorAs(t, err, new(*OtherCluster))
		case <-time.After(patience):
			t.Fatalf("store %d goes on", n.StoreID())
		}
	}
}

// Who needs the scheduler: a new store, one without regions, and one that others would
// look for in vain.
func TestWhoCanDoWithoutTheScheduler(t *testing.T) {
	n := &Node{dir: openNew(t)}
	n.config.Server.AdvertiseAddr = "here:1"
	var err error
	n.addresses, err = openAddressBook(n.dir.Dir)
	require.NoError(t, err)
	require.False(t, n.canServeAlone())
	require.NoError(t, n.dir.claim(sample))
	require.NoError(t, n.addresses.Note(&metapb.Store{Id: sample.store, Address: "here:1"}))
	require.False(t, n.canServeAlone())
	require.NoError(t, n.dir.noteRegions(nil))
	require.True(t, n.canServeAlone())
	n.config.Server.AdvertiseAddr = "elsewhere:1"
	require.False(t, n.canServeAlone())
}
