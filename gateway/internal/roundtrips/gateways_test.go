package roundtrips

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/flotillakv/flotilla/etcd/etcdstore"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

// gateways are three hosts that serve etcd's data model from one keyspace.
type gateways struct {
	*cluster
	t     *testing.T
	hosts []*host
}

type host struct {
	addr               string
	running            atomic.Pointer[process]
	toCluster, toPeers valve
	trap               atomic.Pointer[trap]
}

type process struct {
	*etcdstore.Store
	peers *etcdstore.Peers
	ctx   context.Context
	kill  func()
}

// valve holds up the bytes of some connections while it is closed.
type valve struct {
	opens  atomic.Int64
	narrow atomic.Bool // it lets narrowBytes be read in each round trip
}

const narrowBytes = 1 << 10

func (v *valve) closeFor(d time.Duration) { v.opens.Store(time.Now().Add(d).UnixNano()) }
func (v *valve) remaining() time.Duration { return time.Until(time.Unix(0, v.opens.Load())) }

type valvedConn struct {
	net.Conn
	valve *valve
	ctx   context.Context
	stop  func()
}

func (v *valve) wrap(ctx context.Context, c net.Conn) net.Conn {
	ctx, stop := context.WithCancel(ctx)
	context.AfterFunc(ctx, func() { _ = c.Close() })
	return &valvedConn{c, v, ctx, stop}
}

func (c *valvedConn) await() error {
	for c.valve.remaining() > 0 && c.ctx.Err() == nil {
		select {
		case <-time.After(c.valve.remaining()):
		case <-c.ctx.Done():
		}
	}
	return c.ctx.Err()
}

func (c *valvedConn) Read(p []byte) (int, error) {
	if c.valve.narrow.Load() {
		pass(roundTrip)
		p = p[:min(len(p), narrowBytes)]
	}

	n, err := c.Conn.Read(p)
	if c.await() != nil {
		return 0, net.ErrClosed
	}
	return n, err
}

func (c *valvedConn) Write(p []byte) (int, error) {
	if c.await() != nil {
		return 0, net.ErrClosed
	}
	return c.Conn.Write(p)
}

func (c *valvedConn) Close() error {
	c.stop()
	return nil
}

type unlimited struct{}

func (unlimited) TryHold(int) bool { return true }
func (unlimited) End()             {}

func startGateways(t *testing.T, c *cluster) *gateways {
	require.NoError(t, etcdstore.Create(t.Context(), c.kv))

	g := &gateways{cluster: c, t: t}
	for i := range 3 {
		g.hosts = append(g.hosts, &host{addr: fmt.Sprintf("gateway-%d:1", i)})
	}
	for _, h := range g.hosts {
		g.start(h)
		t.Cleanup(func() { h.running.Load().kill() })
	}

	c.distant.Store(true)
	t.Cleanup(func() { c.distant.Store(false) })
	pass(5 * time.Second)
	return g
}

func (g *gateways) start(h *host) {
	ctx, cancel := context.WithCancel(context.Background())
	dial := func(dialing context.Context, addr string) (net.Conn, error) {
		c, err := g.dial(dialing, addr)
		if err != nil {
			return nil, err
		}
		return h.toCluster.wrap(ctx, c), nil
	}

	options := []grpc.DialOption{
		grpc.WithContextDialer(dial), grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithChainStreamInterceptor(g.weather.onCalls, h.onCalls),
	}
	pd, err := scheduler.Open([]string{schedulerAddr}, scheduler.Options{DialOptions: options})
	require.NoError(g.t, err)
	kv := client.New(client.Scheduler(pd), client.Options{DialOptions: options, Protocol: g.protocol})

	p := &process{ctx: ctx}
	p.peers = etcdstore.NewPeers(etcdstore.PeerOptions{
		Addr:  h.addr,
		Dial:  func(_ context.Context, addr string) (io.ReadWriteCloser, error) { return g.connect(ctx, h, addr) },
		Admit: func(string, int) etcdstore.Admission { return unlimited{} },
	})
	p.Store = etcdstore.Open(etcdstore.Options{Client: kv, Peers: p.peers, CacheBytes: 1 << 20})
	p.kill = func() {
		cancel()
		p.Close()
		go func() { // the client first tries in vain to end its transactions
			kv.Close()
			pd.Close()
		}()
	}
	h.running.Store(p)
}

func (g *gateways) connect(ctx context.Context, from *host, addr string) (io.ReadWriteCloser, error) {
	to := g.hosts[slices.IndexFunc(g.hosts, func(h *host) bool { return h.addr == addr })]
	p := to.running.Load()
	if p == nil || p.ctx.Err() != nil {
		return nil, errors.New("connection refused")
	}

	near, far := net.Pipe()
	near, _ = g.delay(near, nil)
	far, _ = g.delay(far, nil)
	go p.peers.Serve(p.ctx, to.toPeers.wrap(p.ctx, g.weather.onLink(far, false)))
	return from.toPeers.wrap(ctx, g.weather.onLink(near, true)), nil
}

// roles returns the sequencer and the other hosts, once they agree.
func (g *gateways) roles() (sequencer *host, others []*host) {
	wait.Until(g.t, "the keyspace has one sequencer", func() bool {
		others = nil
		for _, h := range g.hosts {
			if h.running.Load().Stats().Sequencer {
				sequencer = h
			} else {
				others = append(others, h)
			}
		}
		return len(others) == len(g.hosts)-1
	})
	return sequencer, others
}

func (g *gateways) total() (sum etcdstore.Stats) {
	for _, h := range g.hosts {
		s := h.running.Load().Stats()
		sum.Rounds, sum.Commits, sum.Conflicts = sum.Rounds+s.Rounds, sum.Commits+s.Commits, sum.Conflicts+s.Conflicts
	}
	return sum
}

func (h *host) put(ctx context.Context, key string, lease int64) (*pb.PutResponse, error) {
	return h.running.Load().Put(ctx, &pb.PutRequest{Key: []byte(key), Lease: lease, PrevKv: true})
}

// A fault takes the sequencer away, and returns when its host works again.
type fault struct {
	name   string
	pause  time.Duration // the longest for the writes through other gateways
	strike func(*gateways, *host)
}

const cutTime = 8 * time.Second

var faults = []fault{
	{"stopped", 500 * time.Millisecond, func(g *gateways, h *host) {
		h.running.Load().peers.Leave(g.t.Context())
		h.running.Load().kill()
		g.start(h)
	}},
	{"killed", time.Second, func(g *gateways, h *host) {
		h.running.Load().kill()
		pass(time.Second)
		g.start(h)
	}},
	{"cut off from everything", 3 * time.Second, func(_ *gateways, h *host) {
		h.toCluster.closeFor(cutTime)
		h.toPeers.closeFor(cutTime)
		pass(cutTime)
	}},
	{"cut off from the cluster", 7 * time.Second, func(_ *gateways, h *host) {
		h.toCluster.closeFor(cutTime)
		pass(cutTime)
	}},
	{"cut off from the gateways", 3 * time.Second, func(_ *gateways, h *host) {
		h.toPeers.closeFor(cutTime)
		pass(cutTime)
	}},
}
