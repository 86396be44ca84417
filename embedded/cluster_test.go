package embedded

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/kv/backend/local"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/node"
	"github.com/flotillakv/flotilla/kv/raw"
	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/scheduler/server"
	"github.com/flotillakv/flotilla/tests/process"
)

func start(t *testing.T, o Options) (*Cluster, *client.Client) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if o.AdjustScheduler == nil && o.withDefaults().Schedulers == 1 { // a stall of the machine must not end the term
		o.AdjustScheduler = func(s *server.Options) { s.Config.Lease = server.MaxLease }
	}
	cluster, err := Start(ctx, o)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, cluster.Close(context.Background())) })
	require.NoError(t, cluster.WaitReady(ctx))
	c, err := cluster.Client(ctx)
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return cluster, c
}

// The directory alone is enough to reopen a cluster, although all its ports change.
func TestAClusterReopens(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "new")
	first, c := start(t, Options{Dir: dir, Stores: 2, Engine: node.Pebble})
	require.NoError(t, c.Put(t.Context(), []byte("k"), []byte("v")))
	require.NoError(t, first.Close(t.Context()))

	_, err := Start(t.Context(), Options{Dir: dir, Stores: 1})
	require.ErrorAs(t, err, new(*BadDir))

	second, c := start(t, Options{Dir: dir})
	require.Equal(t, 2, len(second.Stores()))
	value, _, err := c.Get(t.Context(), []byte("k"))
	require.NoError(t, err)
	require.Equal(t, "v", string(value))
}

func TestBadOptionsCreateNothing(t *testing.T) {
	for _, o := range []Options{{Stores: -1}, {Stores: MaxStores + 1}, {Engine: "other"}, {PortOffset: 100}, {FixedPorts: true, PortOffset: 60000}} {
		o.Dir = filepath.Join(t.TempDir(), "new")
		_, err := Start(t.Context(), o)
		require.ErrorAs(t, err, new(*BadOption))
		require.NoDirExists(t, o.Dir)
	}
	_, err := Start(t.Context(), Options{})
	require.ErrorContains(t, err, "directory is not set")
}

// A new cluster on a disk without room for writes says so at once; one that is there
// already comes up, to be read.
func TestNoRoomForANewCluster(t *testing.T) {
	o := Options{Stores: 3, Dir: t.TempDir()}
	has := func(free uint64) func(string) (vfs.DiskUsage, error) {
		return func(string) (vfs.DiskUsage, error) { return vfs.DiskUsage{AvailBytes: free}, nil }
	}
	var refused *BadDir
	require.ErrorAs(t, o.checkSpace(has(200<<20)), &refused)
	require.ErrorContains(t, refused, "has 200MiB free, and a store needs 512MiB")
	require.NoError(t, o.checkSpace(has(512<<20)))
	require.NoError(t, os.Mkdir(storeDir(o.Dir, 0), 0o700))
	require.NoError(t, o.checkSpace(has(200<<20)))
}

// leaderOf returns the index of the store that leads the first region.
func leaderOf(cluster *Cluster) int {
	for i, s := range cluster.Stores() {
		for _, r := range s.Store().Status().Regions {
			if r.Leads {
				return i
			}
		}
	}
	return -1
}

