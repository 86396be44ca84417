package raftstore_test

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pingcap/kvproto/pkg/raft_cmdpb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/pkg/errors"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/raftstore"
	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/keys"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// The regions of these tests: the source has the keys before "m", the target those
// from there on.
const (
	source = 1
	target = 2
)

func half(id uint64, stores int) *metapb.Region {
	r := &metapb.Region{Id: id, RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: 1}}
	if id == source {
		r.EndKey = []byte("m")
	} else {
		r.StartKey = []byte("m")
	}
	for store := uint64(1); store <= uint64(stores); store++ {
		r.Peers = append(r.Peers, &metapb.Peer{Id: 100*id + store, StoreId: store})
	}
	return r
}

// bootPair starts stores with the two regions, led by store 1 and, of the target,
// by the given one.
func (m *manual) bootPair(targetLeader uint64) *manual {
	m.t.Helper()
	m.start()
	for _, n := range m.nodes {
		require.NoError(m.t, n.store.BootstrapBeside(half(source, len(m.nodes)), n.id == 1))
		require.NoError(m.t, n.store.BootstrapBeside(half(target, len(m.nodes)), n.id == targetLeader))
	}
	m.run()
	m.tick(2)
	require.Equal(m.t, m.nodes[0], m.leader(source))
	require.Equal(m.t, m.nodes[targetLeader-1], m.leader(target))
	return m
}

// statusOf is a region on a node; nil when it is not there.
func (n *manualNode) statusOf(id uint64) *raftstore.RegionStatus {
	if n.store == nil {
		return nil
	}
	for _, r := range n.store.Status().Regions {
		if r.ID == id {
			return &r
		}
	}
	return nil
}

// leader returns the node that claims leadership in the highest term.
func (m *manual) leader(id uint64) (leader *manualNode) {
	term := uint64(0)
	for _, n := range m.nodes {
		if s := n.statusOf(id); s != nil && s.Leads && s.Term > term {
			leader, term = n, s.Term
		}
	}
	return leader
}

// regionOf returns a node's descriptor of a region; nil when it has none.
func (n *manualNode) regionOf(id uint64) *metapb.Region {
	for _, r := range n.store.Regions() {
		if r.Id == id {
			return r
		}
	}
	return nil
}

func (n *manualNode) refOf(id uint64) region.Ref {
	return region.Ref{Region: id, Epoch: region.EpochOf(n.regionOf(id))}
}

// writeTo puts a row through the leader of a region, and says what it was told.
func (m *manual) writeTo(id uint64, key, value string) *answer {
	a := &answer{}
	n := m.leader(id)
	n.store.Submit(n.refOf(id), put(key, value), func(err error) { a.given, a.err = true, err })
	return a
}

func (m *manual) mustWrite(id uint64, key, value string) {
	m.t.Helper()
	a := m.writeTo(id, key, value)
	for range 100 {
		if m.run(); a.given {
			break
		}
		m.tick(1)
	}
	require.Equal(m.t, answer{given: true}, *a, "region %d, key %s", id, key)
}

// read asks a node for a region's row.
func (m *manual) read(n *manualNode, ref region.Ref, key string) (value string, err error) {
	given := false
	n.store.SubmitRead(ref, raftstore.Read{}, func(view *raftstore.Snapshot, e error) {
		given, err = true, e
		if e != nil {
			return
		}
		defer view.Close()
		b, found, e := view.Get(engine.Raw, []byte(key))
		if value, err = string(b), e; !found {
			value = "absent"
		}
	})
	m.run()
	require.True(m.t, given, "a read was not answered")
	return value, err
}

func mergeInto(r *metapb.Region) *raft_cmdpb.AdminRequest {
	return &raft_cmdpb.AdminRequest{
		CmdType: raft_cmdpb.AdminCmdType_PrepareMerge, PrepareMerge: &raft_cmdpb.PrepareMergeRequest{Target: r},
	}
}

// merge begins the merge at the leader of the source.
func (m *manual) merge(from, into uint64) *adminAnswer {
	n := m.leader(from)
	return n.adminFor(n.refOf(from), mergeInto(n.regionOf(into)))
}

// begin begins the merge, as soon as everybody has heard of what changed last.
func (m *manual) begin(from, into uint64) {
	m.t.Helper()
	asked := &adminAnswer{given: true, err: context.Canceled}
	m.await("the merge begun", func() bool {
		if asked.given && asked.err != nil {
			asked = m.merge(from, into)
			m.run()
		}
		return asked.given && asked.err == nil
	})
}

