package raftstore_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"

	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/raftstore"
	"github.com/flotillakv/flotilla/raftstore/raftframe"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// links carries one frame between each pair of manual stores in a step, as the transport does.
type links struct {
	frames [4][4]raftframe.Writer // by sender and receiver
	bytes  int
}

func (l *links) Send(m *raft_serverpb.RaftMessage) {
	w := &l.frames[m.FromPeer.StoreId][m.ToPeer.StoreId]
	if _, compact := raftframe.Size(m); compact {
		w.AddCompact(m)
	} else {
		w.Add(m)
	}
}

func (l *links) Flush() {}

// step steps every store once, and delivers the frames.
func (l *links) step(t *testing.T, m *manual) (moved bool) {
	for _, from := range m.nodes {
		moved = from.step() || moved
		for _, to := range m.nodes {
			w := &l.frames[from.id][to.id]
			data, err := w.Frame().Marshal()
			w.Reset()
			var frame tikvpb.BatchRaftMessage
			if err == nil {
				err = frame.Unmarshal(data)
			}
			if err != nil {
				t.Fatal(err)
			}
			_ = raftframe.Read(&frame, from.id, to.id, // a rejected message is lost
				func(m *raft_serverpb.RaftMessage) error { _ = to.store.HandleRaftMessage(m); return nil },
				func(m *raftframe.Message) error { _ = to.store.HandleCompact(m); return nil })
			l.bytes, moved = l.bytes+len(data), moved || len(data) > 0
		}
	}
	return moved
}

// rowCounter counts the rows of batches, and drops them: their cost is the engine's.
type rowCounter struct {
	engine.Engine
	rows *int
	on   *bool
}

func (e rowCounter) Write(b *engine.Batch) (uint64, error) {
	if !*e.on {
		return e.Engine.Write(b)
	}
	*e.rows += b.Len()
	return e.Engine.Write(&engine.Batch{})
}

// TestAPutKeepsToItsBudgets counts what one put of 128 bytes costs all three stores, where a clock
// would be too noisy. The load is that of `make bench`: 256 puts in flight, and 20,000 a second.
// A budget is about 5 % above the count. Lower it when the count falls. The allocated bytes
// include the copies that the test's disks and links make.
func TestAPutKeepsToItsBudgets(t *testing.T) {
	for regions, budgets := range map[int]map[string]float64{
		1:   {"allocations": 3.4, "allocated bytes": 5300, "messages": 0.0175, "bytes sent": 314, "peer turns": 0.0182, "syncs": 0.0123, "engine rows": 3.13, "engine batches": 0.0052},
		256: {"allocations": 27.5, "allocated bytes": 7950, "messages": 2.9, "bytes sent": 372, "peer turns": 3.1, "syncs": 0.0123, "engine rows": 3.16, "engine batches": 0.0052},
	} {
		t.Run(fmt.Sprint(regions, " regions"), func(t *testing.T) {
			costs := costsOfAPut(t, regions)
			require.Len(t, costs, len(budgets))
			for name, budget := range budgets {
				t.Logf("%s: %.4g", name, costs[name])
				if costs[name] > budget {
					t.Errorf("%s: %.4g, and the budget is %v", name, costs[name], budget)
				}
			}
		})
	}
}

func costsOfAPut(t *testing.T, regions int) map[string]float64 {
	const inFlight, roundsPerTick, ticks = 256, 8, 10
	m, wire, rows, measuring := newSplitting(t, 3), new(links), 0, false
	m.config = raftstore.DefaultConfig()
	m.config.RaftWorkers, m.config.ApplyWorkers, m.config.LogGCInterval = 1, 1, quantity.Minute
	m.adjust = func(o *raftstore.Options) { o.Transport, o.Engine = wire, rowCounter{o.Engine, &rows, &measuring} }
	run := func() {
		for wire.step(t, m) {
		}
	}
	tick := func() {
		m.now = m.now.Add(m.config.TickInterval.Std())
		for _, n := range m.nodes {
			n.store.Tick()
		}
		run()
	}
	leader := m.start().nodes[0]
	for _, n := range m.nodes {
		require.NoError(t, n.store.Bootstrap(firstRegion(3), n == leader))
	}
	run()
	var keys []string
	for i := range regions {
		keys = append(keys, fmt.Sprintf("bench/%08d", i))
	}
	if regions > 1 {
		m.split(leader, leader.regionOf(1), keys[1:]...)
	}
	for range 5 {
		tick()
	}
	var refs []region.Ref
	var writes []*raftstore.Write
	for _, key := range keys {
		refs, writes = append(refs, refTo(leader.store.RegionFor([]byte(key)))), append(writes, put(key, string(make([]byte, 128))))
	}

	counts := func() map[string]float64 {
		var memory runtime.MemStats
		runtime.ReadMemStats(&memory)
		all := map[string]float64{"allocations": float64(memory.Mallocs), "allocated bytes": float64(memory.TotalAlloc), "bytes sent": float64(wire.bytes), "engine rows": float64(rows)}
		for _, n := range m.nodes {
			c := n.store.Status().Counters
			for name, count := range map[string]uint64{"messages": c.Messages, "peer turns": c.Turns, "syncs": c.LogWrites, "engine batches": c.EngineWrites} {
				all[name] += float64(count)
			}
		}
		return all
	}
	r, written := rand.New(rand.NewPCG(1, 1)), 0
	done := func(err error) {
		if err == nil {
			written++
		}
	}
	measuring = true
	before := counts()
	for round := 1; round <= ticks*roundsPerTick; round++ {
		for range inFlight {
			i := r.IntN(regions)
			leader.store.Submit(refs[i], writes[i], done)
		}
		if run(); round%roundsPerTick == 0 {
			tick()
		}
	}
	require.Equal(t, ticks*roundsPerTick*inFlight, written)
	costs := counts()
	for name := range costs {
		costs[name] = (costs[name] - before[name]) / float64(written)
	}
	return costs
}

func TestASleepingReplicaKeepsToItsBudget(t *testing.T) {
	const regions, budget = 1000, 3700 // bytes, with its share of the stores' buffers
	m := newSplitting(t, 3)
	m.config.HibernateAfter, m.config.SplitCheckInterval = 2*m.config.TickInterval, 2*m.config.TickInterval
	leader := m.boot().nodes[0]
	var keys []string
	for i := range regions {
		keys = append(keys, fmt.Sprintf("region-%06d", i))
	}
	m.split(leader, leader.regionOf(1), keys...)
	m.await("all replicas sleep", func() bool {
		m.tick(5)
		return !slices.ContainsFunc(m.nodes, func(n *manualNode) bool {
			return slices.ContainsFunc(n.store.Status().Regions, func(r raftstore.RegionStatus) bool { return !r.Asleep })
		})
	})
	m.tick(1)
	heap := func() int64 {
		var memory runtime.MemStats
		runtime.GC()
		runtime.GC()
		runtime.ReadMemStats(&memory)
		return int64(memory.HeapAlloc)
	}
	m.ids.regions = nil
	with := heap()
	for _, n := range m.nodes { // their disks and engines stay
		require.NoError(t, errors.Join(n.store.Close(t.Context()), n.log.Close()))
		n.store, n.log = nil, nil
	}
	bytes := (with - heap()) / (3 * regions)
	t.Logf("%d bytes for each sleeping replica", bytes)
	require.LessOrEqual(t, bytes, int64(budget))
}
