package raftstore_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/raftstore"
	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/keys"
	"github.com/flotillakv/flotilla/raftstore/logstore"
)

// S4: a crash between every two steps of a split, at every change of the log's disk
// and after every engine batch, each with several outcomes of what was not synced,
// and the engine back at any prefix. Whatever is left, all keys have exactly one
// region, which leads and goes on, and nothing acknowledged is lost.
//
// Method: tell the story once to count its places, then once more for each place.
func TestS4CrashBetweenEveryTwoStepsOfASplit(t *testing.T) {
	places := tellSplitStory(t, nowhere, 0)
	t.Logf("%d changes of the disk, %d batches", places.changes, places.batches)
	require.Greater(t, places.changes, 15)
	require.Greater(t, places.batches, 15)
	for seed := range uint64(3) {
		for change := 1; change <= places.changes; change++ {
			tellSplitStory(t, place{changes: change}, seed)
		}
		for batch := 1; batch <= places.batches; batch++ {
			tellSplitStory(t, place{batches: batch}, seed)
		}
	}
}

// splitStory are the steps: a key to write, or keys to split at.
var splitStory = []struct {
	put   string
	split []string
	flush bool // the engine, afterwards
}{
	{put: "a"}, {put: "p"}, {split: []string{"m"}}, {put: "b"}, {put: "q", flush: true},
	{split: []string{"f", "h"}}, {put: "c"}, {put: "g"}, {put: "k", flush: true},
	{split: []string{"t"}, flush: true}, {put: "d"}, {put: "r"}, {put: "z"},
}

func tellSplitStory(t *testing.T, at place, seed uint64) (places place) {
	what := fmt.Sprintf("crash at %+v, seed %d", at, seed)
	m := newSplitting(t, 1)
	n := m.nodes[0]
	if at.changes > 0 {
		n.disk.CutAt(uint64(at.changes))
	}
	e := &crashingEngine{hookedEngine: n.engine, node: n, limit: at.batches}
	n.wrap = func(engine.Engine) engine.Engine { return e }
	acknowledged := m.tellSteps(n)
	places = place{changes: int(n.disk.Changes()), batches: e.count}
	if at == nowhere {
		require.Equal(t, len(splitStory), acknowledged, "without a crash the story is told to its end")
	}
	if n.store != nil {
		require.NoError(t, n.store.Close(context.Background()))
		_ = n.log.Close() // its disk may be gone
		n.store = nil
	}

	n.disk.Crash(seed)
	n.disk.CutAt(0)
	n.engine.Engine = n.engine.Crash(rand.New(rand.NewPCG(seed, uint64(at.changes*1000+at.batches))))
	n.wrap = nil
	require.NoError(t, m.open(n), what)
	require.NoError(t, n.store.Bootstrap(firstRegion(1), true), what)
	m.run()
	m.tick(60)
	regions := n.store.Regions()
	require.True(t, tiles(regions), "%s: %s", what, n.shape())
	for i, step := range splitStory {
		switch {
		case i > acknowledged: // the next one may have been under way
			if step.put != "" {
				require.Equal(t, "absent", engineGet(t, n.engine, step.put), "%s: %s was never written", what, step.put)
			}
		case i == acknowledged:
		case step.put != "":
			require.Equal(t, "v", engineGet(t, n.engine, step.put), "%s: %s was acknowledged", what, step.put)
		default:
			for _, key := range step.split {
				require.Equal(t, key, string(n.store.RegionFor([]byte(key)).StartKey), "%s: the split at %s was acknowledged", what, key)
			}
		}
	}
	for _, r := range regions {
		key := string(r.StartKey) + "+"
		require.Equal(t, answer{given: true}, *m.putTo(key, "later"), "%s: %s goes on", what, key)
	}
	require.Len(t, n.log.Regions(), len(regions), "%s: no log without a region", what)
	require.NoError(t, n.store.Close(context.Background()))
	require.NoError(t, n.log.Close())
	n.store = nil
	return places
}

// tellSteps runs until the story's end or the power's, and counts what was acknowledged.
func (m *manual) tellSteps(n *manualNode) (acknowledged int) {
	if m.open(n) != nil || n.store.Bootstrap(firstRegion(1), true) != nil {
		return 0
	}
	m.run()
	for _, step := range splitStory {
		var a *answer
		if step.put != "" {
			a = m.putTo(step.put, "v")
		} else if r := n.store.RegionFor([]byte(step.split[0])); r != nil {
			a = m.split(n, r, step.split...)
			m.run()
		}
		if a == nil || !a.given || a.err != nil {
			return acknowledged
		}
		acknowledged++
		if step.flush {
			require.NoError(m.t, n.engine.Flush(context.Background()))
			m.tick(11)
		}
	}
	return acknowledged
}