// requireMerged asserts that every running node has the one region and nothing of the other.
func (m *manual) requireMerged(from, into uint64) {
	m.t.Helper()
	for _, n := range m.nodes {
		if n.store == nil {
			continue
		}
		require.NoError(m.t, n.failed)
		require.Nil(m.t, n.statusOf(from), "store %d has the source", n.id)
		r := n.regionOf(into)
		require.NotNil(m.t, r, "store %d", n.id)
		require.Empty(m.t, r.StartKey, "store %d", n.id)
		require.Empty(m.t, r.EndKey, "store %d", n.id)
	}
}

// await ticks until something holds.
func (m *manual) await(what string, holds func() bool) {
	m.t.Helper()
	for range 400 {
		if m.run(); holds() {
			return
		}
		m.tick(1)
	}
	for _, n := range m.nodes {
		if n.store == nil {
			continue
		}
		for _, r := range n.store.Status().Regions {
			m.t.Logf("store %d: %+v, %v", n.id, r, n.regionOf(r.ID))
		}
	}
	require.FailNow(m.t, "it did not come to be", what)
}

func (m *manual) merged(from uint64) func() bool {
	return func() bool {
		for _, n := range m.nodes {
			if n.store != nil && (n.statusOf(from) != nil || n.store.Failure() != nil) {
				return false
			}
		}
		return true
	}
}

func TestRegionsMerge(t *testing.T) {
	for _, leader := range []uint64{1, 2} {
		m := newManual(t, 3).bootPair(leader)
		m.mustWrite(source, "a", "1")
		m.mustWrite(target, "z", "1")
		before := m.nodes[0].refOf(source)
		a := m.merge(source, target)
		m.await("the merge", m.merged(source))
		require.NoError(t, a.err)
		require.True(t, a.given)
		m.requireMerged(source, target)

		r := m.nodes[0].regionOf(target)
		require.Equal(t, region.Epoch{ConfVer: 1, Version: 3}, region.EpochOf(r), "above both")
		m.mustWrite(target, "a", "2")
		m.mustWrite(target, "z", "2")
		n := m.leader(target)
		value, err := m.read(n, n.refOf(target), "a")
		require.NoError(t, err)
		require.Equal(t, "2", value)

		// A request for an old region is redirected.
		_, err = m.read(m.nodes[0], before, "a")
		require.ErrorAs(t, err, new(*region.NotFound))
		_, err = m.read(n, region.Ref{Region: target, Epoch: region.Epoch{ConfVer: 1, Version: 1}}, "z")
		require.ErrorAs(t, err, new(*region.EpochNotMatch))
	}
}

// From the proposal on the source takes nothing, and reads nothing by lease: S11.
func TestASourceServesNothingOnceItIsClosed(t *testing.T) {
	m := newManual(t, 3).bootPair(1)
	n := m.nodes[0]
	m.mustWrite(source, "a", "1")
	ref := n.refOf(source)
	_, err := m.read(n, ref, "a")
	require.NoError(t, err)
	require.Positive(t, n.store.Status().Counters.LeaseReads)

	a := m.merge(source, target)
	n.store.Step() // proposed, but not sent yet
	require.False(t, a.given)
	refused := []error{}
	n.store.SubmitRead(ref, raftstore.Read{}, func(view *raftstore.Snapshot, err error) { refused = append(refused, err) })
	n.store.Submit(ref, put("a", "2"), func(err error) { refused = append(refused, err) })
	m.wire = nil
	n.store.Step()
	require.Len(t, refused, 2)
	for _, err := range refused {
		require.ErrorAs(t, err, new(*region.Merging))
	}
	m.await("the merge", m.merged(source))
	require.Equal(t, "1", engineGet(t, n.engine, "a"))
}

