package roundtrips

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/etcd/etcdstore"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/pb/sequencerpb"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

const keyspaceName = "etcd"

// gateways are three hosts that serve etcd's data model from one keyspace. The first two share their
// processes with stores, and call those directly.
type gateways struct {
	*cluster
	t      *testing.T
	hosts  []*host
	rows   *client.Client // works in the keyspace
	prefix []byte

	olderStores atomic.Bool // links fail as if the stores were of 0.6.0
}

type host struct {
	addr                   string
	beside                 *store // may be nil
	running                atomic.Pointer[process]
	toCluster, toSequencer valve
	byItself               bool // it has no links, like a command or a gateway of 0.6.0
}

type process struct {
	*etcdstore.Store
	ctx  context.Context
	kill func()
}

// valve holds up the bytes of some connections while it is closed.
type valve struct {
	opens  atomic.Int64
	narrow atomic.Bool // it lets narrowBytes be written in each round trip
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
	if !c.valve.narrow.Load() {
		return c.Conn.Write(p)
	}

	for part := range slices.Chunk(p, narrowBytes) {
		pass(roundTrip)
		if _, err := c.Conn.Write(part); err != nil {
			return 0, err
		}
	}
	return len(p), nil
}

func (c *valvedConn) Close() error {
	c.stop()
	return nil
}

func startGateways(t *testing.T, c *cluster) *gateways {
	g := &gateways{cluster: c, t: t}
	g.createKeyspace()
	for i, beside := range []*store{c.stores[0], c.stores[1], nil} {
		g.hosts = append(g.hosts, g.add(&host{addr: fmt.Sprint("gateway-", i), beside: beside}))
	}

	c.distant.Store(true)
	t.Cleanup(func() { c.distant.Store(false) })
	pass(5 * time.Second)
	return g
}

func (g *gateways) createKeyspace() {
	ctx := g.t.Context()
	web := &http.Client{Transport: &http.Transport{
		DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) { return g.dial(ctx, addr) },
	}}
	defer web.CloseIdleConnections()

	_, _, err := keyspaceadmin.New(admin.NewClient("http://"+schedulerAddr, web.Do)).Create(ctx, keyspaceadmin.CreateRequest{
		Name: keyspaceName, Kind: string(kind.Transactional), Config: map[string]string{keyspace.ConfigAPI: keyspace.APIEtcd},
	})
	require.NoError(g.t, err)

	g.rows = client.New(client.Scheduler(g.scheduler), client.Options{Keyspace: keyspaceName, DialOptions: g.dialOptions})
	g.t.Cleanup(g.rows.Close)
	require.NoError(g.t, etcdstore.Create(ctx, g.rows))

	in, err := g.rows.Keyspace(ctx)
	require.NoError(g.t, err)
	g.prefix = in.TxnPrefix
}

// encoded returns a row as the bound of a region.
func (g *gateways) encoded(row []byte) []byte { return mvcc.EncodeKey(slices.Concat(g.prefix, row)) }
func (g *gateways) journalEnd() []byte        { return g.encoded(etcdstore.JournalEnd) }

// add runs a host until the end of the test.
func (g *gateways) add(h *host) *host {
	g.start(h)
	g.t.Cleanup(func() { h.running.Load().kill() })
	return h
}

