package raftstore_test

import (
	"context"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/pkg/errors"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/memdb"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/raftstore"
	"github.com/flotillakv/flotilla/raftstore/admission"
	"github.com/flotillakv/flotilla/raftstore/logstore"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/snap"
	"github.com/flotillakv/flotilla/tests/frames"
	"github.com/flotillakv/flotilla/tests/sim/disk"
)

// manual is stores on one goroutine that never lose a message: for what can be
// said step by step.
type manual struct {
	t      *testing.T
	now    time.Time
	config raftstore.Config
	nodes  []*manualNode
	wire   []*raft_serverpb.RaftMessage
	ids    *idSource // nil: no scheduler

	cut       map[uint64]bool                       // unreachable stores
	lost      func(*raft_serverpb.RaftMessage) bool // messages that do not arrive; nil: all do
	engines   memdb.Options                         // of remake
	snapshots bool
	chunk     int          // bytes of a snapshot at a time
	onChunk   func() error // before a chunk of a snapshot arrives
	onOffer   func(*raft_serverpb.RaftMessage) error

	onWire func(*raft_serverpb.RaftMessage) // sees what is sent; may be nil
	adjust func(*raftstore.Options)         // of a store that is opened; may be nil

	deletedAt map[string]uint64 // the reset times with which raise has deleted keys
}

type manualNode struct {
	id     uint64
	disk   *disk.Disk
	engine *hookedEngine
	log    *logstore.Store
	store  *raftstore.Store
	failed error
	lags   bool // its apply workers stand still
	idles  bool // its background workers do
	hangs  bool // its log writer does, as on a disk that hangs

	snapshots *snap.Manager
	wrap      func(engine.Engine) engine.Engine // nil: the store gets the engine as it is
}

func (n *manualNode) step() (did bool) {
	if !n.lags && !n.idles && !n.hangs {
		return n.store.Step()
	}
	for p := range raftstore.Parts {
		if p == raftstore.ApplyPart && n.lags || p == raftstore.BackgroundPart && n.idles || p == raftstore.LogPart && n.hangs {
			continue
		}
		did = n.store.StepPart(p) || did
	}
	return did
}

// hookedEngine lets a test act between the steps of a read.
type hookedEngine struct {
	*memdb.Engine
	onSnapshot func()
}

func (e *hookedEngine) Snapshot() engine.Snapshot {
	if e.onSnapshot != nil {
		e.onSnapshot()
	}
	return e.Engine.Snapshot()
}

func newManual(t *testing.T, stores int) *manual {
	if testing.Short() {
		t.Skip("one goroutine drives these stores, so the race detector has nothing to find")
	}
	m := &manual{t: t, now: time.Unix(1_700_000_000, 0), config: testConfig(), cut: map[uint64]bool{}}
	for id := uint64(1); id <= uint64(stores); id++ {
		n := &manualNode{id: id, disk: disk.New(id), engine: &hookedEngine{Engine: memdb.New(memdb.Options{FlushBytes: -1})}}
		m.nodes = append(m.nodes, n)
	}
	t.Cleanup(func() {
		for _, n := range m.nodes {
			if n.store != nil {
				require.NoError(t, n.store.Close(context.Background()))
				_ = n.log.Close() // the test may have failed its disk
			}
		}
	})
	return m
}

// remake gives a store another, empty engine.
func (m *manual) remake(n *manualNode) { n.engine = &hookedEngine{Engine: memdb.New(m.engines)} }

func (m *manual) Send(message *raft_serverpb.RaftMessage) {
	if m.onWire != nil {
		m.onWire(message)
	}
	m.wire = append(m.wire, clone(message))
}

func (m *manual) Flush() {}