// Reads at a source's replicas never miss what the target has taken: S11 again, with a
// leader that does not hear that it is closed permanently.
func TestNoReadAtTheSourceMissesAWriteOfTheTarget(t *testing.T) {
	m := newManual(t, 3).bootPair(2)
	n := m.nodes[0]
	m.mustWrite(source, "a", "1")
	ref := n.refOf(source)
	m.merge(source, target)
	m.run()
	m.cut[1] = true // the source's leader hears nothing more, also not what the target does
	m.cut[2], m.cut[3] = false, false
	m.await("a merge on the others", func() bool { return m.nodes[1].statusOf(source) == nil && m.nodes[2].statusOf(source) == nil })
	m.mustWrite(target, "a", "2")
	for _, ref := range []region.Ref{ref, n.refOf(source)} {
		value, err := "", error(nil)
		n.store.SubmitRead(ref, raftstore.Read{}, func(view *raftstore.Snapshot, e error) { err = e })
		m.run()
		require.Error(t, err, "an old value: %s", value)
	}
	delete(m.cut, 1)
	m.await("the merge", m.merged(source))
	m.requireMerged(source, target)
	require.Equal(t, "2", engineGet(t, n.engine, "a"))
}

// A replica of the source that is behind gets what it lacks from the target's log:
// its own group may be gone by then.
func TestAReplicaOfTheSourceCatchesUpFromTheTargetsLog(t *testing.T) {
	m := newManual(t, 3).bootPair(1)
	m.mustWrite(source, "a", "0")
	m.lost = func(r *raft_serverpb.RaftMessage) bool {
		return r.RegionId == source && (r.ToPeer.StoreId == 3 || r.FromPeer.StoreId == 3)
	}
	for i := range 20 {
		m.mustWrite(source, fmt.Sprintf("b%02d", i), "1")
	}
	lags := m.nodes[2]
	require.Equal(t, "absent", engineGet(t, lags.engine, "b00"))
	m.merge(source, target)
	m.await("the merge everywhere", m.merged(source))
	m.requireMerged(source, target)
	for i := range 20 {
		require.Equal(t, "1", engineGet(t, lags.engine, fmt.Sprintf("b%02d", i)))
	}
}

// S10: the log is kept from what every replica HAS. The source's leader restarts
// between the two commands, and the others must still get what they lack.
func TestTheSourcesLogIsKeptUntilTheTargetHasIt(t *testing.T) {
	m := newManual(t, 3)
	m.config.LogGCEntries = 1
	m.bootPair(2)
	m.mustWrite(source, "a", "0")
	var stopTarget bool
	m.lost = func(r *raft_serverpb.RaftMessage) bool {
		return r.RegionId == source && r.ToPeer.StoreId == 3 || r.RegionId == target && stopTarget
	}
	for i := range 30 {
		m.mustWrite(source, fmt.Sprintf("b%02d", i), "1")
	}
	stopTarget = true // no CommitMerge gets through
	m.merge(source, target)
	m.run()
	require.NotZero(t, m.nodes[0].statusOf(source).MergesInto)
	for _, n := range m.nodes {
		require.NoError(t, n.engine.Flush(context.Background()))
	}
	m.tick(30) // log GC, were it allowed, has its chance
	m.reopen(m.nodes[0])
	require.Equal(t, uint64(target), m.nodes[0].statusOf(source).MergesInto, "a restart remembers it")
	m.tick(30)
	stopTarget = false
	m.await("the merge everywhere", m.merged(source))
	m.requireMerged(source, target)
	for i := range 30 {
		require.Equal(t, "1", engineGet(t, m.nodes[2].engine, fmt.Sprintf("b%02d", i)))
	}
}

// reopen stops a node in order and starts it again.
func (m *manual) reopen(n *manualNode) {
	m.t.Helper()
	require.NoError(m.t, n.store.Close(context.Background()))
	require.NoError(m.t, n.log.Close())
	n.store = nil
	require.NoError(m.t, m.open(n))
}

// crash takes the power from a node, and starts it again.
func (m *manual) crash(n *manualNode, seed uint64) {
	m.t.Helper()
	require.NoError(m.t, n.store.Close(context.Background()))
	_ = n.log.Close()
	n.store = nil
	n.disk.Crash(seed)
	n.engine.Engine = n.engine.Crash(rand.New(rand.NewPCG(seed, n.id)))
	require.NoError(m.t, m.open(n))
}

