package raftstore_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pkg/errors"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/raftstore"
	"github.com/flotillakv/flotilla/raftstore/region"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestOneStoreWritesAndReads(t *testing.T) {
	c := newCluster(t, 1).start().bootstrap()
	c.put("a", "1")
	value, found := c.get("a")
	require.True(t, found)
	require.Equal(t, "1", value)
}

func TestThreeStoresReplicate(t *testing.T) {
	c := newCluster(t, 3).start().bootstrap()
	for i := range 100 {
		c.put(key(i), "v")
	}
	c.settled()
	for _, n := range c.nodes {
		for i := range 100 {
			require.Equal(t, "v", engineGet(t, n.engine, key(i)), "store %d", n.id)
		}
	}
	_, found := c.get("absent")
	require.False(t, found)
}

func TestAllStoresRestart(t *testing.T) {
	c := newCluster(t, 3).start().bootstrap()
	for i := range 50 {
		c.put(key(i), "v")
	}
	for id := range c.nodes {
		c.stopStore(id)
	}
	for id := range c.nodes {
		c.startStore(id)
	}
	for i := range 50 {
		value, found := c.get(key(i))
		require.True(t, found)
		require.Equal(t, "v", value)
	}
	c.put("more", "1")
}

func TestAnotherStoreLeadsWhenTheLeaderIsLost(t *testing.T) {
	c := newCluster(t, 3).start().bootstrap()
	c.put("a", "1")
	lost := c.waitLeader().StoreID()
	c.crashStore(lost, 1)
	c.put("b", "2")
	require.NotEqual(t, lost, c.waitLeader().StoreID())
	c.startStore(lost)
	c.settled()
	require.Equal(t, "1", engineGet(t, c.nodes[lost].engine, "a"))
	require.Equal(t, "2", engineGet(t, c.nodes[lost].engine, "b"))
}

// Power cuts of random stores, and of all at once, under writers: what was
// acknowledged is there at the end, on every replica.
func TestPowerCutsUnderLoadLoseNothing(t *testing.T) {
	c := newCluster(t, 3).start().bootstrap()
	ctx, stop := context.WithCancel(t.Context())
	const writers = 8
	acked := make([][]string, writers)
	var wg sync.WaitGroup
	for w := range writers {
		wg.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				k := fmt.Sprintf("w%d-%05d", w, i)
				if c.tryPut(ctx, k, "v"+k) == nil {
					acked[w] = append(acked[w], k)
				}
			}
		})
	}
	rng := rand.New(rand.NewPCG(7, 0))
	progress := func() {
		before := c.nodes[c.waitLeader().StoreID()].engine.LastSeq()
		wait.Until(t, "writes go on", func() bool {
			leader := c.leader()
			return leader != 0 && c.nodes[leader].engine.LastSeq() > before+20
		})
	}
	for round := range 5 {
		progress()
		if round == 3 {
			for id := range c.nodes {
				c.crashStore(id, rng.Uint64())
			}
			for id := range c.nodes {
				c.startStore(id)
			}
			continue
		}
		id := 1 + rng.Uint64N(3)
		c.crashStore(id, rng.Uint64())
		c.startStore(id)
	}
	progress()
	stop()
	wg.Wait()
	c.put("last", "1")
	c.settled()
	total := 0
	for _, keys := range acked {
		for _, k := range keys {
			for _, n := range c.nodes {
				require.Equal(t, "v"+k, engineGet(t, n.engine, k), "store %d", n.id)
			}
		}
		total += len(keys)
	}
	t.Logf("%d acknowledged writes", total)
	require.NotZero(t, total)
}

// A leader that is cut off serves no reads once another may lead.
func TestAnIsolatedLeaderStopsReading(t *testing.T) {
	c := newCluster(t, 3).start().bootstrap()
	c.put("a", "old")
	old := c.waitLeader()
	c.network.mu.Lock()
	c.network.isolated[old.StoreID()] = true
	c.network.mu.Unlock()
	c.put("a", "new")
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	view, err := old.Snapshot(ctx, firstRef)
	if view != nil {
		view.Close()
	}
	require.Error(t, err)

	c.network.mu.Lock()
	c.network.isolated = map[uint64]bool{}
	c.network.mu.Unlock()
	c.settled()
	require.Equal(t, "new", engineGet(t, c.nodes[old.StoreID()].engine, "a"))
}

func TestACallerMayGiveUp(t *testing.T) {
	c := newCluster(t, 3).start().bootstrap()
	c.put("a", "1")
	leader := c.waitLeader()
	c.network.mu.Lock()
	c.network.isolated[leader.StoreID()] = true
	c.network.mu.Unlock()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	require.ErrorIs(t, leader.Write(ctx, firstRef, put("b", "2")), context.DeadlineExceeded)
	require.NoError(t, leader.Close(t.Context()))
	require.ErrorAs(t, leader.Write(t.Context(), firstRef, put("c", "3")), new(*region.Stopping))
}