func (m *manual) open(n *manualNode) error {
	log, err := logstore.Open(n.disk, "log", logstore.Options{
		SegmentBytes: 64 << 10, Rand: rand.New(rand.NewPCG(n.id, 5)), Go: func(f func()) { f() },
	})
	if err != nil {
		return err
	}
	n.failed = nil
	var e engine.Engine = n.engine
	if n.wrap != nil {
		e = n.wrap(e)
	}
	n.log = log
	if m.snapshots {
		if err := m.openSnapshots(n); err != nil {
			_ = log.Close()
			return err
		}
	}
	o := raftstore.Options{
		Snapshots: n.snapshots, OpenSnapshot: m.openSnapshot,
		StoreID: n.id, ClusterID: 7, Config: m.config, Engine: e, Log: log, Manual: true,
		Transport: m, Now: func() time.Time { return m.now }, Rand: rand.New(rand.NewPCG(n.id, 6)),
		Fatal: func(err error) { n.failed = err },
	}
	if m.ids != nil {
		o.Scheduler = m.ids
	}
	if m.adjust != nil {
		m.adjust(&o)
	}
	store, err := raftstore.Open(o)
	if err != nil {
		_ = log.Close() // the error of Open counts
		return err
	}
	n.store = store
	return nil
}

func (m *manual) start() *manual {
	m.t.Helper()
	for _, n := range m.nodes {
		require.NoError(m.t, m.open(n))
	}
	return m
}

// boot starts the stores and brings them to their first leader, store 1.
func (m *manual) boot() *manual {
	m.t.Helper()
	m.start()
	for _, n := range m.nodes {
		require.NoError(m.t, n.store.Bootstrap(firstRegion(len(m.nodes)), n.id == 1))
	}
	m.run()
	require.True(m.t, m.nodes[0].status().Leads)
	return m
}

func (n *manualNode) status() raftstore.RegionStatus { return n.store.Status().Regions[0] }

// run steps and delivers until nothing moves.
func (m *manual) run() {
	for m.step() {
	}
}

// step steps every store once and delivers what they have sent.
func (m *manual) step() (moved bool) {
	for _, n := range m.nodes {
		if n.store != nil {
			moved = n.step() || moved
		}
	}
	wire := m.wire
	m.wire = nil // what arrives may be answered at once
	for _, message := range wire {
		to := m.nodes[message.ToPeer.StoreId-1]
		if to.store == nil || m.cut[message.FromPeer.StoreId] || m.cut[to.id] || m.lost != nil && m.lost(message) {
			continue
		}
		_ = frames.Deliver(to.store, message, true) // refused: lost
		moved = true
	}
	return moved || len(m.wire) > 0
}

// tick passes ticks to all stores.
func (m *manual) tick(n int) {
	for range n {
		m.now = m.now.Add(m.config.TickInterval.Std())
		for _, n := range m.nodes {
			if n.store != nil {
				n.store.Tick()
			}
		}
		m.run()
	}
}

// answer is what a request was told.
type answer struct {
	given bool
	err   error
}

func (n *manualNode) submit(w *raftstore.Write) *answer {
	a := &answer{}
	n.store.Submit(firstRef, w, func(err error) {
		if a.given {
			panic("answered twice")
		}
		a.given, a.err = true, err
	})
	return a
}

func put(key, value string) *raftstore.Write {
	return &raftstore.Write{Ops: []engine.Op{{CF: engine.Raw, Key: []byte(key), Value: []byte(value)}}}
}

func TestVotesBeforeTheRegionAreNotLost(t *testing.T) {
	m := newManual(t, 3).start()
	for _, n := range m.nodes {
		require.NoError(t, n.store.Bootstrap(firstRegion(3), n.id == 1))
		m.run() // the first one campaigns before the others know the region
	}
	require.True(t, m.nodes[0].status().Leads, "without a tick")
	a := m.nodes[0].submit(put("k", "v"))
	m.run()
	require.Equal(t, answer{given: true}, *a)
}

