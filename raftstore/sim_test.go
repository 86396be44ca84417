package raftstore_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"flag"
	"fmt"
	"hash"
	"io"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/pkg/errors"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/memdb"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/raftstore"
	"github.com/flotillakv/flotilla/raftstore/logstore"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/tests/sim/disk"
)

var (
	seedFlag  = flag.Uint64("seed", 0, "seed of a single simulation; 0 runs the usual ones")
	seedsFlag = flag.Uint64("seeds", 6, "how many simulations to run")
	firstFlag = flag.Uint64("first", 1, "seed of the first simulation")
	stepsFlag = flag.Int("steps", 20_000, "steps of a simulation")
)

// Three stores driven by hand on one goroutine, one seed: messages are lost,
// repeated and reordered, disks lose power between and during writes, stores are
// cut off, clocks differ. What must hold whatever happens:
//
//   - the same seed gives the same messages, log bytes and engine batches, twice;
//   - a write that was acknowledged is seen by every read that begins later, and is
//     there on all replicas at the end;
//   - a write that was refused for certain is nowhere;
//   - every request is answered; all replicas end up equal.
func TestSimulation(t *testing.T) { simulations(t, false) }

// The same with little to do, so that the region sleeps most of the time: leases
// stand on what the stores tell each other.
func TestSleepySimulation(t *testing.T) { simulations(t, true) }

func simulations(t *testing.T, sleepy bool) {
	if testing.Short() {
		t.Skip("one goroutine drives these stores, so the race detector has nothing to find")
	}
	first, last := *firstFlag, *firstFlag+*seedsFlag-1
	if *seedFlag != 0 {
		first, last = *seedFlag, *seedFlag
	}
	for seed := first; seed <= last; seed++ {
		t.Run(fmt.Sprintf("seed=%d", seed), func(t *testing.T) {
			once := simulate(t, seed, sleepy)
			require.Equal(t, once, simulate(t, seed, sleepy), "the same seed must give the same run")
		})
	}
}

func simulate(t *testing.T, seed uint64, sleepy bool) string {
	s := newSim(t, seed, sleepy)
	steps := *stepsFlag
	if sleepy {
		steps *= 3
	}
	for range steps {
		s.step()
	}
	s.finish()
	return s.trace.sum()
}

type sim struct {
	t     *testing.T
	rng   *rand.Rand
	now   time.Time
	nodes []*simNode
	wire  []*raft_serverpb.RaftMessage
	trace *trace

	writes   []*simWrite
	answered int
	asked    int
	acked    int
	reads    int

	sleepy bool // seldom anything to do
	dozing int  // reads of sleeping regions
}

// simNode is a store, or the ruins of one.
type simNode struct {
	id       uint64
	disk     *disk.Disk
	engine   *memdb.Engine
	log      *logstore.Store
	store    *raftstore.Store // nil while it is down
	failed   error            // told by Fatal
	cutAt    uint64           // the change of the disk at which the power goes; 0: none
	skew     float64          // how fast its clock runs
	nextTick time.Time
	cut      bool      // from the network
	stalled  time.Time // its loops and ticks stand still until then; its callers do not
}

// simWrite is one put of a key of its own.
type simWrite struct {
	key      string
	answered bool
	err      error
}

// trace is a running hash of everything stores do.
type trace struct{ sha hash.Hash }

func (t *trace) add(format string, args ...any) {
	line := fmt.Sprintf(format, args...)
	_, _ = io.WriteString(t.sha, line+"\n") // a hash does not fail
}

func (t *trace) sum() string { return hex.EncodeToString(t.sha.Sum(nil)) }

func newSim(t *testing.T, seed uint64, sleepy bool) *sim {
	s := &sim{t: t, sleepy: sleepy, rng: rand.New(rand.NewPCG(seed, 0)), now: time.Unix(1_700_000_000, 0), trace: &trace{sha: sha256.New()}}
	for id := uint64(1); id <= 3; id++ {
		n := &simNode{id: id, disk: disk.New(seed<<8 + id), engine: memdb.New(memdb.Options{FlushBytes: 2 << 10}), skew: 0.95 + 0.05*float64(id-1)}
		s.nodes = append(s.nodes, n)
		s.boot(n)
	}
	for _, n := range s.nodes {
		require.NoError(t, n.store.Bootstrap(firstRegion(3), n.id == 1))
	}
	return s
}

// clock is a node's clock; it runs as fast as its skew says.
func (s *sim) clock(n *simNode) func() time.Time {
	origin := s.now
	return func() time.Time { return origin.Add(time.Duration(float64(s.now.Sub(origin)) * n.skew)) }
}

