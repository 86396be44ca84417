package raftstore_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/pkg/errors"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/memdb"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/raftstore"
	"github.com/flotillakv/flotilla/raftstore/logstore"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/tests/sim/disk"
)

// firstRegion returns the region of all tests: region 1, peer 100+n on store n.
func firstRegion(stores int) *metapb.Region {
	r := &metapb.Region{Id: 1, RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: 1}}
	for id := uint64(1); id <= uint64(stores); id++ {
		r.Peers = append(r.Peers, &metapb.Peer{Id: 100 + id, StoreId: id})
	}
	return r
}

var firstRef = region.Ref{Region: 1, Epoch: region.Epoch{ConfVer: 1, Version: 1}}

// testConfig makes a second's wait a fifth of one.
func testConfig() raftstore.Config {
	c := raftstore.DefaultConfig()
	c.TickInterval = 20 * quantity.Millisecond
	c.Lease = 140 * quantity.Millisecond
	c.LogGCInterval = 100 * quantity.Millisecond
	c.LogGCEntries = 16
	return c
}

// network carries messages between the running stores of one process.
type network struct {
	mu       sync.Mutex
	stores   map[uint64]*raftstore.Store
	isolated map[uint64]bool
	drop     func(*raft_serverpb.RaftMessage) bool
}

func (n *network) deliver(from uint64, m *raft_serverpb.RaftMessage) {
	n.mu.Lock()
	to := n.stores[m.ToPeer.StoreId]
	cut := n.isolated[from] || n.isolated[m.ToPeer.StoreId] || n.drop != nil && n.drop(m)
	n.mu.Unlock()
	if to != nil && !cut {
		_ = to.HandleRaftMessage(clone(m)) // a store that is stopping drops it
	}
}

func clone(m *raft_serverpb.RaftMessage) *raft_serverpb.RaftMessage {
	b, err := m.Marshal()
	if err != nil {
		panic(err)
	}
	c := &raft_serverpb.RaftMessage{}
	if err := c.Unmarshal(b); err != nil {
		panic(err)
	}
	return c
}

// link is a store's transport: its own goroutine, as a connection would be.
type link struct {
	queue chan *raft_serverpb.RaftMessage
	done  chan struct{}
}

func newLink(n *network, from uint64) *link {
	l := &link{queue: make(chan *raft_serverpb.RaftMessage, 4096), done: make(chan struct{})}
	go func() {
		defer close(l.done)
		for m := range l.queue {
			n.deliver(from, m)
		}
	}()
	return l
}

func (l *link) Send(m *raft_serverpb.RaftMessage) {
	select {
	case l.queue <- m:
	default:
	}
}
func (l *link) Flush() {}
func (l *link) close() {
	close(l.queue)
	<-l.done
}

// cluster is stores in one process on engines in memory.
type cluster struct {
	t       testing.TB
	config  raftstore.Config
	network *network
	nodes   map[uint64]*node
	options func(*raftstore.Options)
	logs    logstore.Options
	engine  memdb.Options
}

// node is one store and its disk.
type node struct {
	id     uint64
	disk   *disk.Disk
	engine *memdb.Engine
	log    *logstore.Store
	link   *link
	store  *raftstore.Store
}

func newCluster(t testing.TB, stores int) *cluster {
	c := &cluster{
		t: t, config: testConfig(), nodes: map[uint64]*node{},
		network: &network{stores: map[uint64]*raftstore.Store{}, isolated: map[uint64]bool{}},
		logs:    logstore.Options{SegmentBytes: 256 << 10},
	}
	for id := uint64(1); id <= uint64(stores); id++ {
		c.nodes[id] = &node{id: id, disk: disk.New(id), engine: memdb.New(c.engine)}
	}
	return c
}

func (c *cluster) start() *cluster {
	for id := uint64(1); id <= uint64(len(c.nodes)); id++ {
		c.startStore(id)
	}
	c.t.Cleanup(func() {
		for _, n := range c.nodes {
			if n.store != nil {
				c.stopStore(n.id)
			}
		}
	})
	return c
}

func (c *cluster) startStore(id uint64) {
	c.t.Helper()
	n := c.nodes[id]
	var err error
	n.log, err = logstore.Open(n.disk, "log", c.logs)
	require.NoError(c.t, err)
	n.link = newLink(c.network, id)
	o := raftstore.Options{
		StoreID: id, ClusterID: 7, Config: c.config, Engine: n.engine, Log: n.log, Transport: n.link,
		Rand:  rand.New(rand.NewPCG(id, 1)),
		Fatal: func(error) {}, // a crash; the test closes the store
	}
	if c.options != nil {
		c.options(&o)
	}
	n.store, err = raftstore.Open(o)
	require.NoError(c.t, err)
	c.network.mu.Lock()
	c.network.stores[id] = n.store
	c.network.mu.Unlock()
	n.store.Start()
}