// The leader's store is drained under load: every write is acknowledged, none is
// left open, and the store comes back with all of them.
func TestDrainedStoreLeavesNothingOpen(t *testing.T) {
	testlength.SkipIfShort(t)
	for _, engine := range []string{node.Badger, node.Pebble} {
		t.Run(engine, func(t *testing.T) {
			offset, err := process.FreeOffset(3)
			require.NoError(t, err)
			cluster, _ := start(t, Options{Dir: t.TempDir(), Engine: engine, FixedPorts: true, PortOffset: offset})
			c, err := client.Dial(t.Context(), cluster.Endpoints(), nil, client.Options{RawOnly: true})
			require.NoError(t, err)
			defer c.Close()
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
			defer cancel()
			var (
				writers sync.WaitGroup
				stop    atomic.Bool
				written [8]atomic.Int64
			)
			for w := range written {
				writers.Go(func() {
					for i := int64(1); !stop.Load(); i++ {
						if err := c.Put(ctx, fmt.Appendf(nil, "w%d", w), fmt.Append(nil, i)); err != nil {
							t.Errorf("write %d: %v", i, err)
							return
						}
						written[w].Store(i)
					}
				})
			}
			more := func(n int64) {
				for w := range written {
					for from := written[w].Load(); written[w].Load() < from+n && ctx.Err() == nil && !t.Failed(); {
						time.Sleep(time.Millisecond) //sleep: polls until the deadline
					}
				}
			}
			more(20)
			drained := leaderOf(cluster)
			require.NoError(t, cluster.stores[drained].Swap(nil).Close(ctx))
			more(20)
			require.NoError(t, cluster.StartStore(ctx, drained))
			more(20)
			stop.Store(true)
			writers.Wait()
			require.NoError(t, cluster.WaitReady(ctx))
			s := cluster.Store(drained)
			alone := raw.New(local.New(s.Engine(), local.WholeRange(1, 1, s.StoreID()), s.StoreID()), raw.Options{})
			ref := region.Ref{Region: 1, Epoch: region.Epoch{ConfVer: 1, Version: 1}}
			for w := range written {
				require.NoError(t, poll(ctx, func() bool {
					held, _, err := alone.Get(ctx, ref, "", fmt.Appendf(nil, "w%d", w))
					require.NoError(t, err)
					return string(held) == fmt.Sprint(written[w].Load())
				}))
			}
		})
	}
}

func TestAClusterRunsOnAnotherRaft(t *testing.T) {
	var created atomic.Int32
	_, c := start(t, Options{Dir: t.TempDir(), NewRaft: func(c raft.Config, s raft.Storage) (peer.Raft, error) {
		created.Add(1)
		n, err := raft.New(c, s)
		return struct{ peer.Raft }{n}, err // only the required methods
	}})
	require.NoError(t, c.Put(t.Context(), []byte("k"), []byte("v")))
	value, _, err := c.Get(t.Context(), []byte("k"))
	require.NoError(t, err)
	require.Equal(t, "v", string(value))
	require.GreaterOrEqual(t, created.Load(), int32(3))
}

// When stores stop one by one, the last may hold a proposal that no majority is left to commit.
func TestTheLastStoreStopsWithAPendingWrite(t *testing.T) {
	testlength.SkipIfShort(t)
	cluster, c := start(t, Options{Dir: t.TempDir(), Stores: 2})
	require.NoError(t, c.Put(t.Context(), []byte("k"), nil))
	writing, leave := context.WithTimeout(t.Context(), time.Minute)
	var writer sync.WaitGroup
	defer writer.Wait()
	defer leave()
	writer.Go(func() {
		for c.Put(writing, []byte("k"), nil) == nil {
		}
	})
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	last := leaderOf(cluster)
	require.NoError(t, cluster.Store(1-last).Close(ctx))
	require.NoError(t, cluster.Store(last).Close(ctx))
}

// Elections take too long here to happen, so only a transfer could make another leader.
func TestAKilledStoreTransfersNoLeader(t *testing.T) {
	cluster, c := start(t, Options{Dir: t.TempDir(), Engine: node.Pebble, AdjustStore: func(_ int, o *node.Options) {
		o.Config.RaftStore.ElectionTicks, o.Config.RaftStore.ElectionTicksMax = 1000, 2000
	}})
	require.NoError(t, c.Put(t.Context(), []byte("k"), nil))
	killed := leaderOf(cluster)
	require.NoError(t, cluster.KillStore(t.Context(), killed))
	require.Len(t, cluster.Stores(), 2)
	for _, s := range cluster.Stores() {
		require.EqualValues(t, killed+1, s.Store().Status().Regions[0].LeaderOn)
	}

	require.ErrorContains(t, cluster.KillStore(t.Context(), killed), "no running store")
	require.ErrorContains(t, cluster.StartStore(t.Context(), 3), "no stopped store")
	require.ErrorContains(t, cluster.StartScheduler(t.Context()), "runs already")
	require.NoError(t, cluster.Close(t.Context()))
	require.ErrorIs(t, cluster.StartStore(t.Context(), killed), errClosed)
}
