package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

const replicas = 3

var start = time.Unix(1_700_000_000, 0)

func load(t *testing.T, kv storage.KV) *cluster.Cluster {
	t.Helper()
	c, err := cluster.Load(t.Context(), options(kv, env.NewVirtual(start, 1)))
	require.NoError(t, err)
	return c
}

func options(kv storage.KV, world env.Env) cluster.Options {
	return cluster.Options{
		ID: 77, MaxReplicas: replicas, KV: kv, Issued: func(id uint64) bool { return id < 1000 },
		Env: world, Logger: slog.New(slog.DiscardHandler),
	}
}

func store(id uint64) *metapb.Store {
	return &metapb.Store{Id: id, Address: fmt.Sprintf("host:%d", id), Version: "8.1.0"}
}

func firstRegion() *metapb.Region {
	return &metapb.Region{Id: 4, RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: 1}, Peers: peers(4)}
}

// peers are one on each of the stores 1 to 3.
func peers(region uint64) (ps []*metapb.Peer) {
	for s := range uint64(replicas) {
		ps = append(ps, &metapb.Peer{Id: region*10 + s, StoreId: s + 1})
	}
	return ps
}

// bootstrapped is a cluster of three stores with its first region.
func bootstrapped(t *testing.T, kv storage.KV) *cluster.Cluster {
	t.Helper()
	c := load(t, kv)
	for id := range uint64(replicas) {
		require.NoError(t, c.PutStore(t.Context(), store(id+1)))
	}
	require.NoError(t, c.Bootstrap(t.Context(), store(1), firstRegion()))
	return c
}

func TestRegistrationIsRefused(t *testing.T) {
	kv := storage.NewMemory()
	c := load(t, kv)
	require.NoError(t, c.PutStore(t.Context(), store(1)))
	gone := store(3)
	gone.NodeState = metapb.NodeState_Removed
	data, err := gone.Marshal()
	require.NoError(t, err)
	_, err = kv.Commit(t.Context(), storage.Txn{Then: []storage.Op{storage.Put(storage.StorePath(3), data)}})
	require.NoError(t, err)
	c = load(t, kv)
	for name, c2 := range map[string]struct {
		store *metapb.Store
		want  any
	}{
		"nothing":            {nil, new(*cluster.BadStore)},
		"no id":              {store(0), new(*cluster.BadStore)},
		"no address":         {&metapb.Store{Id: 2}, new(*cluster.BadStore)},
		"foreign id":         {store(1000), new(*cluster.BadStore)},
		"address of another": {&metapb.Store{Id: 2, Address: "host:1"}, new(*cluster.BadStore)},
		"peer address of another": {&metapb.Store{Id: 2, Address: "host:2", PeerAddress: "host:1"},
			new(*cluster.BadStore)},
		"odd version":  {&metapb.Store{Id: 2, Address: "host:2", Version: "eight"}, new(*cluster.BadStore)},
		"odd label":    {&metapb.Store{Id: 2, Address: "host:2", Labels: []*metapb.StoreLabel{{Key: "a b", Value: "c"}}}, new(*cluster.BadStore)},
		"nil label":    {&metapb.Store{Id: 2, Address: "host:2", Labels: []*metapb.StoreLabel{nil}}, new(*cluster.BadStore)},
		"huge":         {&metapb.Store{Id: 2, Address: strings.Repeat("h", 1<<20)}, new(*cluster.BadStore)},
		"as tombstone": {&metapb.Store{Id: 2, Address: "host:2", State: metapb.StoreState_Tombstone}, new(*cluster.BadStore)},
		"removed":      {store(3), new(*cluster.StoreRemoved)},
	} {
		t.Run(name, func(t *testing.T) {
			require.ErrorAs(t, c.PutStore(t.Context(), c2.store), c2.want)
			require.Len(t, c.Stores(), 2, "nothing changed")
		})
	}
}