func (s *sim) boot(n *simNode) {
	s.t.Helper()
	var err error
	n.failed = nil
	n.log, err = logstore.Open(n.disk, "log", logstore.Options{
		SegmentBytes: 64 << 10, CacheBytes: 16 << 10, RecycleSegments: 1,
		Rand: rand.New(rand.NewPCG(s.rng.Uint64(), n.id)), Now: s.clock(n), Go: func(f func()) { f() },
	})
	require.NoError(s.t, err, "store %d", n.id)
	config := testConfig()
	config.LogGCEntries = 8
	if s.sleepy {
		config.HibernateAfter = 3 * config.TickInterval
		config.SplitCheckInterval = config.TickInterval
	}
	config.LogFlushAfter, config.LogFlushBytes = 2*quantity.Second, 1<<10
	n.store, err = raftstore.Open(raftstore.Options{
		StoreID: n.id, ClusterID: 7, Config: config, Engine: n.engine, Log: n.log, Manual: true,
		Transport: simTransport{s, n}, Now: s.clock(n), Rand: rand.New(rand.NewPCG(s.rng.Uint64(), n.id)),
		Fatal: func(err error) { n.failed = err },
		Events: raftstore.Events{
			OnBatch: func(b *engine.Batch) { s.trace.add("store %d batch\n%s", n.id, b) },
			OnGroup: func(g *logstore.Group) { s.trace.add("store %d group of %d bytes", n.id, g.Bytes()) },
			OnRole:  func(r raftstore.RoleChange) { s.trace.add("store %d %+v", n.id, r) },
		},
	})
	require.NoError(s.t, err, "store %d", n.id)
	n.nextTick = s.now
}

// simTransport puts what stores send on the wire, encoded and decoded as on a
// real one.
type simTransport struct {
	sim  *sim
	from *simNode
}

func (t simTransport) Send(m *raft_serverpb.RaftMessage) {
	t.sim.trace.add("store %d sends %s", t.from.id, m)
	if !t.from.cut {
		t.sim.wire = append(t.sim.wire, clone(m))
	}
}

func (simTransport) Flush() {}

func (s *sim) chance(perMille int) bool { return s.rng.IntN(1000) < perMille }

// alive is a random running store, nil if none is.
func (s *sim) alive() *simNode {
	at := s.rng.IntN(len(s.nodes))
	for i := range s.nodes {
		if n := s.nodes[(at+i)%len(s.nodes)]; n.store != nil {
			return n
		}
	}
	return nil
}

// step does one random thing.
func (s *sim) step() {
	switch roll := s.rng.IntN(1000); {
	case s.sleepy && roll >= 850 && roll < 997 && s.chance(s.laziness()):
		s.pass(time.Duration(1+s.rng.IntN(8)) * time.Millisecond)
	case roll < 450:
		if n := s.alive(); n != nil {
			s.run(n)
		}
	case roll < 750:
		s.deliver()
		if s.sleepy { // time passes faster, and the pings alone would fill the wire
			s.deliver()
		}
	case roll < 850:
		s.pass(time.Duration(1+s.rng.IntN(8)) * time.Millisecond)
	case roll < 920:
		s.write()
	case roll < 970:
		s.read()
	case roll < 996:
		s.deleteRange()
	case roll < 997:
		s.disturb()
	default:
		s.repair()
	}
}

// laziness is how often nothing is done, per mille, when there is to be little to do: above
// zero while a deposed leader may believe that it leads.
func (s *sim) laziness() int {
	for _, n := range s.nodes {
		if n.cut || s.now.Before(n.stalled) {
			return 700
		}
	}
	return 980
}

// someone is a running store, mostly one that believes to lead; nil if none runs.
func (s *sim) someone() *simNode {
	n := s.alive()
	for range 3 {
		if n == nil || n.store.Status().Regions[0].Leads || s.chance(200) {
			break
		}
		n = s.alive()
	}
	return n
}

// run is a step of one store, or of one of its loops; a store whose disk has
// failed is down afterwards.
func (s *sim) run(n *simNode) {
	switch {
	case s.now.Before(n.stalled):
		return
	case s.chance(500):
		n.store.StepLoop(s.rng.IntN(4))
	default:
		n.store.Step()
	}
	if n.failed != nil {
		s.crash(n)
	}
}