func (g *gateways) start(h *host) {
	ctx, cancel := context.WithCancel(context.Background())
	through := func(v *valve) []grpc.DialOption {
		dial := func(dialing context.Context, addr string) (net.Conn, error) {
			c, err := g.dial(dialing, addr)
			if err != nil {
				return nil, err
			}
			if s := g.storeAt(addr); s != nil {
				c = s.toGateways.wrap(ctx, c)
			}
			return v.wrap(ctx, c), nil
		}
		return []grpc.DialOption{
			grpc.WithContextDialer(dial), grpc.WithTransportCredentials(insecure.NewCredentials()),
			grpc.WithChainStreamInterceptor(g.weather.onCalls),
		}
	}

	pd, err := scheduler.Open([]string{schedulerAddr}, scheduler.Options{DialOptions: through(&h.toCluster)})
	require.NoError(g.t, err)
	kv := client.New(client.Scheduler(pd), client.Options{Keyspace: keyspaceName, DialOptions: through(&h.toCluster)})

	links := etcdstore.LinkOptions{ClusterID: pd.ClusterID}
	links.Dial = func(ctx context.Context, addr string) (io.ReadWriteCloser, error) {
		if g.olderStores.Load() {
			return nil, status.Error(codes.Unimplemented, "unknown service")
		}
		conn, err := sequencerpb.Dial(ctx, addr, through(&h.toSequencer)...)
		return g.weather.onLink(conn), err
	}
	if h.beside != nil && !g.olderStores.Load() {
		links.Local = h.beside.running.Load().Sequencers
	}

	o := etcdstore.Options{Client: kv, CacheBytes: 1 << 20}
	if !h.byItself {
		o.Links = etcdstore.NewLinks(links)
	}

	p := &process{Store: etcdstore.Open(o), ctx: ctx}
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

// restart ends a store and the gateway beside it, and starts both again after a time.
func (g *gateways) restart(s *store, end func(*testing.T), down time.Duration) {
	beside := slices.DeleteFunc(slices.Clone(g.hosts), func(h *host) bool { return h.beside != s })
	for _, h := range beside {
		h.running.Load().kill()
	}
	end(g.t)

	pass(down)
	s.start(g.t)
	for _, h := range beside {
		g.start(h)
	}
}

// sequencerStats returns false unless the store runs the keyspace's sequencer.
func (s *store) sequencerStats() (etcdstore.Stats, bool) {
	stats, runs := s.running.Load().Sequencers().Stats()[keyspaceName]
	return stats, runs
}

// findSequencer returns nil unless exactly one store takes itself for the sequencer.
func (g *gateways) findSequencer() *store {
	found := slices.DeleteFunc(slices.Clone(g.stores), func(s *store) bool {
		_, runs := s.sequencerStats()
		return !runs
	})
	if len(found) != 1 {
		return nil
	}
	return found[0]
}

func (g *gateways) sequencer() (s *store) {
	wait.Until(g.t, "the keyspace has one sequencer", func() bool {
		s = g.findSequencer()
		return s != nil
	})
	return s
}

// moveSequencer returns when a store is the sequencer, and the gateways have had the time to find it.
func (g *gateways) moveSequencer(to *store) {
	for began := time.Now(); g.findSequencer() != to; pass(10 * roundTrip) {
		require.Less(g.t, time.Since(began), time.Minute)
		_ = g.transferLeader(g.t.Context(), g.journalEnd(), to) // it is repeated
	}
	pass(30 * roundTrip)
}

// after returns another store.
func (g *gateways) after(s *store) *store {
	return g.stores[(slices.Index(g.stores, s)+1)%len(g.stores)]
}

// total adds up the counts of the gateways and the present sequencer.
func (g *gateways) total() etcdstore.Stats {
	sum, _ := g.sequencer().sequencerStats()
	for _, h := range g.hosts {
		s := h.running.Load().Stats()
		sum.Rounds, sum.Commits, sum.Conflicts = sum.Rounds+s.Rounds, sum.Commits+s.Commits, sum.Conflicts+s.Conflicts
	}
	return sum
}

func (h *host) put(ctx context.Context, key string, lease int64) (*pb.PutResponse, error) {
	return h.running.Load().Put(ctx, &pb.PutRequest{Key: []byte(key), Lease: lease, PrevKv: true})
}

// A fault takes the sequencer away, and returns when its store works again.
type fault struct {
	name    string
	pause   time.Duration // the longest for the writes through a gateway on another host
	orderly bool          // no write has an unknown outcome, and leases do not count it as an outage
	strike  func(*gateways, *store)
}

const cutTime = 10 * time.Second

var faults = []fault{
	{"moved", time.Second, true, func(g *gateways, s *store) { g.moveSequencer(g.after(s)) }},
	{"stopped", time.Second, true, func(g *gateways, s *store) { g.restart(s, s.stop, 0) }},
	{"killed", 4 * time.Second, false, func(g *gateways, s *store) { g.restart(s, s.kill, cutTime) }},
	{"cut off from everything", 4 * time.Second, false, func(_ *gateways, s *store) {
		s.toStores.closeFor(cutTime)
		s.toGateways.closeFor(cutTime)
		pass(cutTime)
	}},
	{"cut off from the stores", 4 * time.Second, false, func(_ *gateways, s *store) {
		s.toStores.closeFor(cutTime)
		pass(cutTime)
	}},
}