func TestBootstrapIsIdempotentAndChecked(t *testing.T) {
	m := newManual(t, 3).boot()
	n := m.nodes[0]
	require.NoError(t, n.store.Bootstrap(firstRegion(3), true))
	m.run()
	require.EqualValues(t, 6, n.status().Term, "no second election")

	other := firstRegion(3)
	other.Id = 2
	require.ErrorContains(t, n.store.Bootstrap(other, true), "already has region 1")
	foreign := firstRegion(3)
	foreign.Peers[0].Id = 999
	require.ErrorContains(t, n.store.Bootstrap(foreign, true), "another peer")
	elsewhere := firstRegion(3)
	elsewhere.Id, elsewhere.Peers = 3, elsewhere.Peers[1:]
	require.ErrorContains(t, n.store.Bootstrap(elsewhere, true), "no peer on store 1")
	require.Error(t, n.store.Bootstrap(&metapb.Region{Id: 4}, true))
	require.Len(t, n.store.Regions(), 1)
	require.EqualValues(t, 1, n.store.RegionFor([]byte("any")).Id)
}

// The cost of a batch is counted, not timed: it must not grow.
func TestWritesThatWaitTogetherShareEverything(t *testing.T) {
	m := newManual(t, 3).boot()
	n := m.nodes[0]
	before := n.store.Status()
	var answers []*answer
	for i := range 256 {
		answers = append(answers, n.submit(put(key(i), "v")))
	}
	m.run()
	for _, a := range answers {
		require.Equal(t, answer{given: true}, *a)
	}
	c, b := n.store.Status().Counters, before.Counters
	require.EqualValues(t, 256, c.Proposals-b.Proposals)
	require.EqualValues(t, 1, c.ProposedEntry-b.ProposedEntry, "entries")
	require.EqualValues(t, 1, c.LogWrites-b.LogWrites, "syncs")
	require.EqualValues(t, 1, c.EngineWrites-b.EngineWrites, "engine batches")
	require.LessOrEqual(t, c.Messages-b.Messages, uint64(4), "messages: an append and the news of the commit, to two followers")
	for _, follower := range m.nodes[1:] {
		require.Less(t, follower.store.Status().Counters.LogWrites, uint64(5))
	}
}

func TestAnIdleClusterIsQuiet(t *testing.T) {
	m := newManual(t, 3).boot()
	m.tick(10)
	before := m.nodes[0].store.Status()
	m.tick(20)
	after := m.nodes[0].store.Status()
	require.EqualValues(t, 20, after.Counters.Messages-before.Counters.Messages, "a heartbeat to each follower every second tick, and nothing else")
	require.Equal(t, before.Counters.LogWrites, after.Counters.LogWrites)
	require.Equal(t, before.Counters.EngineWrites, after.Counters.EngineWrites)
	for _, n := range m.nodes {
		require.False(t, n.store.Step())
	}
}

func TestLeaseReadsAskNobody(t *testing.T) {
	m := newManual(t, 3).boot()
	n := m.nodes[0]
	m.tick(2)
	before := n.store.Status().Counters
	for range 10 {
		view, err := n.store.Snapshot(t.Context(), firstRef)
		require.NoError(t, err)
		require.EqualValues(t, 6, view.Term())
		require.EqualValues(t, 1, view.Region().Id)
		view.Close()
	}
	after := n.store.Status().Counters
	require.EqualValues(t, 10, after.LeaseReads-before.LeaseReads)
	require.Equal(t, before.Messages, after.Messages)
}

// A caller may be held up between asking the lease and taking the view; by then
// another leader may have answered writes.
func TestALeaseMustHoldAfterTheViewWasTaken(t *testing.T) {
	m := newManual(t, 3).boot()
	n := m.nodes[0]
	m.tick(2)
	n.engine.onSnapshot = func() { m.now = m.now.Add(time.Second) }
	answered := false
	n.store.SubmitRead(firstRef, raftstore.Read{}, func(view *raftstore.Snapshot, err error) {
		answered = true
		require.NoError(t, err)
		view.Close()
	})
	require.False(t, answered, "the lease ended while the view was taken")
	n.engine.onSnapshot = nil
	m.run()
	require.True(t, answered, "a quorum was asked instead")
	require.EqualValues(t, 1, n.store.Status().Counters.QuorumReads)
}