// deliver takes a random message off the wire, and may lose or repeat it.
func (s *sim) deliver() {
	if len(s.wire) == 0 {
		return
	}
	i := s.rng.IntN(min(len(s.wire), 8)) // reordered, but not without end
	m := s.wire[i]
	s.wire = append(s.wire[:i], s.wire[i+1:]...)
	to := s.nodes[m.ToPeer.StoreId-1]
	switch {
	case to.store == nil, to.cut, s.chance(20):
		s.nodes[m.FromPeer.StoreId-1].unreachable(to.id)
		return
	case s.chance(20):
		s.wire = append(s.wire, clone(m))
	}
	_ = to.store.HandleRaftMessage(m) // refused: lost
}

func (n *simNode) unreachable(store uint64) {
	if n.store != nil {
		n.store.ReportUnreachable(store)
	}
}

// pass lets time go by; every store ticks by its own clock.
func (s *sim) pass(d time.Duration) {
	s.now = s.now.Add(d)
	for _, n := range s.nodes {
		if n.store != nil && !s.now.Before(n.nextTick) && !s.now.Before(n.stalled) {
			n.nextTick = s.now.Add(time.Duration(float64(20*time.Millisecond) / n.skew))
			n.store.Tick()
		}
	}
}

func (s *sim) write() {
	n := s.someone()
	if n == nil {
		return
	}
	w := &simWrite{key: fmt.Sprintf("w%06d", len(s.writes))}
	s.writes = append(s.writes, w)
	change := &raftstore.Write{Ops: []engine.Op{
		{CF: engine.Raw, Key: []byte(w.key), Value: []byte("v" + w.key)},
		{CF: engine.Raw, Key: fmt.Appendf(nil, "d%d", s.rng.IntN(100)), Value: []byte(w.key)},
	}}
	if s.chance(100) {
		change.Term = n.store.Status().Regions[0].Term
	}
	s.asked++
	n.store.Submit(firstRef, change, func(err error) {
		require.False(s.t, w.answered, "%s was answered twice", w.key)
		w.answered, w.err = true, err
		s.answered++
		s.trace.add("%s: %v", w.key, err)
		if err == nil {
			s.acked++
			require.NoError(s.t, n.failed, "%s was acknowledged after the disk had failed", w.key)
			s.readOn(n) // which must show it
		}
	})
}

// read checks that a linearizable view shows all that was acknowledged before.
func (s *sim) read() {
	if n := s.someone(); n != nil {
		s.readOn(n)
	}
}

func (s *sim) readOn(n *simNode) {
	before := len(s.writes)
	acked := make([]bool, before)
	for i, w := range s.writes {
		acked[i] = w.answered && w.err == nil
	}
	s.asked++
	if n.store.Status().Regions[0].Asleep {
		s.dozing++
	}
	ref := firstRef
	ref.Replica = s.chance(200)
	n.store.SubmitRead(ref, raftstore.Read{}, func(view *raftstore.Snapshot, err error) {
		s.answered++
		if err != nil {
			return
		}
		defer view.Close()
		s.reads++
		for i := max(0, before-50); i < before; i++ {
			if acked[i] {
				_, found, err := view.Get(engine.Raw, []byte(s.writes[i].key))
				require.NoError(s.t, err)
				require.True(s.t, found, "store %d in term %d does not show %s, which was acknowledged before the read began", n.id, view.Term(), s.writes[i].key)
			}
		}
	})
}

func (s *sim) deleteRange() {
	if n := s.someone(); n != nil {
		from := s.rng.IntN(100)
		s.asked++
		n.store.Submit(firstRef, &raftstore.Write{Ranges: []engine.Range{
			{CF: engine.Raw, From: fmt.Appendf(nil, "d%d", from), To: fmt.Appendf(nil, "d%dz", from)},
		}}, func(error) { s.answered++ })
	}
}

// disturb cuts a store off, cuts its power now or soon, or ends its process.
func (s *sim) disturb() {
	n := s.alive()
	if n == nil {
		return
	}
	switch s.rng.IntN(7) {
	case 0, 1:
		n.cut = true
	case 2:
		n.cutAt = n.disk.Changes() + 1 + s.rng.Uint64N(6)
		n.disk.CutAt(n.cutAt)
	case 3:
		s.crash(n)
	case 4, 5:
		n.stalled = s.now.Add(time.Duration(s.rng.IntN(1000)) * time.Millisecond)
	case 6:
		require.NoError(s.t, n.engine.Flush(context.Background()))
	}
}

// crash ends a store and its power. What waited is answered by Close.
func (s *sim) crash(n *simNode) {
	seed := s.rng.Uint64()
	n.disk.Crash(seed)
	n.cutAt = 0
	n.engine = n.engine.Crash(rand.New(rand.NewPCG(seed, n.id)))
	if n.failed == nil {
		n.failed = errors.New("power cut")
	}
	require.NoError(s.t, n.store.Close(context.Background()))
	_ = n.log.Close() // its disk is gone
	n.store = nil
	s.trace.add("store %d crashes", n.id)
}