// A target that has moved on is not merged into: the source opens again.
func TestAMergeIsRolledBackWhenTheTargetHasChanged(t *testing.T) {
	for _, leader := range []uint64{1, 2} {
		m := newManual(t, 3).bootPair(leader)
		stale := m.nodes[0].regionOf(target)
		split := m.leader(target)
		a := split.adminFor(split.refOf(target), splitAt("t", 3))
		m.run()
		require.NoError(t, a.err)
		m.mustWrite(source, "a", "0") // all know its leader's first entry
		before := m.nodes[0].refOf(source)

		prepared := m.nodes[0].adminFor(before, mergeInto(stale))
		m.await("the source open again", func() bool { return region.EpochOf(m.nodes[0].regionOf(source)).Version == 3 })
		require.NoError(t, prepared.err)
		m.mustWrite(source, "a", "1")
		for _, n := range m.nodes {
			require.NoError(t, n.failed)
		}
		// Then it works for the neighbour there is.
		m.begin(source, 3)
		m.await("the merge", m.merged(source))
		m.mustWrite(3, "a", "2")
	}
}

// splitAt cuts a region in two; the left part is new.
// Store 3 applies PrepareMerge, and then gets a snapshot from after the rollback.
func TestASnapshotReopensTheSourceOfAMerge(t *testing.T) {
	m := newManual(t, 3).withSnapshots().bootPair(1)
	first, third := m.nodes[0], m.nodes[2]
	version := func(n *manualNode) uint64 { return region.EpochOf(n.regionOf(source)).Version }
	stale := first.regionOf(target)
	first.adminFor(first.refOf(target), splitAt("t", 3))
	m.mustWrite(source, "a", "0")
	first.adminFor(first.refOf(source), mergeInto(stale))
	m.onWire = func(sent *raft_serverpb.RaftMessage) { // store 3 learns of the commit, but gets no later entry
		if sent.RegionId == source && sent.ToPeer.StoreId == 3 && sent.RegionEpoch.Version > 1 && sent.Message != nil {
			sent.Message.Entries = nil
		}
	}
	m.await("store 3 closed", func() bool { return version(third) == 2 })
	m.cut[3], m.onWire = true, nil
	m.await("the rollback", func() bool { return version(first) == 3 })
	for range 64 {
		m.mustWrite(source, "a", "1")
		require.NoError(t, first.engine.Flush(t.Context()))
		m.tick(2)
	}
	require.EqualValues(t, 2, version(third))
	m.cut[3] = false
	m.await("the snapshot", func() bool { return version(third) == 3 })
	m.tick(30)
	ref := third.refOf(source)
	ref.Replica = true
	value, err := m.read(third, ref, "a")
	require.NoError(t, err)
	require.Equal(t, "1", value)
}

func splitAt(key string, id uint64) *raft_cmdpb.AdminRequest {
	return &raft_cmdpb.AdminRequest{
		CmdType: raft_cmdpb.AdminCmdType_BatchSplit,
		Splits: &raft_cmdpb.BatchSplitRequest{RightDerive: true, Requests: []*raft_cmdpb.SplitRequest{{
			SplitKey: []byte(key), NewRegionId: id, NewPeerIds: []uint64{100*id + 1, 100*id + 2, 100*id + 3}, RightDerive: true,
		}}},
	}
}

func TestMergesThatCannotBeAreRefused(t *testing.T) {
	m := newManual(t, 3).bootPair(1)
	n := m.nodes[0]
	ask := func(r *raft_cmdpb.AdminRequest) error {
		a := n.adminFor(n.refOf(source), r)
		m.run()
		require.True(t, a.given)
		return a.err
	}
	good := func() *metapb.Region { return half(target, 3) }
	for name, spoil := range map[string]func(*metapb.Region){
		"itself":        func(r *metapb.Region) { *r = *half(source, 3) },
		"a gap":         func(r *metapb.Region) { r.StartKey = []byte("n") },
		"other stores":  func(r *metapb.Region) { r.Peers[2].StoreId = 9 },
		"fewer members": func(r *metapb.Region) { r.Peers = r.Peers[:2] },
		"nothing":       func(r *metapb.Region) { *r = metapb.Region{} },
	} {
		r := good()
		spoil(r)
		require.ErrorAs(t, ask(mergeInto(r)), new(*region.Refused), name)
	}
	require.ErrorAs(t, ask(mergeInto(nil)), new(*region.Refused))
	for _, internal := range []raft_cmdpb.AdminCmdType{raft_cmdpb.AdminCmdType_CommitMerge, raft_cmdpb.AdminCmdType_RollbackMerge} {
		require.ErrorAs(t, ask(&raft_cmdpb.AdminRequest{CmdType: internal}), new(*region.Refused), "nobody outside may ask")
	}
	m.mustWrite(source, "a", "1") // it is open
	m.cut[3] = true
	for i := range 3 {
		m.mustWrite(source, fmt.Sprint("large", i), string(make([]byte, 2<<20)))
	}
	require.ErrorContains(t, ask(mergeInto(good())), "lacks too much of the log")
	m.mustWrite(source, "a", "2")
}