func TestStoreRegistersAnew(t *testing.T) {
	kv := storage.NewMemory()
	c := load(t, kv)
	s := store(1)
	s.Version, s.StartTimestamp = "", 100
	s.Labels = []*metapb.StoreLabel{{Key: "zone", Value: "a"}, {Key: "disk", Value: "ssd"}}
	require.NoError(t, c.PutStore(t.Context(), s))
	known, err := c.Store(1)
	require.NoError(t, err)
	require.Equal(t, cluster.DefaultVersion, known.Meta.Version)

	again := store(1)
	again.Address, again.StartTimestamp, again.Version = "elsewhere:1", 200, "v8.5.0"
	again.Labels = []*metapb.StoreLabel{{Key: "ZONE", Value: "b"}}
	require.NoError(t, c.PutStore(t.Context(), again))
	for _, c := range []*cluster.Cluster{c, load(t, kv)} {
		known, err = c.Store(1)
		require.NoError(t, err)
		require.Equal(t, "elsewhere:1", known.Meta.Address)
		require.Equal(t, int64(200), known.Meta.StartTimestamp)
		require.Equal(t, []*metapb.StoreLabel{{Key: "ZONE", Value: "b"}, {Key: "disk", Value: "ssd"}}, known.Meta.Labels)
	}
	require.NoError(t, c.PutStore(t.Context(), &metapb.Store{Id: 2, Address: "host:1"}), "the old address is free")
}

// Three stores come back with each other's addresses. One that does not come back keeps its
// last address.
func TestStoresExchangeAddresses(t *testing.T) {
	kv := storage.NewMemory()
	c := load(t, kv)
	for id := uint64(1); id <= 3; id++ {
		require.NoError(t, c.PutStore(t.Context(), store(id)))
	}
	for id, addr := range map[uint64]string{1: "host:2", 2: "host:3"} {
		require.NoError(t, c.PutStore(t.Context(), &metapb.Store{Id: id, Address: addr}))
	}
	at := func(c *cluster.Cluster) (addrs []string) {
		for _, s := range c.Stores() {
			addrs = append(addrs, s.Meta.Address)
		}
		return addrs
	}
	require.Equal(t, []string{"host:2", "host:3", "host:3"}, at(c))
	require.NoError(t, c.PutStore(t.Context(), &metapb.Store{Id: 3, Address: "host:1"}))
	require.Equal(t, []string{"host:2", "host:3", "host:1"}, at(load(t, kv)))
	require.ErrorAs(t, c.PutStore(t.Context(), &metapb.Store{Id: 4, Address: "host:1"}), new(*cluster.BadStore), "a new store")
}

func TestFailedRegistrationChangesNothing(t *testing.T) {
	kv := storage.NewMemory()
	c := load(t, kv)
	kv.BeforeCommit(func(storage.Txn) error { return storage.ErrGuardLost })
	require.ErrorIs(t, c.PutStore(t.Context(), store(1)), storage.ErrGuardLost)
	require.Empty(t, c.Stores())
}

func TestBootstrapIsRefused(t *testing.T) {
	change := func(f func(*metapb.Region)) *metapb.Region {
		r := firstRegion()
		f(r)
		return r
	}
	for name, bad := range map[string]*metapb.Region{
		"nothing":            nil,
		"no id":              change(func(r *metapb.Region) { r.Id = 0 }),
		"foreign id":         change(func(r *metapb.Region) { r.Id = 1000 }),
		"foreign peer id":    change(func(r *metapb.Region) { r.Peers[1].Id = 1000 }),
		"start key":          change(func(r *metapb.Region) { r.StartKey = []byte("a") }),
		"end key":            change(func(r *metapb.Region) { r.EndKey = []byte("a") }),
		"no epoch":           change(func(r *metapb.Region) { r.RegionEpoch = nil }),
		"later epoch":        change(func(r *metapb.Region) { r.RegionEpoch.Version = 2 }),
		"no peers":           change(func(r *metapb.Region) { r.Peers = nil }),
		"one peer":           change(func(r *metapb.Region) { r.Peers = r.Peers[:1] }),
		"nil peer":           change(func(r *metapb.Region) { r.Peers[0] = nil }),
		"four peers":         change(func(r *metapb.Region) { r.Peers = append(r.Peers, &metapb.Peer{Id: 99, StoreId: 9}) }),
		"two on a store":     change(func(r *metapb.Region) { r.Peers[1].StoreId = 1 }),
		"one peer id twice":  change(func(r *metapb.Region) { r.Peers[1].Id = r.Peers[0].Id }),
		"peer without id":    change(func(r *metapb.Region) { r.Peers[2].Id = 0 }),
		"learner":            change(func(r *metapb.Region) { r.Peers[2].Role = metapb.PeerRole_Learner }),
		"unregistered store": change(func(r *metapb.Region) { r.Peers[2].StoreId = 9 }),
		"not on the asking":  change(func(r *metapb.Region) { r.Peers[0].StoreId = 5 }),
	} {
		t.Run(name, func(t *testing.T) {
			c := load(t, storage.NewMemory())
			for _, id := range []uint64{1, 2, 3, 5} {
				require.NoError(t, c.PutStore(t.Context(), store(id)))
			}
			require.ErrorAs(t, c.Bootstrap(t.Context(), store(1), bad), new(*cluster.BadRegion))
			require.False(t, c.Bootstrapped())
			require.Zero(t, c.RegionCount())
		})
	}
	c := load(t, storage.NewMemory())
	require.ErrorAs(t, c.Bootstrap(t.Context(), nil, firstRegion()), new(*cluster.BadStore))
}

