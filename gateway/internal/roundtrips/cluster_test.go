package roundtrips

import (
	"context"
	"fmt"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/flotillakv/flotilla/gateway/internal/core"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/proto/kind"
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
	stores  []*store
	kv      *client.Client
	gateway *core.Service
	weather *weather // disturbs the messages of etcd's gateways; nil if all arrive

	newClient   func() *client.Client
	scheduler   *scheduler.Client
	dialOptions []grpc.DialOption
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
		c.addStore(t, fmt.Sprint("127.0.0.1:", 2+i))
	}
	for _, s := range c.stores {
		s.start(t)
		t.Cleanup(func() { s.kill(t) })
	}
	for _, s := range c.stores {
		wait.Until(t, "a store is ready", s.running.Load().Ready)
	}

	dial := []grpc.DialOption{grpc.WithContextDialer(c.dial), grpc.WithTransportCredentials(insecure.NewCredentials())}
	s, err := scheduler.New(t.Context(), []string{schedulerAddr}, scheduler.Options{DialOptions: dial})
	require.NoError(t, err)
	t.Cleanup(s.Close)
	_, err = s.DecideKind(t.Context(), kind.Transactional)
	require.NoError(t, err)

	c.scheduler, c.dialOptions = s, dial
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

// split divides the first region.
func (c *cluster) split(ctx context.Context) error {
	var borders [][]byte
	for n := 1; n < regions; n++ {
		borders = append(borders, mvcc.EncodeKey(key(n)))
	}
	return c.splitAt(ctx, borders...)
}
