package replicated_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/raft_cmdpb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/pkg/errors"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/memdb"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/kv/backend/backendtest"
	"github.com/flotillakv/flotilla/kv/backend/replicated"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/kv/txn/memlock"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/raftstore"
	"github.com/flotillakv/flotilla/raftstore/logstore"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/tests/sim/disk"
)

// cluster is three stores that hand each other their messages.
type cluster struct {
	t      *testing.T
	config raftstore.Config
	mu     sync.Mutex
	stores map[uint64]*raftstore.Store
}

func (c *cluster) Send(m *raft_serverpb.RaftMessage) {
	if to := c.store(m.ToPeer.StoreId); to != nil {
		_ = to.HandleRaftMessage(m) // refused: lost
	}
}

func (c *cluster) Flush() {}

func (c *cluster) store(id uint64) *raftstore.Store {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.stores[id]
}

// start opens three stores, of which the first one leads backendtest.Region. Only a transfer
// changes that: no store is so slow that another one stands for election.
func start(t *testing.T, first raftstore.Options, lease time.Duration) *cluster {
	c := &cluster{t: t, config: raftstore.DefaultConfig(), stores: map[uint64]*raftstore.Store{}}
	c.config.ElectionTicks, c.config.ElectionTicksMax, c.config.Lease = 200, 300, quantity.Duration(lease)
	first.StoreID = 1
	c.open(first)
	c.open(raftstore.Options{StoreID: 2, Engine: memdb.New(memdb.Options{})})
	c.open(raftstore.Options{StoreID: 3, Engine: memdb.New(memdb.Options{})})
	for id := uint64(1); id <= 3; id++ {
		require.NoError(t, c.stores[id].Bootstrap(backendtest.Region(), id == 1))
	}
	c.lead(1)
	return c
}

func (c *cluster) open(o raftstore.Options) {
	log, err := logstore.Open(disk.New(o.StoreID), "log", logstore.Options{SegmentBytes: 1 << 20})
	require.NoError(c.t, err)
	o.Config, o.Log, o.Transport = c.config, log, c
	s, err := raftstore.Open(o)
	require.NoError(c.t, err)
	c.mu.Lock()
	c.stores[o.StoreID] = s
	c.mu.Unlock()
	s.Start()
	c.t.Cleanup(func() {
		require.NoError(c.t, s.Close(context.Background()))
		require.NoError(c.t, log.Close())
	})
}

// lead has a store lead the region.
func (c *cluster) lead(id uint64) {
	r := backendtest.Region()
	transfer := &raft_cmdpb.AdminRequest{
		CmdType:        raft_cmdpb.AdminCmdType_TransferLeader,
		TransferLeader: &raft_cmdpb.TransferLeaderRequest{Peer: region.PeerOn(r, id)},
	}
	wait.Until(c.t, "the wanted store leads", func() bool {
		for _, s := range c.stores {
			if status := s.Status().Regions[0]; status.Leads && s.StoreID() != id {
				s.SubmitAdmin(region.Ref{Region: r.Id, Epoch: region.EpochOf(r)}, transfer, func(*raft_cmdpb.AdminResponse, error) {})
			}
		}
		status := c.stores[id].Status().Regions[0]
		return status.Leads && (status.Lease || c.config.Lease.Std() == 0)
	})
}

func TestSuite(t *testing.T) {
	backendtest.Run(t, func(t *testing.T, cf engine.CF, f engine.Follower) backendtest.Opened {
		c := start(t, raftstore.Options{
			Engine: memdb.New(memdb.Options{}), Follow: raftstore.Follow{CF: cf, Follower: f},
		}, time.Second)
		return backendtest.Opened{Backend: replicated.New(c.stores[1], env.Real()), Elect: func() {
			c.lead(2)
			c.lead(1)
		}}
	})
}

// A view that comes after its caller has gone is closed: the engine could not be, otherwise.
func TestALateViewIsClosed(t *testing.T) {
	e := memdb.New(memdb.Options{})
	t.Cleanup(func() { require.NoError(t, e.Close()) }) // after the stores have ended
	b := replicated.New(start(t, raftstore.Options{Engine: e}, 0).stores[1], env.Real())
	ref := region.Ref{Region: 1, Epoch: region.EpochOf(backendtest.Region())}
	for abandoned := 0; abandoned < 100; {
		ctx, cancel := context.WithCancel(t.Context())
		go cancel()
		view, err := b.Snapshot(ctx, ref, backend.Read{})
		if err == nil {
			view.Close()
			continue
		}
		require.ErrorIs(t, err, context.Canceled)
		abandoned++
	}
}