func TestLimitsAnswerBusyAndAreGivenBack(t *testing.T) {
	m := newManual(t, 1)
	m.config.PeerPendingWrites, m.config.PeerPendingReads = 10, 3
	m.config.Lease = 0
	m.boot()
	n := m.nodes[0]
	for range 3 {
		var waiting, busy int
		for i := range 15 {
			if a := n.submit(put(key(i), "v")); !a.given {
				waiting++
			} else {
				require.ErrorAs(t, a.err, new(*region.Busy))
				busy++
			}
		}
		require.Equal(t, [2]int{10, 5}, [2]int{waiting, busy})
		reads := 0
		for range 5 {
			n.store.SubmitRead(firstRef, raftstore.Read{}, func(view *raftstore.Snapshot, err error) {
				if err != nil {
					require.ErrorAs(t, err, new(*region.Busy))
					return
				}
				view.Close()
				reads++
			})
		}
		m.run()
		require.Equal(t, 3, reads)
	}
}

func TestByteLimitsAnswerBusy(t *testing.T) {
	m := newManual(t, 1)
	m.config.EntryMaxBytes, m.config.PeerPendingBytes, m.config.StorePendingBytes = 1000, 2500, 1<<20
	m.boot()
	n := m.nodes[0]
	value := string(make([]byte, 900))
	require.False(t, n.submit(put("a", value)).given)
	require.False(t, n.submit(put("b", value)).given)
	require.ErrorAs(t, n.submit(put("c", value)).err, new(*region.Busy))
	m.run()
	require.False(t, n.submit(put("c", value)).given)
}

func TestWritesThatCouldNotBeAppliedAreRefused(t *testing.T) {
	m := newManual(t, 1)
	m.config.EntryMaxBytes, m.config.EntryMaxOps, m.config.KeyMaxBytes = 1000, 4, 20
	m.start()
	r := firstRegion(1)
	r.StartKey, r.EndKey = []byte("b"), []byte("y")
	n := m.nodes[0]
	require.NoError(t, n.store.Bootstrap(r, true))
	m.run()
	raw := func(key string) engine.Op { return engine.Op{CF: engine.Raw, Key: []byte(key)} }
	span := func(from, to string) engine.Range {
		return engine.Range{CF: engine.Raw, From: []byte(from), To: []byte(to)}
	}
	tooLarge, outside := new(*region.EntryTooLarge), new(*region.KeyNotInRegion)
	for name, c := range map[string]struct {
		write raftstore.Write
		want  any // nil: some error
	}{
		"value":           {*put("c", string(make([]byte, 1000))), tooLarge},
		"operations":      {raftstore.Write{Ops: []engine.Op{raw("c"), raw("d"), raw("e"), raw("f"), raw("g")}}, tooLarge},
		"key":             {*put("cccccccccccccccccccccc", ""), tooLarge},
		"before":          {*put("a", ""), outside},
		"at the end":      {*put("y", ""), outside},
		"second key":      {raftstore.Write{Ops: []engine.Op{raw("c"), raw("z")}}, outside},
		"local":           {raftstore.Write{Ops: []engine.Op{{CF: engine.Local, Key: []byte("c")}}}, nil},
		"no such family":  {raftstore.Write{Ops: []engine.Op{{CF: 77, Key: []byte("c")}}}, nil},
		"both":            {raftstore.Write{Ops: []engine.Op{raw("c")}, Ranges: []engine.Range{span("c", "d")}}, nil},
		"range before":    {raftstore.Write{Ranges: []engine.Range{span("a", "c")}}, outside},
		"range beyond":    {raftstore.Write{Ranges: []engine.Range{span("c", "z")}}, outside},
		"long range end":  {raftstore.Write{Ranges: []engine.Range{span("c", "dddddddddddddddddddddd")}}, tooLarge},
		"range of locals": {raftstore.Write{Ranges: []engine.Range{{CF: engine.Local, From: []byte("c")}}}, nil},
	} {
		a := n.submit(&c.write)
		require.True(t, a.given, name)
		require.Error(t, a.err, name)
		if c.want != nil {
			require.ErrorAs(t, a.err, c.want, name)
		}
	}
	require.Equal(t, answer{given: true}, *n.submit(&raftstore.Write{}), "nothing to do")
	fine := n.submit(&raftstore.Write{Ranges: []engine.Range{span("c", "")}})
	m.run()
	require.Equal(t, answer{given: true}, *fine)
}