func TestTheSchedulerHasRegionsMerged(t *testing.T) {
	m := newManual(t, 3).bootPair(2)
	n := m.nodes[0]
	m.await("the merge", func() bool {
		if r := n.regionOf(source); r != nil { // it says so again, as long as it is not done
			n.store.Instruct(&pdpb.RegionHeartbeatResponse{
				RegionId: source, RegionEpoch: r.RegionEpoch, Merge: &pdpb.Merge{Target: n.regionOf(target)},
			})
		}
		return m.merged(source)()
	})
	m.requireMerged(source, target)
}

// The leaders of both regions change, and stores restart, at every stage.
func TestMergeGoesOnThroughLeaderChanges(t *testing.T) {
	for seed := range uint64(40) {
		m := newManual(t, 3).bootPair(1 + seed%3)
		rng := rand.New(rand.NewPCG(seed, 77))
		for i := range 10 {
			m.mustWrite(source, fmt.Sprintf("a%d", i), "1")
			m.mustWrite(target, fmt.Sprintf("z%d", i), "1")
		}
		m.merge(source, target)
		for range rng.IntN(6) {
			m.steps(rng, 1+rng.IntN(30))
			n := m.nodes[rng.IntN(3)]
			switch rng.IntN(4) {
			case 0:
				m.crash(n, rng.Uint64())
			case 1:
				m.cut[n.id] = true
				m.tick(60) // another replica leads
				delete(m.cut, n.id)
			case 2:
				m.tick(1)
			default:
				m.reopen(n)
			}
		}
		// PrepareMerge may have been lost with its leader.
		m.await(fmt.Sprintf("seed %d: leaders", seed), func() bool { return m.leader(target) != nil && (m.leader(source) != nil || m.merged(source)()) })
		if n := m.leader(source); n != nil && n.statusOf(source).MergesInto == 0 && region.EpochOf(n.regionOf(source)).Version == 1 {
			m.await("again", func() bool {
				if m.merged(source)() {
					return true
				}
				if n := m.leader(source); n != nil && n.statusOf(source).MergesInto == 0 {
					n.adminFor(n.refOf(source), mergeInto(n.regionOf(target)))
				}
				return false
			})
		}
		m.await(fmt.Sprintf("seed %d: the merge", seed), m.merged(source))
		m.await("a leader", func() bool { return m.leader(target) != nil })
		m.requireMerged(source, target)
		m.mustWrite(target, "a", "2")
		m.tick(5)
		for _, n := range m.nodes {
			for i := range 10 {
				require.Equal(t, "1", engineGet(t, n.engine, fmt.Sprintf("a%d", i)), "seed %d, store %d", seed, n.id)
				require.Equal(t, "1", engineGet(t, n.engine, fmt.Sprintf("z%d", i)), "seed %d, store %d", seed, n.id)
			}
			requireRowsCovered(t, n)
		}
		m.close()
	}
}

// close stops all stores.
func (m *manual) close() {
	for _, n := range m.nodes {
		require.NoError(m.t, n.store.Close(context.Background()))
		require.NoError(m.t, n.log.Close())
		n.store = nil
	}
}

// steps lets loops of stores run in any order, and delivers some of the messages.
func (m *manual) steps(rng *rand.Rand, n int) {
	for range n {
		m.nodes[rng.IntN(len(m.nodes))].store.StepLoop(rng.IntN(4))
		if len(m.wire) > 0 && rng.IntN(2) == 0 {
			message := m.wire[0]
			m.wire = m.wire[1:]
			_ = m.nodes[message.ToPeer.StoreId-1].store.HandleRaftMessage(message)
		}
	}
}