func TestBootstrapHappensOnce(t *testing.T) {
	kv := storage.NewMemory()
	c := bootstrapped(t, kv)
	other := firstRegion()
	other.Id = 5
	require.ErrorIs(t, c.Bootstrap(t.Context(), store(2), other), cluster.ErrAlreadyBootstrapped)
	for _, c := range []*cluster.Cluster{c, load(t, kv)} {
		require.True(t, c.Bootstrapped())
		require.Equal(t, firstRegion(), c.RegionAt([]byte("anything")).Meta)
		require.Len(t, c.Stores(), replicas)
	}
}

// The write arrived, its answer did not: the next attempt must see that it did.
func TestBootstrapWithALostAnswer(t *testing.T) {
	kv := storage.NewMemory()
	c := load(t, kv)
	for id := range uint64(replicas) {
		require.NoError(t, c.PutStore(t.Context(), store(id+1)))
	}
	lost := errors.New("no answer")
	kv.BeforeCommit(func(txn storage.Txn) error {
		kv.BeforeCommit(nil)
		_, err := kv.Commit(t.Context(), txn)
		require.NoError(t, err)
		return lost
	})
	require.ErrorIs(t, c.Bootstrap(t.Context(), store(1), firstRegion()), lost)
	require.ErrorIs(t, c.Bootstrap(t.Context(), store(1), firstRegion()), cluster.ErrAlreadyBootstrapped)
	require.NotNil(t, c.Region(4))
}

// report is a heartbeat of region 4's leader.
func report(change func(*pdpb.RegionHeartbeatRequest)) *pdpb.RegionHeartbeatRequest {
	r := firstRegion()
	req := &pdpb.RegionHeartbeatRequest{Region: r, Leader: r.Peers[0], Term: 6}
	if change != nil {
		change(req)
	}
	return req
}

func TestReportsThatAreRefusedChangeNothing(t *testing.T) {
	c := bootstrapped(t, storage.NewMemory())
	known := report(func(r *pdpb.RegionHeartbeatRequest) {
		r.Region.RegionEpoch = &metapb.RegionEpoch{ConfVer: 5, Version: 5}
		r.Region.EndKey = []byte("m")
		r.Term = 8
	})
	require.NoError(t, c.RegionHeartbeat(known))
	type request = pdpb.RegionHeartbeatRequest
	for name, bad := range map[string]func(*request){
		"no region":            func(r *request) { r.Region = nil },
		"no leader":            func(r *request) { r.Leader = nil },
		"leader of another":    func(r *request) { r.Leader = &metapb.Peer{Id: 1, StoreId: 1} },
		"leader elsewhere":     func(r *request) { r.Leader = &metapb.Peer{Id: r.Leader.Id, StoreId: 2} },
		"no peers":             func(r *request) { r.Region.Peers = nil },
		"no epoch":             func(r *request) { r.Region.RegionEpoch = nil },
		"keys inverted":        func(r *request) { r.Region.StartKey, r.Region.EndKey = []byte("b"), []byte("a") },
		"huge keys":            func(r *request) { r.Region.RegionEpoch.Version, r.Region.EndKey = 9, make([]byte, 1<<20) },
		"empty range":          func(r *request) { r.Region.StartKey, r.Region.EndKey = []byte("a"), []byte("a") },
		"version goes back":    func(r *request) { r.Region.RegionEpoch.Version = 4 },
		"conf goes back":       func(r *request) { r.Region.RegionEpoch.ConfVer = 4 },
		"mixed":                func(r *request) { r.Region.RegionEpoch = &metapb.RegionEpoch{ConfVer: 4, Version: 6} },
		"term goes back":       func(r *request) { r.Term = 7 },
		"same version, other":  func(r *request) { r.Region.EndKey = []byte("n") },
		"same conf, other":     func(r *request) { r.Region.Peers = r.Region.Peers[:2] },
		"foreign store":        func(r *request) { r.Region.RegionEpoch.ConfVer, r.Region.Peers[2].StoreId = 9, 9 },
		"foreign down peer":    func(r *request) { r.DownPeers = []*pdpb.PeerStats{{Peer: &metapb.Peer{Id: 99, StoreId: 1}}} },
		"nil down peer":        func(r *request) { r.DownPeers = []*pdpb.PeerStats{nil} },
		"foreign pending peer": func(r *request) { r.PendingPeers = []*metapb.Peer{{Id: 99, StoreId: 1}} },
		"overlaps a newer": func(r *request) {
			r.Region.Id, r.Region.EndKey = 5, nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			req := report(func(r *request) {
				r.Region.RegionEpoch, r.Region.EndKey, r.Term = &metapb.RegionEpoch{ConfVer: 5, Version: 5}, []byte("m"), 8
				bad(r)
			})
			require.Error(t, c.RegionHeartbeat(req))
			require.Equal(t, 1, c.RegionCount())
			require.Equal(t, known.Region, c.Region(4).Meta)
		})
	}
	require.ErrorIs(t, load(t, storage.NewMemory()).RegionHeartbeat(report(nil)), cluster.ErrNotBootstrapped)
}