// A region whose peer could not be created before the crash begins its log again: with the
// vote that a peer of it may have left, when there is one.
func TestALogThatASplitLeftOutBegins(t *testing.T) {
	for name, vote := range map[string]bool{"nothing": false, "a vote": true} {
		t.Run(name, func(t *testing.T) {
			m := newSplitting(t, 1).boot()
			n := m.nodes[0]
			m.split(n, n.store.Regions()[0], "m")
			for state := keys.RegionStateKey(1001); dumpLocal(t, n.engine)[string(state)] == ""; {
				n.store.StepPart(raftstore.RaftPart)
				n.store.StepPart(raftstore.LogPart)
				n.store.StepPart(raftstore.RaftPart)
				n.store.StepPart(raftstore.ApplyPart)
			}
			require.Equal(t, "[,)@1 ", n.shape(), "applied, and the peer does not know yet")
			require.NoError(t, n.engine.Flush(t.Context()))
			require.NoError(t, n.store.Close(t.Context()))
			require.NoError(t, n.log.Close())
			n.store = nil
			const child, self = 1001, 1002
			if vote {
				log, err := logstore.Open(n.disk, "log", logstore.Options{SegmentBytes: 64 << 10, Go: func(f func()) { f() }})
				require.NoError(t, err)
				g := &logstore.Group{}
				g.SetHardState(child, &eraftpb.HardState{Term: 9, Vote: self})
				require.NoError(t, log.Write(g))
				require.NoError(t, log.Close())
			}

			require.NoError(t, m.open(n))
			left, ok := n.log.Region(child)
			require.True(t, ok)
			require.EqualValues(t, keys.InitialIndex, left.TruncatedIndex())
			if vote {
				require.EqualValues(t, 9, left.HardState().Term)
				require.EqualValues(t, self, left.HardState().Vote)
			} else {
				require.EqualValues(t, keys.InitialTerm, left.HardState().Term)
			}
			m.tick(60)
			require.Equal(t, answer{given: true}, *m.putTo("a", "v"))
		})
	}
}

// The engine has lost a split whose new region had already promised something: the
// entry is applied again and must find the promises.
func TestPromisesOfANewRegionOutliveTheEngine(t *testing.T) {
	m := newSplitting(t, 3).boot()
	n := m.nodes[2]
	m.split(m.nodes[0], m.nodes[0].store.Regions()[0], "m")
	m.run()
	require.Equal(t, answer{given: true}, *m.putTo("a", "v"))
	child := n.store.Regions()[0]
	before, ok := n.log.Region(child.Id)
	require.True(t, ok)
	hard, last := before.HardState(), before.LastIndex()
	require.Greater(t, last, uint64(keys.InitialIndex))

	m.restart(n, true)
	after, ok := n.log.Region(child.Id)
	require.True(t, ok)
	require.Equal(t, hard, after.HardState())
	require.Equal(t, last, after.LastIndex(), "it rests, and is whole")
	m.run()
	m.tick(10)
	require.Equal(t, "[,m)@2 [m,)@2 ", n.shape())
	require.GreaterOrEqual(t, after.HardState().Term, hard.Term)
	require.GreaterOrEqual(t, after.LastIndex(), last)
	require.Equal(t, "v", engineGet(t, n.engine, "a"))
}