func TestRequestsForOthersAreSentAway(t *testing.T) {
	m := newManual(t, 3).boot()
	ask := func(n *manualNode, ref region.Ref) (err error) {
		n.store.Submit(ref, put("k", "v"), func(e error) { err = e })
		return err
	}
	leader, follower := m.nodes[0], m.nodes[1]
	with := func(change func(*region.Ref)) region.Ref {
		ref := firstRef
		change(&ref)
		return ref
	}
	require.ErrorAs(t, ask(leader, with(func(r *region.Ref) { r.Store, r.Region = 2, 99 })), new(*region.StoreNotMatch), "the store comes first")
	require.ErrorAs(t, ask(leader, with(func(r *region.Ref) { r.Region = 99 })), new(*region.NotFound))
	require.ErrorAs(t, ask(leader, with(func(r *region.Ref) { r.Peer = 102 })), new(*region.PeerMismatch))
	require.ErrorAs(t, ask(leader, with(func(r *region.Ref) { r.Epoch.Version = 2 })), new(*region.EpochNotMatch))
	require.ErrorAs(t, ask(leader, with(func(r *region.Ref) { r.Term = 4 })), new(*region.StaleCommand))
	var notLeader *region.NotLeader
	require.ErrorAs(t, ask(follower, firstRef), &notLeader)
	require.EqualValues(t, 101, notLeader.Leader.Id)
	_, err := follower.store.Snapshot(t.Context(), firstRef)
	require.ErrorAs(t, err, &notLeader)

	conditional := put("k", "v")
	conditional.Term = 5
	a := leader.submit(conditional)
	m.run()
	require.ErrorAs(t, a.err, new(*region.StaleCommand))
}

func TestRaftMessagesAreChecked(t *testing.T) {
	m := newManual(t, 3).boot()
	store := m.nodes[0].store
	good := func() *raft_serverpb.RaftMessage {
		return &raft_serverpb.RaftMessage{
			RegionId: 1, FromPeer: &metapb.Peer{Id: 102, StoreId: 2}, ToPeer: &metapb.Peer{Id: 101, StoreId: 1},
			Message: &eraftpb.Message{MsgType: eraftpb.MessageType_MsgHeartbeatResponse, From: 102, To: 101, Term: 6},
		}
	}
	require.NoError(t, store.HandleRaftMessage(good()))
	bad, other := new(*admission.BadMessage), new(*region.StoreNotMatch)
	for name, c := range map[string]struct {
		spoil func(*raft_serverpb.RaftMessage)
		want  any
	}{
		"no sender":        {func(m *raft_serverpb.RaftMessage) { m.FromPeer = nil }, bad},
		"no receiver":      {func(m *raft_serverpb.RaftMessage) { m.ToPeer = nil }, bad},
		"empty":            {func(m *raft_serverpb.RaftMessage) { m.Message = nil }, bad},
		"other sender":     {func(m *raft_serverpb.RaftMessage) { m.Message.From = 103 }, bad},
		"other receiver":   {func(m *raft_serverpb.RaftMessage) { m.Message.To = 103 }, bad},
		"snapshot":         {func(m *raft_serverpb.RaftMessage) { m.Message.MsgType = eraftpb.MessageType_MsgSnapshot }, bad},
		"nil entry":        {func(m *raft_serverpb.RaftMessage) { m.Message.Entries = []*eraftpb.Entry{nil} }, bad},
		"other store":      {func(m *raft_serverpb.RaftMessage) { m.ToPeer.StoreId = 2 }, other},
		"other peer":       {func(m *raft_serverpb.RaftMessage) { m.ToPeer.Id, m.Message.To = 201, 201 }, new(*region.PeerMismatch)},
		"no member":        {func(m *raft_serverpb.RaftMessage) { m.FromPeer.Id, m.Message.From = 999, 999 }, bad},
		"member elsewhere": {func(m *raft_serverpb.RaftMessage) { m.FromPeer.StoreId = 3 }, bad},
		"member nowhere":   {func(m *raft_serverpb.RaftMessage) { m.FromPeer.StoreId = 0 }, bad},
		"other region":     {func(m *raft_serverpb.RaftMessage) { m.RegionId = 9 }, new(*region.NotFound)},
	} {
		message := good()
		c.spoil(message)
		require.ErrorAs(t, store.HandleRaftMessage(message), c.want, name)
	}
	require.Error(t, store.HandleRaftMessage(nil))
	require.Error(t, store.HandleRaftMessage(&raft_serverpb.RaftMessage{}))

	// What only Raft can tell is counted, and changes nothing.
	absurd := good()
	absurd.Message.LogTerm = absurd.Message.Term + 1
	require.NoError(t, store.HandleRaftMessage(absurd))
	m.run()
	require.NotZero(t, store.Status().Counters.Rejected)

	dropped := 0
	for range 2 * m.config.PeerPendingMessages {
		if err := store.HandleRaftMessage(good()); err != nil {
			require.ErrorAs(t, err, new(*region.Busy))
			dropped++
		}
	}
	require.Equal(t, m.config.PeerPendingMessages, dropped)
	m.run()
	require.NoError(t, store.HandleRaftMessage(good()))
}