func TestManyCallersAtOnce(t *testing.T) {
	c := newCluster(t, 3)
	c.config.RaftWorkers, c.config.ApplyWorkers = 2, 2
	c.start().bootstrap()
	c.put("warm", "up")
	leader := c.waitLeader()
	var wg sync.WaitGroup
	for w := range 64 {
		wg.Go(func() {
			for i := range 20 {
				k := fmt.Sprintf("c%d-%d", w, i)
				if err := leader.Write(t.Context(), firstRef, put(k, k)); err != nil {
					t.Errorf("%s: %v", k, err)
					return
				}
				view, err := leader.Snapshot(t.Context(), firstRef)
				if err != nil {
					t.Errorf("%s: %v", k, err)
					return
				}
				value, found, err := view.Get(engine.Raw, []byte(k))
				view.Close()
				if err != nil || !found || string(value) != k {
					t.Errorf("%s: read %q, %v, %v after it was acknowledged", k, value, found, err)
				}
			}
		})
	}
	wg.Wait()
	s := leader.Status()
	require.Less(t, s.Counters.ProposedEntry, s.Counters.Proposals, "waiting writes share entries")
	t.Logf("%+v", s.Counters)
}

// recorder is a scheduler that remembers what it was told.
type recorder struct {
	mu      sync.Mutex
	regions []*pdpb.RegionHeartbeatRequest
	stores  []*pdpb.StoreStats
}

func (r *recorder) RegionHeartbeat(_ context.Context, h *pdpb.RegionHeartbeatRequest) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.regions = append(r.regions, h)
	return nil
}

func (r *recorder) GetRegionByID(context.Context, uint64) (*metapb.Region, *metapb.Peer, error) {
	return nil, nil, nil
}

func (r *recorder) AskBatchSplit(context.Context, *metapb.Region, uint32) ([]*pdpb.SplitID, error) {
	return nil, errors.New("no ids here")
}

func (r *recorder) ReportBatchSplit(context.Context, []*metapb.Region) error { return nil }

func (r *recorder) StoreHeartbeat(_ context.Context, s *pdpb.StoreStats) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stores = append(r.stores, s)
	return nil
}

func TestTheSchedulerIsTold(t *testing.T) {
	told := map[uint64]*recorder{1: {}, 2: {}, 3: {}}
	c := newCluster(t, 3)
	c.config.DownPeerAfter = 400 * quantity.Millisecond
	c.config.RegionHeartbeatInterval = 100 * quantity.Millisecond
	c.config.StoreHeartbeatInterval = 100 * quantity.Millisecond
	c.options = func(o *raftstore.Options) {
		o.Scheduler = told[o.StoreID]
		o.Metrics = prometheus.NewRegistry()
	}
	c.start().bootstrap()
	c.waitLeader()
	last := func(of func(*recorder) bool) {
		t.Helper()
		wait.Until(t, "a report", func() bool {
			r := told[c.leader()]
			if r == nil {
				return false
			}
			r.mu.Lock()
			defer r.mu.Unlock()
			return of(r)
		})
	}
	last(func(r *recorder) bool {
		n := len(r.regions)
		return n > 0 && r.regions[n-1].Leader.StoreId == c.leader() && r.regions[n-1].Term >= 6 && len(r.regions[n-1].DownPeers) == 0
	})
	last(func(r *recorder) bool { n := len(r.stores); return n > 0 && r.stores[n-1].RegionCount == 1 })
	lost := c.leader()%3 + 1
	c.stopStore(lost)
	last(func(r *recorder) bool {
		n := len(r.regions)
		return n > 0 && len(r.regions[n-1].DownPeers) == 1 && r.regions[n-1].DownPeers[0].Peer.StoreId == lost
	})
	c.startStore(lost)
	last(func(r *recorder) bool { n := len(r.regions); return n > 0 && len(r.regions[n-1].DownPeers) == 0 })
}

func TestHandOverOfARunningStore(t *testing.T) {
	c := newCluster(t, 3).start().bootstrap()
	first := c.waitLeader()
	c.put("before", "1")
	require.Zero(t, first.TransferLeaders(t.Context()))
	require.False(t, first.Status().Regions[0].Leads)
	c.put("after", "1")

	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	require.LessOrEqual(t, c.waitLeader().TransferLeaders(ctx), 1, "as long as the context lasts")
}

// No client waits for the store's own proposals, such as a split.
func TestDrainEndsWithoutAMajority(t *testing.T) {
	c := newCluster(t, 3).start().bootstrap()
	answer := make(chan error, 1)
	var last *raftstore.Store
	wait.Until(t, "a proposal in the leader's log", func() bool {
		c.put("a", "1")
		last = c.waitLeader()
		before := last.Status().Counters.Proposals
		isolate := func(on bool) {
			c.network.mu.Lock()
			defer c.network.mu.Unlock()
			c.network.isolated[last.StoreID()] = on
		}
		isolate(true)
		last.Submit(firstRef, put("a", "2"), func(err error) { answer <- err })
		wait.Until(t, "the leader steps down", func() bool { return !last.Status().Regions[0].Leads })
		if len(answer) == 0 && last.Status().Counters.Proposals > before {
			return true
		}
		isolate(false) // the store lost its leadership first
		<-answer
		return false
	})
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	go last.StopWhenStranded(ctx)
	require.NoError(t, last.Drain(ctx))
	require.ErrorAs(t, <-answer, new(*region.Undetermined))
}