func (c *cluster) stopStore(id uint64) {
	c.t.Helper()
	n := c.nodes[id]
	c.network.mu.Lock()
	delete(c.network.stores, id)
	c.network.mu.Unlock()
	require.NoError(c.t, n.store.Close(context.Background()))
	n.link.close()
	require.NoError(c.t, n.log.Close())
	n.store = nil
}

// crashStore ends a store as a power cut would: what was not synced is lost, in
// part or whole.
func (c *cluster) crashStore(id uint64, seed uint64) {
	c.t.Helper()
	n := c.nodes[id]
	c.network.mu.Lock()
	delete(c.network.stores, id)
	c.network.mu.Unlock()
	n.disk.Crash(seed)
	n.engine = n.engine.Crash(rand.New(rand.NewPCG(seed, id)))
	require.NoError(c.t, n.store.Close(context.Background()))
	n.link.close()
	_ = n.log.Close() // its disk is gone
	n.store = nil
}

func (c *cluster) bootstrap() *cluster {
	r := firstRegion(len(c.nodes))
	for id := uint64(len(c.nodes)); id >= 1; id-- {
		require.NoError(c.t, c.nodes[id].store.Bootstrap(r, id == 1))
	}
	return c
}

// leader is the store that leads the region, as it says itself; 0 if none does.
func (c *cluster) leader() uint64 {
	var leader, term uint64
	c.network.mu.Lock()
	defer c.network.mu.Unlock()
	for id, s := range c.network.stores {
		if c.network.isolated[id] {
			continue
		}
		for _, r := range s.Status().Regions {
			if r.Leads && r.Term > term {
				leader, term = id, r.Term
			}
		}
	}
	return leader
}

func (c *cluster) waitLeader() *raftstore.Store {
	c.t.Helper()
	var id uint64
	wait.Until(c.t, "a leader", func() bool { id = c.leader(); return id != 0 })
	return c.nodes[id].store
}

// put writes through the leader, and retries while there is none.
func (c *cluster) put(key, value string) {
	c.t.Helper()
	require.NoError(c.t, c.tryPut(c.t.Context(), key, value))
}

// tryPut gives up when the outcome is not known.
func (c *cluster) tryPut(ctx context.Context, key, value string) error {
	w := &raftstore.Write{Ops: []engine.Op{{CF: engine.Raw, Key: []byte(key), Value: []byte(value)}}}
	deadline := time.Now().Add(10 * time.Second)
	for {
		err := errors.New("no leader")
		if s := c.leaderStore(); s != nil {
			err = s.Write(ctx, firstRef, w)
		}
		var unknown *region.Undetermined
		if err == nil || errors.As(err, &unknown) || ctx.Err() != nil || time.Now().After(deadline) {
			return err
		}
		time.Sleep(time.Millisecond) //sleep: polls the condition above
	}
}

func (c *cluster) leaderStore() *raftstore.Store {
	id := c.leader()
	c.network.mu.Lock()
	defer c.network.mu.Unlock()
	return c.network.stores[id]
}

// get reads through the leader.
func (c *cluster) get(key string) (string, bool) {
	c.t.Helper()
	var value []byte
	var found bool
	wait.Until(c.t, "a read of "+key, func() bool {
		s := c.leaderStore()
		if s == nil {
			return false
		}
		ctx, cancel := context.WithTimeout(c.t.Context(), time.Second)
		defer cancel()
		view, err := s.Snapshot(ctx, firstRef)
		if err != nil {
			return false
		}
		defer view.Close()
		value, found, err = view.Get(engine.Raw, []byte(key))
		require.NoError(c.t, err)
		return true
	})
	return string(value), found
}

// settled waits until every running store has applied what the leader has committed.
func (c *cluster) settled() {
	c.t.Helper()
	wait.Until(c.t, "all replicas caught up", func() bool {
		leader := c.leaderStore()
		if leader == nil {
			return false
		}
		committed := leader.Status().Regions[0].Committed
		for _, n := range c.nodes {
			if n.store != nil && n.store.Status().Regions[0].Applied < committed {
				return false
			}
		}
		return true
	})
}

func engineGet(t testing.TB, e engine.Engine, key string) string {
	t.Helper()
	view := e.Snapshot()
	defer view.Close()
	value, found, err := view.Get(engine.Raw, []byte(key))
	require.NoError(t, err)
	if !found {
		return "absent"
	}
	return string(value)
}

func key(i int) string { return fmt.Sprintf("k%05d", i) }