func TestAFailedSyncIsTheEnd(t *testing.T) {
	m := newManual(t, 1).boot()
	n := m.nodes[0]
	broken := errors.New("sync failed")
	n.disk.Inject(func(op disk.Op) error {
		if op.Kind == disk.Sync {
			return broken
		}
		return nil
	})
	placed := n.submit(put("a", "1"))
	m.run()
	require.ErrorIs(t, n.failed, broken)
	require.ErrorIs(t, n.store.Failure(), broken)
	require.True(t, placed.given)
	require.ErrorAs(t, placed.err, new(*region.Undetermined))

	later := n.submit(put("b", "1"))
	require.True(t, later.given)
	require.ErrorAs(t, later.err, new(*region.Stopping))
	_, err := n.store.Snapshot(t.Context(), firstRef)
	require.ErrorAs(t, err, new(*region.Stopping))
	require.False(t, n.store.Step())
	require.ErrorAs(t, n.store.HandleRaftMessage(&raft_serverpb.RaftMessage{}), new(*region.Stopping))
}

func TestAFailedEngineIsTheEnd(t *testing.T) {
	m := newManual(t, 1).boot()
	n := m.nodes[0]
	broken := errors.New("no space")
	n.engine.FailWrite(1, broken)
	a := n.submit(put("a", "1"))
	m.run()
	require.ErrorIs(t, n.failed, broken)
	require.ErrorAs(t, a.err, new(*region.Undetermined))
}

func TestCloseAnswersEverybody(t *testing.T) {
	m := newManual(t, 3).boot()
	n := m.nodes[0]
	inMailbox := n.submit(put("a", "1"))
	require.NoError(t, n.store.Close(t.Context()))
	require.ErrorAs(t, inMailbox.err, new(*region.Stopping))

	m = newManual(t, 3).boot()
	n = m.nodes[0]
	placed := n.submit(put("a", "1"))
	n.store.Step() // proposed; no follower has answered
	require.False(t, placed.given)
	require.NoError(t, n.store.Close(t.Context()))
	require.ErrorAs(t, placed.err, new(*region.Undetermined))
	require.NoError(t, n.store.Close(t.Context()), "closing twice is harmless")
}