func TestSplitIsSeenInAnyOrder(t *testing.T) {
	left := report(func(r *pdpb.RegionHeartbeatRequest) {
		r.Region.Id, r.Region.EndKey, r.Region.RegionEpoch.Version, r.Region.Peers = 5, []byte("m"), 2, peers(5)
		r.Leader = r.Region.Peers[1]
	})
	right := report(func(r *pdpb.RegionHeartbeatRequest) {
		r.Region.StartKey, r.Region.RegionEpoch.Version = []byte("m"), 2
	})
	for name, order := range map[string][]*pdpb.RegionHeartbeatRequest{"left first": {left, right}, "right first": {right, left}} {
		t.Run(name, func(t *testing.T) {
			kv := storage.NewMemory()
			c := bootstrapped(t, kv)
			for _, r := range order {
				require.NoError(t, c.RegionHeartbeat(r))
			}
			var stale *cluster.StaleRegion
			require.ErrorAs(t, c.RegionHeartbeat(report(nil)), &stale, "the parent of before the split")
			check := func(c *cluster.Cluster) {
				require.Equal(t, uint64(5), c.RegionAt([]byte("a")).ID())
				require.Equal(t, uint64(4), c.RegionAt([]byte("m")).ID())
				require.Equal(t, uint64(5), c.RegionBefore([]byte("z")).ID())
				require.Equal(t, 2, c.RegionCount())
			}
			check(c)
			stop(t, c)
			check(load(t, kv)) // written behind, all of it when the term ends
		})
	}
}

// stop lets the saver write what is left.
func stop(t *testing.T, c *cluster.Cluster) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	c.Run(ctx)
}

func TestMergedRegionIsForgottenOnDiskToo(t *testing.T) {
	kv := storage.NewMemory()
	c := bootstrapped(t, kv)
	for _, r := range []*pdpb.RegionHeartbeatRequest{
		report(func(r *pdpb.RegionHeartbeatRequest) {
			r.Region.Id, r.Region.EndKey, r.Region.RegionEpoch.Version, r.Region.Peers = 5, []byte("m"), 2, peers(5)
			r.Leader = r.Region.Peers[1]
		}),
		report(func(r *pdpb.RegionHeartbeatRequest) {
			r.Region.StartKey, r.Region.RegionEpoch.Version = []byte("m"), 2
		}),
		report(func(r *pdpb.RegionHeartbeatRequest) { r.Region.RegionEpoch.Version = 3 }),
	} {
		require.NoError(t, c.RegionHeartbeat(r))
	}
	stop(t, c)
	items, err := kv.Range(t.Context(), storage.RegionPrefix, storage.RegionPrefix+":", 0)
	require.NoError(t, err)
	require.Len(t, items, 1)
	c = load(t, kv)
	require.Equal(t, 1, c.RegionCount())
	require.Equal(t, uint64(3), c.RegionAt(nil).Meta.RegionEpoch.Version)
}

// A crash may leave regions that overlap. The newer one stays, whichever comes
// first, and the other is removed for good.
func TestOverlapLeftByACrashIsSortedOut(t *testing.T) {
	for _, newer := range []uint64{4, 5} {
		kv := storage.NewMemory()
		bootstrapped(t, kv)
		for id := uint64(4); id <= 5; id++ {
			r := firstRegion()
			r.Id, r.Peers = id, peers(id)
			if id == newer {
				r.RegionEpoch.Version = 2
			}
			data, err := r.Marshal()
			require.NoError(t, err)
			_, err = kv.Commit(t.Context(), storage.Txn{Then: []storage.Op{storage.Put(storage.RegionPath(id), data)}})
			require.NoError(t, err)
		}
		for range 2 {
			c := load(t, kv)
			require.Equal(t, newer, c.RegionAt(nil).ID())
			require.Equal(t, 1, c.RegionCount())
			stop(t, c)
		}
		items, err := kv.Range(t.Context(), storage.RegionPrefix, storage.RegionPrefix+":", 0)
		require.NoError(t, err)
		require.Len(t, items, 1)
	}
}