// requireRowsCovered checks that every row is in exactly one region of the store,
// and that the engine's states say the same as the store.
func requireRowsCovered(t *testing.T, n *manualNode) {
	t.Helper()
	view := n.engine.Snapshot()
	defer view.Close()
	it := view.Iterator(engine.Raw, engine.IterOptions{})
	defer it.Close()
	for ok := it.First(); ok; ok = it.Next() {
		require.NotNil(t, n.store.RegionFor(it.Key()), "store %d: row %q is nobody's", n.id, it.Key())
	}
	from, to := keys.Regions()
	states := view.Iterator(engine.Local, engine.IterOptions{Lower: from, Upper: to})
	defer states.Close()
	live := 0
	for ok := states.First(); ok; ok = states.Next() {
		id, kind, _ := keys.ParseRegion(states.Key())
		if kind != keys.RegionState {
			continue
		}
		value, err := states.Value()
		require.NoError(t, err)
		local, err := apply.DecodeRegionState(value)
		require.NoError(t, err)
		if local.State == raft_serverpb.PeerState_Tombstone {
			require.Nil(t, n.statusOf(id), "store %d runs region %d, which has ended", n.id, id)
			continue
		}
		live++
		require.Equal(t, local.Region, n.regionOf(id), "store %d", n.id)
	}
	require.Len(t, n.store.Regions(), live)
}

var churnFirst = flag.Uint64("churn-first", 0, "the first of them")
var churnSeeds = flag.Uint64("churn", 20, "how many seeds TestRegionsMergeAndSplitBackAndForth runs")

// TestRegionsMergeAndSplitBackAndForth lets regions merge and split at random, with
// writes, crashes, silences and log GC, and then holds every store against what was
// acknowledged.
func TestRegionsMergeAndSplitBackAndForth(t *testing.T) {
	var sum churn
	for seed := *churnFirst; seed < *churnSeeds; seed++ {
		sum.add(newChurn(t, seed).play(25))
	}
	t.Logf("%+v", sum.counts)
	require.GreaterOrEqual(t, sum.counts.merges, 4*int(*churnSeeds-*churnFirst))
	require.GreaterOrEqual(t, sum.counts.splits, 5*int(*churnSeeds-*churnFirst))
}

type churn struct {
	*manual
	seed   uint64
	rng    *rand.Rand
	rows   map[string]string // as acknowledged last
	open   map[string]bool   // keys with a write whose fate is not known
	ids    uint64
	counts churnCounts
}

type churnCounts struct{ asked, merges, splits, crashes, writes int }

func (c *churn) add(o *churn) {
	c.counts.merges += o.counts.merges
	c.counts.splits += o.counts.splits
	c.counts.crashes += o.counts.crashes
	c.counts.writes += o.counts.writes
	c.counts.asked += o.counts.asked
}

func newChurn(t *testing.T, seed uint64) *churn {
	m := newManual(t, 3).withSnapshots()
	m.config.LogGCEntries, m.config.LogGCMaxEntries = 4, 8
	m.config.RaftWorkers, m.config.ApplyWorkers = 1+int(seed%2), 1+int(seed/2%2)
	m.bootPair(1 + seed%3)
	return &churn{manual: m, seed: seed, rng: rand.New(rand.NewPCG(seed, 0xc4)), rows: map[string]string{}, open: map[string]bool{}, ids: 10}
}

// regions are those of the cluster, in the order of their keys: each as its leader
// has it. It waits until they tile the key space.
func (c *churn) regions() (found []*metapb.Region) {
	c.await(fmt.Sprintf("seed %d: regions that tile", c.seed), func() bool {
		byID := map[uint64]*metapb.Region{}
		for _, n := range c.nodes {
			for _, r := range n.store.Regions() {
				if l := c.leader(r.Id); l != nil && l.regionOf(r.Id) != nil {
					byID[r.Id] = l.regionOf(r.Id)
				}
			}
		}
		found = nil
		end := []byte{}
		for next := true; next; {
			next = false
			for _, r := range byID {
				if string(r.StartKey) == string(end) && (len(found) == 0) == (len(end) == 0) {
					found, end, next = append(found, r), r.EndKey, len(r.EndKey) > 0
					break
				}
			}
		}
		return len(found) > 0 && len(end) == 0 && len(found) == len(byID)
	})
	return found
}

func (c *churn) key() string { return fmt.Sprintf("%c%02d", 'a'+rune(c.rng.IntN(26)), c.rng.IntN(20)) }