// TiKV's clients try another replica only after a response, or after 20 seconds.
func TestALeaderThatIsCutOffGivesUpItsConditionalWrites(t *testing.T) {
	m := newManual(t, 3).boot()
	n := m.nodes[0]
	m.cut[n.id] = true
	conditional := put("a", "1")
	conditional.Term = n.status().Term
	placed := n.submit(conditional)
	m.run()
	plain := n.submit(put("b", "1"))
	m.run()

	m.tick(m.config.ElectionTicksMax)
	require.False(t, placed.given, "an election may still decide the write")

	m.tick(2 * m.config.ElectionTicksMax)
	require.ErrorAs(t, placed.err, new(*region.Undetermined))
	require.False(t, plain.given, "its client would repeat it")

	clear(m.cut)
	m.tick(2 * m.config.ElectionTicksMax) // a second answer would panic
	require.ErrorAs(t, plain.err, new(*region.StaleCommand))
}

func TestDrainRefusesNewRequestsAndKeepsReplicating(t *testing.T) {
	m := newManual(t, 3).boot()
	require.NoError(t, m.nodes[1].store.Drain(t.Context()))
	require.ErrorAs(t, m.nodes[1].submit(put("a", "1")).err, new(*region.Stopping))
	a := m.nodes[0].submit(put("a", "1"))
	m.run()
	require.Equal(t, answer{given: true}, *a)
	m.tick(2)
	require.Equal(t, "1", engineGet(t, m.nodes[1].engine, "a"))
}

// The log gives its space back while writes go on, as soon as the engines are
// durable, and not before.
func TestTheLogIsCutBehindDurableReplicas(t *testing.T) {
	m := newManual(t, 3)
	m.config.LogFlushBytes = 1 << 40
	m.boot()
	write := func(n int) {
		for i := range n {
			a := m.nodes[0].submit(put(key(i), string(make([]byte, 4096))))
			m.run()
			require.Equal(t, answer{given: true}, *a)
			if i%16 == 0 {
				m.tick(1)
			}
		}
	}
	write(200)
	m.tick(20)
	grown := m.nodes[0].store.Status().Log
	require.Greater(t, grown.Segments, 8, "no engine is durable: nothing may go")
	for _, n := range m.nodes {
		require.NoError(t, n.engine.Flush(t.Context()))
	}
	m.tick(20)
	for _, n := range m.nodes {
		require.Less(t, n.store.Status().Log.Segments, 5, "store %d", n.id)
	}

	// One replica is away: the others keep what it will need.
	away := m.nodes[2]
	require.NoError(t, away.store.Close(t.Context()))
	require.NoError(t, away.log.Close())
	away.store = nil
	write(200)
	for _, n := range m.nodes[:2] {
		require.NoError(t, n.engine.Flush(t.Context()))
	}
	m.tick(20)
	require.Greater(t, m.nodes[0].store.Status().Log.Segments, 8)
	require.NoError(t, m.open(away))
	m.tick(20)
	require.NoError(t, away.engine.Flush(t.Context()))
	m.tick(20)
	require.Equal(t, m.nodes[0].status().Applied, away.status().Applied)
	require.Less(t, m.nodes[0].store.Status().Log.Segments, 5)
}

// An engine with few writes does not flush by itself; when the log grows it is
// asked to.
func TestAQuietEngineIsFlushed(t *testing.T) {
	m := newManual(t, 1)
	m.config.LogFlushBytes, m.config.LogFlushAfter = 200<<10, quantity.Second
	m.boot()
	n := m.nodes[0]
	for i := range 100 {
		a := n.submit(put(key(i), string(make([]byte, 4096))))
		m.run()
		require.Equal(t, answer{given: true}, *a)
	}
	require.Zero(t, n.engine.DurableSeq())
	m.tick(200)
	require.NotZero(t, n.engine.DurableSeq())
	require.Less(t, n.store.Status().Log.Segments, 5)
}