// repair brings a store back, or ends a partition.
func (s *sim) repair() {
	n := s.nodes[s.rng.IntN(len(s.nodes))]
	n.cut = false
	if n.store == nil {
		s.boot(n)
	}
}

// finish repairs everything, lets the cluster come to rest and checks the end.
func (s *sim) finish() {
	for _, n := range s.nodes {
		if n.store != nil && n.cutAt > 0 && n.disk.Changes() >= n.cutAt {
			s.crash(n) // it has not noticed yet: the power went while it made the next segment
		}
		n.disk.CutAt(0)
		n.cut, n.stalled = false, time.Time{}
		if n.store == nil {
			s.boot(n)
		}
	}
	s.settle()
	s.check()
	for _, n := range s.nodes {
		require.NoError(s.t, n.store.Close(context.Background()))
		require.NoError(s.t, n.log.Close())
		s.traceFiles(n)
	}
	require.Equal(s.t, s.asked, s.answered, "every request is answered once")
	s.t.Logf("%d writes, %d acknowledged, %d reads, %d of a sleeping region", len(s.writes), s.acked, s.reads, s.dozing)
	require.True(s.t, !s.sleepy || s.dozing > 0, "the region never slept")
	require.NotZero(s.t, s.acked)
	require.NotZero(s.t, s.reads)
}

// settle runs without disturbance until all replicas have applied the same.
func (s *sim) settle() {
	for range 3000 {
		for range 20 {
			for _, n := range s.nodes {
				s.run(n)
				require.NotNil(s.t, n.store, "a store failed with nothing wrong: %v", n.failed)
			}
			for len(s.wire) > 0 {
				m := s.wire[0]
				s.wire = s.wire[1:]
				_ = s.nodes[m.ToPeer.StoreId-1].store.HandleRaftMessage(m) // refused: lost
			}
		}
		s.pass(5 * time.Millisecond)
		if s.calm() {
			return
		}
	}
	s.t.Fatalf("the cluster does not come to rest: %+v", s.statuses())
}

func (s *sim) statuses() (all []raftstore.RegionStatus) {
	for _, n := range s.nodes {
		all = append(all, n.store.Status().Regions[0])
	}
	return all
}

// calm reports whether there is one leader, and all replicas have applied the whole log of its term.
func (s *sim) calm() bool {
	all := s.statuses()
	leaders := 0
	for _, r := range all {
		if r.Leads {
			leaders++
		}
		if r.Term != all[0].Term || r.Applied != all[0].Applied || r.Last != all[0].Last || r.Applied != r.Last {
			return false
		}
	}
	return leaders == 1
}

func (s *sim) check() {
	contents := make([]map[string]string, len(s.nodes))
	for i, n := range s.nodes {
		contents[i] = dump(s.t, n.engine)
		require.Equal(s.t, contents[0], contents[i], "stores 1 and %d differ", n.id)
	}
	for _, w := range s.writes {
		if !w.answered {
			continue
		}
		_, there := contents[0][w.key]
		var unknown *region.Undetermined
		switch {
		case w.err == nil:
			require.True(s.t, there, "%s was acknowledged and is lost", w.key)
		case !errors.As(w.err, &unknown):
			require.False(s.t, there, "%s was refused (%v) and is there", w.key, w.err)
		}
	}
}

func dump(t *testing.T, e engine.Engine) map[string]string {
	t.Helper()
	view := e.Snapshot()
	defer view.Close()
	it := view.Iterator(engine.Raw, engine.IterOptions{})
	all := map[string]string{}
	for ok := it.First(); ok; ok = it.Next() {
		value, err := it.Value()
		require.NoError(t, err)
		all[string(it.Key())] = string(value)
	}
	require.NoError(t, it.Err())
	require.NoError(t, it.Close())
	return all
}

// traceFiles adds the bytes of a store's log to the trace.
func (s *sim) traceFiles(n *simNode) {
	names, err := n.disk.List("log")
	require.NoError(s.t, err)
	for _, name := range names {
		f, err := n.disk.Open(n.disk.PathJoin("log", name))
		require.NoError(s.t, err)
		b, err := io.ReadAll(f)
		require.NoError(s.t, err)
		require.NoError(s.t, f.Close())
		s.trace.add("store %d file %s: %x", n.id, name, sha256.Sum256(bytes.TrimRight(b, "\x00")))
	}
}