// scribble sends writes to the current leader; some are answered much later.
func (c *churn) scribble() {
	for _, n := range c.nodes {
		for range 3 {
			key, value := c.key(), fmt.Sprint(c.rng.Uint32())
			r := n.store.RegionFor([]byte(key))
			if r == nil || c.open[key] {
				continue
			}
			c.open[key] = true
			n.store.Submit(region.Ref{Region: r.Id, Epoch: region.EpochOf(r)}, put(key, value), func(err error) {
				var undetermined *region.Undetermined
				switch {
				case err == nil:
					c.rows[key] = value
					c.counts.writes++
					delete(c.open, key)
				case !errors.As(err, &undetermined):
					delete(c.open, key)
				}
			})
		}
	}
}

func (c *churn) play(rounds int) *churn {
	for range rounds {
		regions := c.regions()
		i := c.rng.IntN(len(regions))
		r := regions[i]
		n := c.leader(r.Id)
		switch {
		case len(regions) < 2 || len(regions) < 6 && c.rng.IntN(2) == 0:
			if at := c.key(); region.Contains(r, []byte(at)) && string(r.StartKey) != at {
				c.ids++
				n.store.SubmitAdmin(n.refOf(r.Id), splitAt(at, c.ids), func(_ *raft_cmdpb.AdminResponse, err error) {
					if err == nil {
						c.counts.splits++
					}
				})
			}
		default:
			j := i + 1
			if i == len(regions)-1 || i > 0 && c.rng.IntN(2) == 0 {
				j = i - 1
			}
			c.counts.asked++
			n.adminFor(n.refOf(r.Id), mergeInto(regions[j]))
		}
		for range c.rng.IntN(4) {
			c.scribble()
			c.steps(c.rng, c.rng.IntN(60))
			if c.rng.IntN(3) == 0 {
				c.tick(1 + c.rng.IntN(3))
			}
			switch n := c.nodes[c.rng.IntN(3)]; c.rng.IntN(8) {
			case 0:
				c.counts.crashes++
				c.crash(n, c.rng.Uint64())
			case 1:
				c.cut[n.id] = true
				c.tick(c.rng.IntN(60))
				delete(c.cut, n.id)
			case 2:
				require.NoError(c.t, n.engine.Flush(context.Background()))
				c.tick(6)
			}
		}
	}
	c.rest()
	return c
}

// rest lets everything come to its end, and checks it.
func (c *churn) rest() {
	c.await(fmt.Sprintf("seed %d: nothing is merging, and all stores agree", c.seed), func() bool {
		regions := c.regions()
		for _, n := range c.nodes {
			require.NoError(c.t, n.store.Failure(), "seed %d, store %d", c.seed, n.id)
			if len(n.store.Regions()) != len(regions) || len(n.store.Status().Regions) != len(regions) {
				return false
			}
			for _, r := range regions {
				s, l := n.statusOf(r.Id), c.leader(r.Id).statusOf(r.Id)
				if s == nil || s.MergesInto != 0 || region.EpochOf(r) != s.Epoch || s.Applied != l.Committed {
					return false
				}
			}
		}
		return true
	})
	c.counts.merges = 2 + c.counts.splits - len(c.regions())
	for _, n := range c.nodes {
		for key, value := range c.rows {
			if !c.open[key] {
				require.Equal(c.t, value, engineGet(c.t, n.engine, key), "seed %d, store %d, key %s", c.seed, n.id, key)
			}
		}
		requireRowsCovered(c.t, n)
		require.NoError(c.t, n.engine.Flush(context.Background()))
	}
	c.tick(20)
	for _, n := range c.nodes {
		require.Len(c.t, n.log.Regions(), len(n.store.Regions()), "seed %d, store %d: logs of regions that are gone", c.seed, n.id)
	}
	c.close()
}

// A source whose last shape some replica may not know is not merged. The one that is cut
// off here has not seen the split that made the target: no leader could send it the split
// any more, the target's replica on its store would never be made, and without it the
// source's would wait for ever. Found with real processes.
func TestASourceThatNotAllHaveSeenChangeIsNotMerged(t *testing.T) {
	for seed := uint64(1); seed <= 6; seed++ {
		m := newManual(t, 3).bootPair(1)
		lags := m.nodes[2]
		m.cut[3] = true
		leader := m.leader(source)
		split := leader.adminFor(leader.refOf(source), splitAt("f", 3))
		m.run()
		require.NoError(t, split.err)
		m.await("a leader of the left part", func() bool { return m.leader(3) != nil })

		refused := m.merge(source, 3)
		m.run()
		require.ErrorAs(t, refused.err, new(*region.Refused))
		m.mustWrite(source, "g", "1") // it is open

		// In the end the merge is done; also when the replica is cut off again as soon
		// as it may be, and loses what its engine had not made durable.
		delete(m.cut, 3)
		m.begin(source, 3)
		m.cut[3] = true
		m.crash(lags, seed)
		delete(m.cut, 3)
		m.await("the merge everywhere", m.merged(source))
		for _, n := range m.nodes {
			require.NoError(t, n.failed)
			require.Equal(t, "1", engineGet(t, n.engine, "g"), "store %d", n.id)
		}
	}
}