// On an almost full disk nothing new is locked, and every request that ends or pushes a lock
// goes on: readers and other writers wait for it.
func TestLocksEndOnAnAlmostFullDisk(t *testing.T) {
	var free atomic.Uint64
	free.Store(1 << 40)
	e, locks := memdb.New(memdb.Options{}), memlock.NewTable(100)
	require.NoError(t, locks.Load(e))
	store := start(t, raftstore.Options{
		Engine: e, Follow: raftstore.Follow{CF: engine.Lock, Follower: locks},
		FreeSpace: func() (uint64, error) { return free.Load(), nil },
	}, time.Second).store(1)
	kv := txn.New(replicated.New(store, env.Real()), txn.Options{Locks: locks})
	ctx, ref := t.Context(), region.Ref{Region: 1, Epoch: region.EpochOf(backendtest.Region())}
	lock := func(key string) error {
		_, err := kv.Prewrite(ctx, ref, percolator.Prewrite{
			Start: 10, Primary: []byte(key), TTL: 1, Mutations: []percolator.Mutation{{Key: []byte(key), Value: []byte("v")}},
		})
		return err
	}
	const later = 1 << 30 // the locks have expired
	requests := map[string]func(key []byte) error{
		"commit":   func(key []byte) error { _, err := kv.Commit(ctx, ref, 10, 20, [][]byte{key}); return err },
		"rollback": func(key []byte) error { return kv.Rollback(ctx, ref, 10, [][]byte{key}) },
		"cleanup":  func(key []byte) error { return kv.Cleanup(ctx, ref, 10, key, later) },
		"resolve": func(key []byte) error {
			return kv.ResolveLocks(ctx, ref, []txn.Resolution{{Start: 10, Commit: 20}}, [][]byte{key})
		},
		"heartbeat": func(key []byte) error { _, err := kv.Heartbeat(ctx, ref, 10, key, 1000, 0); return err },
		"status": func(key []byte) error {
			_, err := kv.CheckStatus(ctx, ref, percolator.CheckStatus{Primary: key, Start: 10, Caller: later, Now: later})
			return err
		},
	}
	for name := range requests {
		require.NoError(t, lock(name))
	}
	free.Store(uint64(raftstore.DefaultConfig().DiskReserve) - 1)
	tries := 0
	wait.Until(t, "a new lock is rejected because the disk is full", func() bool {
		tries++
		return errors.As(lock(fmt.Sprint("new", tries)), new(*region.DiskFull))
	})
	for name, request := range requests {
		require.NoError(t, request([]byte(name)), name)
	}
}

// The same calls run as coroutines over a store that is stepped by hand.
func TestTheBackendRunsInASimulation(t *testing.T) {
	w := env.NewCoroutines(time.Unix(1_700_000_000, 0), 1)
	defer w.Close()
	r := backendtest.Region()
	r.Peers = r.Peers[:1]
	c := &cluster{t: t, config: raftstore.DefaultConfig(), stores: map[uint64]*raftstore.Store{}}
	c.config.Lease = 0 // every read waits
	c.open(raftstore.Options{StoreID: 1, Engine: memdb.New(memdb.Options{}), Manual: true, Now: w.Now})
	store := c.stores[1]
	require.NoError(t, store.Bootstrap(r, true))
	for store.Step() {
	}
	w.Go(func() {
		for w.Sleep(t.Context(), time.Millisecond) == nil {
			store.Step()
		}
	})
	b, ref := replicated.New(store, w), region.Ref{Region: 1, Epoch: region.EpochOf(r)}
	require.NoError(t, w.Run(func() {
		change := &backend.Write{}
		change.Batch.Put(engine.Raw, []byte("k"), []byte("v"))
		require.NoError(t, b.Write(t.Context(), ref, change))
		view, err := b.Snapshot(t.Context(), ref, backend.Read{})
		require.NoError(t, err)
		defer view.Close()
		value, _, err := view.Get(engine.Raw, []byte("k"))
		require.NoError(t, err)
		require.Equal(t, "v", string(value))
	}))
	require.Positive(t, store.Status().Counters.QuorumReads)
}