func TestFailedSaveIsRepeated(t *testing.T) {
	kv, world := storage.NewMemory(), env.NewVirtual(start, 1)
	bootstrapped(t, kv)
	c, err := cluster.Load(t.Context(), options(kv, world))
	require.NoError(t, err)
	kv.BeforeCommit(func(storage.Txn) error { return errors.New("no quorum") })
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	go c.Run(ctx)
	require.NoError(t, c.RegionHeartbeat(report(func(r *pdpb.RegionHeartbeatRequest) { r.Region.RegionEpoch.Version = 2 })))
	require.NoError(t, world.AwaitSleepers(t.Context(), 1))
	kv.BeforeCommit(nil)
	world.Advance(time.Second)
	wait.Until(t, "the new epoch is stored", func() bool {
		c, err := cluster.Load(t.Context(), options(kv, world))
		return err == nil && c.Region(4).Meta.RegionEpoch.Version == 2
	})
}

func TestUnchangedReportsAreNotWritten(t *testing.T) {
	kv := storage.NewMemory()
	c := bootstrapped(t, kv)
	writes := 0
	kv.BeforeCommit(func(storage.Txn) error { writes++; return nil })
	for term := range uint64(10) {
		require.NoError(t, c.RegionHeartbeat(report(func(r *pdpb.RegionHeartbeatRequest) {
			r.Term, r.ApproximateSize, r.Leader = 6+term, term, r.Region.Peers[term%3]
		})))
	}
	stop(t, c)
	require.Zero(t, writes)
	require.Equal(t, uint64(40), c.Region(4).Leader.Id)
}

func TestStoreHealthFollowsHeartbeats(t *testing.T) {
	kv, world := storage.NewMemory(), env.NewVirtual(start, 1)
	bootstrapped(t, kv)
	c, err := cluster.Load(t.Context(), options(kv, world))
	require.NoError(t, err)
	health := func() cluster.Health {
		s, err := c.Store(1)
		require.NoError(t, err)
		return s.Health(world.Now())
	}
	require.Equal(t, cluster.Up, health(), "a new term gives everyone time")
	world.Advance(21 * time.Second)
	require.Equal(t, cluster.Disconnected, health())
	_, err = c.StoreHeartbeat(&pdpb.StoreStats{StoreId: 1, Capacity: 100, UsedSize: 5})
	require.NoError(t, err)
	require.Equal(t, cluster.Up, health())
	world.Advance(31 * time.Minute)
	require.Equal(t, cluster.Down, health())

	require.NoError(t, c.PutStore(t.Context(), store(1)))
	s, err := c.Store(1)
	require.NoError(t, err)
	require.Equal(t, uint64(100), s.Stats.Capacity, "registration keeps what is known")

	_, err = c.StoreHeartbeat(nil)
	require.ErrorAs(t, err, new(*cluster.BadStore))
	_, err = c.StoreHeartbeat(&pdpb.StoreStats{})
	require.ErrorAs(t, err, new(*cluster.BadStore))
	_, err = c.StoreHeartbeat(&pdpb.StoreStats{StoreId: 9})
	require.ErrorAs(t, err, new(*cluster.StoreNotFound))
	require.EqualError(t, err, "invalid store ID 9, not found")
	_, err = load(t, storage.NewMemory()).StoreHeartbeat(&pdpb.StoreStats{StoreId: 1})
	require.ErrorIs(t, err, cluster.ErrNotBootstrapped)
}

func TestDamageIsNamed(t *testing.T) {
	for path, value := range map[string][]byte{
		storage.StorePath(1):         {0xff},
		storage.RegionPath(1):        {0xff},
		storage.StorePath(2):         nil, // no id in it
		storage.RegionPath(2):        nil,
		storage.StorePrefix + "one":  nil,
		storage.RegionPrefix + "one": nil,
	} {
		kv := storage.NewMemory()
		_, err := kv.Commit(t.Context(), storage.Txn{Then: []storage.Op{storage.Put(path, value)}})
		require.NoError(t, err)
		_, err = cluster.Load(t.Context(), options(kv, env.Real()))
		require.ErrorAs(t, err, new(*storage.Corrupt), path)
		require.ErrorContains(t, err, path)
	}
}