// S11: the source's leader still has a lease when the target, which it cannot hear,
// has taken the keys over elsewhere and acknowledged a write of them.
func TestASourcesLeaseEndsBeforeTheTargetServes(t *testing.T) {
	m := newManual(t, 3).bootPair(2)
	n := m.nodes[0]
	m.mustWrite(source, "a", "1")
	m.tick(2)
	_, err := m.read(n, n.refOf(source), "a")
	require.NoError(t, err)
	m.lost = func(r *raft_serverpb.RaftMessage) bool { return r.RegionId == target && r.ToPeer.StoreId == 1 }
	a := m.merge(source, target)
	m.run()
	require.NoError(t, a.err)
	for range 6 { // heartbeats tell what is committed; the leases' clock stands still
		m.nodes[0].store.Tick()
		m.run()
	}
	require.Nil(t, m.nodes[1].statusOf(source), "the target has it")
	b := m.writeTo(target, "a", "2")
	m.run()
	require.Equal(t, answer{given: true}, *b)
	require.NotNil(t, n.statusOf(source))
	require.True(t, n.statusOf(source).Leads)
	for _, version := range []uint64{1, 2} {
		ref := region.Ref{Region: source, Epoch: region.Epoch{ConfVer: 2, Version: version}}
		given := false
		n.store.SubmitRead(ref, raftstore.Read{}, func(view *raftstore.Snapshot, err error) {
			given = true
			require.Error(t, err, "an old value")
		})
		require.True(t, given)
	}
	m.lost = nil
	m.await("the merge", m.merged(source))
	require.Equal(t, "2", engineGet(t, n.engine, "a"))
}

// A source that a crash brings back closed for an earlier merge, which was rolled
// back, is given away for the later one only when it has got there again.
func TestAClaimWaitsForTheMergeItIsOf(t *testing.T) {
	m := newManual(t, 3).bootPair(1)
	m.mustWrite(source, "a", "1")
	stale := m.nodes[0].regionOf(target)
	split := m.leader(target).adminFor(m.leader(target).refOf(target), splitAt("t", 3))
	m.await("the split", func() bool { return split.given && m.leader(3) != nil })
	require.NoError(t, split.err)
	m.mustWrite(source, "a", "2")

	lost := m.nodes[2]
	m.merge(source, target) // as a neighbour it is refused; the older shape is not
	n := m.nodes[0]
	asked := n.adminFor(n.refOf(source), mergeInto(stale))
	m.cut[3] = false
	for range 10 {
		if s := lost.statusOf(source); s.MergesInto != 0 {
			break
		}
		n.store.Tick()
		m.step()
	}
	require.NoError(t, asked.err)
	require.NotZero(t, lost.statusOf(source).MergesInto)
	require.NoError(t, lost.engine.Flush(context.Background()), "closed for good, a crash remembers")
	m.await("the source open again", func() bool {
		s := lost.statusOf(source)
		return s.MergesInto == 0 && s.Epoch.Version > 2
	})
	lost.idles = true // so its engine is not flushed again
	m.begin(source, 3)
	m.await("the merge", m.merged(source))
	m.mustWrite(3, "a", "3")
	m.tick(3)
	lost.idles = false

	require.NoError(t, lost.store.Close(context.Background()))
	_ = lost.log.Close()
	lost.store = nil
	lost.disk.Crash(1)
	lost.engine.Engine = lost.engine.Crash(nil) // what was not flushed is gone
	require.NoError(t, m.open(lost))
	require.NotNil(t, lost.statusOf(source), "the crash brings it back")
	m.await("the merge again", m.merged(source))
	m.await("the row", func() bool { return engineGet(t, lost.engine, "a") == "3" })
	requireRowsCovered(t, lost)
}