// S6: the new region has come and gone before this replica of the old one applies the
// split. Its rows belong to no replica here and are deleted; its tombstone stays.
func TestS6ASplitThatComesAfterTheEndOfItsRegion(t *testing.T) {
	m := newSplitting(t, 3).boot()
	slow := m.nodes[2]
	for _, key := range []string{"a", "b", "x"} {
		require.Equal(t, answer{given: true}, *m.putTo(key, "v"))
	}
	m.tick(2)
	slow.lags = true
	m.split(m.nodes[0], m.nodes[0].store.Regions()[0], "m")
	m.run()
	child := *m.nodes[0].store.Regions()[0]
	// What an ended peer of the region leaves here: a later configuration without it.
	child.RegionEpoch = epoch(child.RegionEpoch.ConfVer+2, child.RegionEpoch.Version)
	child.Peers = child.Peers[:2]
	end, err := apply.EncodeRegionState(tombstone(&child))
	require.NoError(t, err)
	b := &engine.Batch{}
	b.Put(engine.Local, keys.RegionStateKey(child.Id), end)
	_, err = slow.engine.Write(b)
	require.NoError(t, err)

	slow.lags = false
	m.run()
	m.tick(2)
	require.Equal(t, "[m,)@2 ", slow.shape())
	require.Equal(t, "absent", engineGet(t, slow.engine, "a"))
	require.Equal(t, "absent", engineGet(t, slow.engine, "b"))
	require.Equal(t, "v", engineGet(t, slow.engine, "x"))
	require.Equal(t, string(end), dumpLocal(t, slow.engine)[string(keys.RegionStateKey(child.Id))])
	_, begun := slow.log.Region(child.Id)
	require.False(t, begun)
	require.Equal(t, answer{given: true}, *m.putTo("a", "w"), "the others go on")
}

// S2: the leader of a new region speaks to a store that has not applied the split.
// Whatever comes first there, in the end there is one peer, and it is a whole one.
func TestS2MessagesAndTheSplitMakeOnePeer(t *testing.T) {
	for seed := range uint64(40) {
		m := newSplitting(t, 3).boot()
		slow := m.nodes[2]
		random := rand.New(rand.NewPCG(seed, 21))
		require.Equal(t, answer{given: true}, *m.putTo("a", "v"))
		slow.lags = true
		m.split(m.nodes[0], m.nodes[0].store.Regions()[0], "m")
		for range random.IntN(60) {
			m.tick(1)
			if random.IntN(4) == 0 {
				slow.store.StepPart(raftstore.Part(random.IntN(int(raftstore.Parts))))
			}
		}
		slow.lags = false
		m.run()
		m.tick(30)
		require.Equal(t, "[,m)@2 [m,)@2 ", slow.shape(), "seed %d", seed)
		require.Len(t, slow.store.Status().Regions, 2, "seed %d", seed)
		require.Equal(t, answer{given: true}, *m.putTo("b", "v"), "seed %d", seed)
		m.tick(4)
		for _, key := range []string{"a", "b"} {
			require.Equal(t, "v", engineGet(t, slow.engine, key), "seed %d: %s", seed, key)
		}
	}
}

// The time to a leader of a new region is no more than a moment, also when a store
// is down; and no more than an election time-out when it is the leader's.
func TestS3TimeToALeaderAfterASplit(t *testing.T) {
	m := newSplitting(t, 3).boot()
	m.tick(5)
	m.cut = map[uint64]bool{2: true}
	a := m.split(m.nodes[0], m.nodes[0].store.Regions()[0], "m")
	m.run()
	require.Equal(t, answer{given: true}, *a)
	require.True(t, m.nodes[0].leads("a"), "without a tick")

	m = newSplitting(t, 3).boot()
	m.tick(5)
	m.split(m.nodes[0], m.nodes[0].store.Regions()[0], "m")
	m.run()
	m.cut = map[uint64]bool{1: true}
	ticks := 0
	for led := false; !led; ticks++ {
		require.LessOrEqual(t, ticks, 2*m.config.ElectionTicksMax)
		m.tick(1)
		led = (m.nodes[1].leads("a") || m.nodes[2].leads("a")) && (m.nodes[1].leads("x") || m.nodes[2].leads("x"))
	}
}

func epoch(confVer, version uint64) *metapb.RegionEpoch {
	return &metapb.RegionEpoch{ConfVer: confVer, Version: version}
}

func tombstone(r *metapb.Region) *raft_serverpb.RegionLocalState {
	return &raft_serverpb.RegionLocalState{State: raft_serverpb.PeerState_Tombstone, Region: r}
}

// Their logs rest after a crash that has undone the split, but not for ever.
func TestAnEmptiedEngineIsNoticedByRegionsThatWereSplitOff(t *testing.T) {
	m := newSplitting(t, 3).withSnapshots().boot()
	third := m.nodes[2]
	m.split(m.nodes[0], m.nodes[0].store.Regions()[0], "m")
	m.run()
	child := third.store.RegionFor([]byte("a")).Id
	m.nodes[0].admin(changePeer(removePeer, 103, 3))
	m.tick(300)
	require.Equal(t, []uint64{child}, third.log.Regions())
	require.NoError(t, third.store.Close(t.Context()))
	_ = third.log.Close()
	third.store = nil
	m.remake(third)
	require.Error(t, m.open(third))
}