func TestConfigIsValidated(t *testing.T) {
	fine := raftstore.DefaultConfig()
	require.NoError(t, fine.Validate())
	for name, spoil := range map[string]func(*raftstore.Config){
		"tick":             func(c *raftstore.Config) { c.TickInterval = 0 },
		"heartbeat":        func(c *raftstore.Config) { c.HeartbeatTicks = 0 },
		"election":         func(c *raftstore.Config) { c.ElectionTicks = 2 },
		"election range":   func(c *raftstore.Config) { c.ElectionTicksMax = 10 },
		"lease":            func(c *raftstore.Config) { c.Lease = 740 * quantity.Millisecond },
		"negative lease":   func(c *raftstore.Config) { c.Lease = -1 },
		"entry":            func(c *raftstore.Config) { c.EntryMaxBytes = 0 },
		"ops":              func(c *raftstore.Config) { c.EntryMaxOps = -1 },
		"key":              func(c *raftstore.Config) { c.KeyMaxBytes = 0 },
		"pending writes":   func(c *raftstore.Config) { c.PeerPendingWrites = 0 },
		"pending bytes":    func(c *raftstore.Config) { c.PeerPendingBytes = 1 },
		"store bytes":      func(c *raftstore.Config) { c.StorePendingBytes = 1 },
		"pending reads":    func(c *raftstore.Config) { c.PeerPendingReads = 0 },
		"message bytes":    func(c *raftstore.Config) { c.StorePendingMessageBytes = int64(c.EntryMaxBytes) },
		"hibernation":      func(c *raftstore.Config) { c.HibernateAfter = -1 },
		"sleep heartbeats": func(c *raftstore.Config) { c.SleepHeartbeatInterval = 0 },
		"disk reserve":     func(c *raftstore.Config) { c.DiskReserve = -1 },
		"pending messages": func(c *raftstore.Config) { c.PeerPendingMessages = 0 },
		"raft workers":     func(c *raftstore.Config) { c.RaftWorkers = -1 },
		"apply workers":    func(c *raftstore.Config) { c.ApplyWorkers = -1 },
		"heartbeats":       func(c *raftstore.Config) { c.RegionHeartbeatInterval = 0 },
		"store heartbeats": func(c *raftstore.Config) { c.StoreHeartbeatInterval = quantity.Millisecond },
		"log gc":           func(c *raftstore.Config) { c.LogGCInterval = 0 },
		"flush bytes":      func(c *raftstore.Config) { c.LogFlushBytes = 0 },
		"split size":       func(c *raftstore.Config) { c.RegionSplitBytes = 0 },
		"split keys":       func(c *raftstore.Config) { c.RegionSplitKeys = 0 },
		"split batch":      func(c *raftstore.Config) { c.SplitBatchKeys = 0 },
		"region size":      func(c *raftstore.Config) { c.RegionMaxBytes = c.RegionSplitBytes - 1 },
		"region keys":      func(c *raftstore.Config) { c.RegionMaxKeys = c.RegionSplitKeys - 1 },
		"split check":      func(c *raftstore.Config) { c.SplitCheckInterval = 0 },
		"load split":       func(c *raftstore.Config) { c.LoadSplitReads = -1 },
		"load window":      func(c *raftstore.Config) { c.LoadSplitWindow = 0 },
		"check cycle":      func(c *raftstore.Config) { c.ConsistencyCheckCycle = -1 },
		"check rate":       func(c *raftstore.Config) { c.ConsistencyCheckBytes = 0 },
		"flush after":      func(c *raftstore.Config) { c.LogFlushAfter = 0 },
	} {
		c := raftstore.DefaultConfig()
		spoil(&c)
		require.Error(t, c.Validate(), name)
	}
	m := newManual(t, 1)
	m.nodes[0].engine.Engine = memdb.New(memdb.Options{Limits: engine.Limits{BatchBytes: 1 << 20}})
	require.ErrorContains(t, m.open(m.nodes[0]), "does not fit the engine")
}

func TestSeveralWorkersShareTheRegions(t *testing.T) {
	m := newManual(t, 1)
	m.config.RaftWorkers, m.config.ApplyWorkers = 3, 2
	m.boot()
	a := m.nodes[0].submit(put("a", "1"))
	m.run()
	require.Equal(t, answer{given: true}, *a)
}
