package roundtrips

import (
	"context"
	"fmt"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/flotillakv/flotilla/gateway/internal/core"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/node"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/raftstore/region"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/scheduler/server"
)

const (
	schedulerAddr = "127.0.0.1:1"
	regions       = 64
)

// key returns a key in the region n modulo regions.
func key(n int) []byte { return fmt.Appendf(nil, "%02d/%03d", n%regions, n) }

type cluster struct {
	network
	stores  []*node.Node
	kv      *client.Client
	gateway *core.Service
	weather *weather // disturbs the messages of etcd's gateways; nil if all arrive

	protocol client.Protocol // of the commits of etcd's gateways

	newClient func() *client.Client
}

// inVirtualTime runs a test with a cluster that has one region.
func inVirtualTime(t *testing.T, test func(*testing.T, *cluster)) {
	// Two collections empty every sync.Pool. Those hold channels of the previous test, which synctest
	// rejects.
	runtime.GC()
	runtime.GC()

	synctest.Test(t, func(t *testing.T) { test(t, start(t)) })
}

func start(t *testing.T) *cluster {
	c := &cluster{}
	t.Cleanup(func() { pass(time.Minute) }) // for the last timers of the servers
	c.startScheduler(t)
	for i := range 3 {
		c.startStore(t, fmt.Sprint("127.0.0.1:", 2+i))
	}
	for _, s := range c.stores {
		wait.Until(t, "a store is ready", s.Ready)
	}

	dial := []grpc.DialOption{grpc.WithContextDialer(c.dial), grpc.WithTransportCredentials(insecure.NewCredentials())}
	s, err := scheduler.New(t.Context(), []string{schedulerAddr}, scheduler.Options{DialOptions: dial})
	require.NoError(t, err)
	t.Cleanup(s.Close)
	_, err = s.DecideKind(t.Context(), kind.Transactional)
	require.NoError(t, err)

	c.newClient = func() *client.Client { return client.New(client.Scheduler(s), client.Options{DialOptions: dial}) }
	c.kv = c.newClient()
	t.Cleanup(c.kv.Close)
	c.gateway = core.New(core.Options{Scheduler: s, Client: client.Options{DialOptions: dial}})
	t.Cleanup(c.gateway.Close)
	return c
}

func (c *cluster) startScheduler(t *testing.T) {
	config := server.DefaultConfig()
	config.DataDir, config.ClientURLs, config.StatusAddr = t.TempDir(), "http://"+schedulerAddr, ""
	config.Schedule.LeaderScheduleLimit, config.Schedule.MergeScheduleLimit = 0, 0

	host := server.Host{Listen: c.listen, Dial: c.dial, NoSync: true}
	s, err := server.Start(t.Context(), server.Options{Config: config, Host: host})
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, s.Close(context.Background())) })
}

func (c *cluster) startStore(t *testing.T, addr string) {
	config := node.DefaultConfig()
	config.Storage.DataDir, config.Storage.ReserveSpace, config.Storage.Engine = t.TempDir(), 0, "pebble"
	config.Storage.MemoryLimit = node.DefaultMemoryLimit(&config, 4)
	config.Server.Addr, config.Server.StatusAddr = addr, ""
	config.PD.Endpoints = []string{schedulerAddr}

	host := node.Host{Listen: c.listen, Dial: c.dial, FS: emptyDisk{vfs.NewMem()}}
	s, err := node.Start(t.Context(), node.Options{Config: config, Host: host})
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, s.Kill(context.Background())) })
	c.stores = append(c.stores, s)
}

// emptyDisk is a file system that always has free space.
type emptyDisk struct{ vfs.FS }

func (emptyDisk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{TotalBytes: 1 << 40, AvailBytes: 1 << 40}, nil
}

// split asks each store to split the first region, which only its leader does.
func (c *cluster) split(ctx context.Context) (err error) {
	var borders [][]byte
	for n := 1; n < regions; n++ {
		borders = append(borders, mvcc.EncodeKey(key(n)))
	}

	for _, s := range c.stores {
		r := s.Store().RegionFor(nil)
		if _, err = s.Store().Split(ctx, region.Ref{Region: r.GetId(), Epoch: region.EpochOf(r)}, borders); err == nil {
			break
		}
	}
	return err
}
