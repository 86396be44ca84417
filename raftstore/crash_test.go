package raftstore_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pkg/errors"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/raftstore"
	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/keys"
	"github.com/flotillakv/flotilla/raftstore/logstore"
	"github.com/flotillakv/flotilla/raftstore/recovery"
)

// The whole table of doc.go with a crash between every two of its steps: at
// every change of the log's disk and after every engine batch, each with several
// outcomes of what was not synced, and the engine back at any prefix.
//
// Method: tell the story once to count its places, then once more for each place.
func TestCrashBetweenEveryTwoSteps(t *testing.T) {
	places := tellStory(t, nowhere, 0)
	t.Logf("%d changes of the disk, %d batches", places.changes, places.batches)
	require.Greater(t, places.changes, 20)
	require.Greater(t, places.batches, 15)
	for seed := range uint64(3) {
		for change := 1; change <= places.changes; change++ {
			tellStory(t, place{changes: change}, seed)
		}
		for batch := 1; batch <= places.batches; batch++ {
			tellStory(t, place{batches: batch}, seed)
		}
	}
}

// place is where the power goes out: at a change of the disk or after a batch.
type place struct{ changes, batches int }

var nowhere = place{}

// crashingEngine cuts the power after its n-th batch.
type crashingEngine struct {
	*hookedEngine
	node  *manualNode
	count int
	limit int
}

func (e *crashingEngine) Write(b *engine.Batch) (uint64, error) {
	return e.after(e.hookedEngine.Write(b))
}

func (e *crashingEngine) DeleteRange(cf engine.CF, from, to []byte) (uint64, error) {
	return e.after(e.hookedEngine.DeleteRange(cf, from, to))
}

// after is what the engine has done, and the power with it.
func (e *crashingEngine) after(seq uint64, err error) (uint64, error) {
	if e.count++; e.count == e.limit {
		e.node.disk.CutAt(e.node.disk.Changes() + 1)
		return seq, errors.New("the power is out")
	}
	return seq, err
}

// tellStory bootstraps a single store, writes, deletes a range, compacts, with a
// power cut somewhere; then it recovers and checks that everything acknowledged
// is there, that nothing refused is, and that the store goes on.
func tellStory(t *testing.T, at place, seed uint64) (places place) {
	what := fmt.Sprintf("crash at %+v, seed %d", at, seed)
	m := newManual(t, 1)
	m.config.LogGCEntries = 2
	n := m.nodes[0]
	if at.changes > 0 {
		n.disk.CutAt(uint64(at.changes))
	}
	e := &crashingEngine{hookedEngine: n.engine, node: n, limit: at.batches}
	acknowledged := m.story(n, e)
	places = place{changes: int(n.disk.Changes()), batches: e.count}
	if n.store != nil {
		require.NoError(t, n.store.Close(context.Background()))
		_ = n.log.Close() // its disk may be gone
		n.store = nil
	}
	if at == nowhere {
		require.Equal(t, 14, acknowledged, "without a crash the story is told to its end")
	}

	n.disk.Crash(seed)
	n.disk.CutAt(0)
	n.engine.Engine = n.engine.Crash(rand.New(rand.NewPCG(seed, uint64(at.changes*1000+at.batches))))
	require.NoError(t, m.open(n), what)
	require.NoError(t, n.store.Bootstrap(firstRegion(1), true), what)
	m.run()
	m.tick(60)
	require.True(t, n.status().Leads, what)
	m.checkStory(n, acknowledged, what)
	a := n.submit(put("after", "1"))
	m.run()
	require.Equal(t, answer{given: true}, *a, what)
	require.Equal(t, "1", engineGet(t, n.engine, "after"), what)
	require.NoError(t, n.store.Close(context.Background()))
	require.NoError(t, n.log.Close())
	n.store = nil
	return places
}

// story runs until its end or the power's, and counts what was acknowledged:
// writes 0 to 5, a deletion of keys 2 to 4, writes 6 to 12.
func (m *manual) story(n *manualNode, e *crashingEngine) (acknowledged int) {
	log, err := logstore.Open(n.disk, "log", logstore.Options{SegmentBytes: 64 << 10, Rand: rand.New(rand.NewPCG(1, 5)), Go: func(f func()) { f() }})
	if err != nil {
		return 0
	}
	n.log, n.failed = log, nil
	n.store, err = raftstore.Open(raftstore.Options{
		StoreID: 1, Config: m.config, Engine: e, Log: log, Manual: true, Transport: m, Now: func() time.Time { return m.now },
		Rand: rand.New(rand.NewPCG(1, 6)), Fatal: func(err error) { n.failed = err },
	})
	if err != nil {
		return 0
	}
	if n.store.Bootstrap(firstRegion(1), true) != nil {
		return 0
	}
	for i := range 14 {
		w := put(key(i), string(make([]byte, 3000)))
		if i == 6 {
			w = &raftstore.Write{Ranges: []engine.Range{{CF: engine.Raw, From: []byte(key(2)), To: []byte(key(5))}}}
		}
		m.run()
		a := n.submit(w)
		m.run()
		if !a.given || a.err != nil {
			return acknowledged
		}
		acknowledged++
		if i%4 == 3 {
			require.NoError(m.t, n.engine.Flush(context.Background()))
			m.tick(11)
		}
	}
	return acknowledged
}

func (m *manual) checkStory(n *manualNode, acknowledged int, what string) {
	for i := range acknowledged {
		deleted := i >= 2 && i < 5 && acknowledged > 6
		there := engineGet(m.t, n.engine, key(i)) != "absent"
		switch {
		case i == 6: // the deletion itself
		case deleted:
			require.False(m.t, there, "%s: key %d was deleted", what, i)
		case i >= 2 && i < 5 && acknowledged == 6: // its deletion may have been under way
		default:
			require.True(m.t, there, "%s: key %d was acknowledged", what, i)
		}
	}
	for i := acknowledged + 1; i < 14; i++ { // the next one may have been under way
		require.Equal(m.t, "absent", engineGet(m.t, n.engine, key(i)), "%s: key %d was never written", what, i)
	}
}

// Log and engine that contradict each other are refused, and left as they are.
func TestContradictionsAreRefused(t *testing.T) {
	local := func(e engine.Engine, key, value []byte) {
		b := &engine.Batch{}
		if value == nil {
			b.Delete(engine.Local, key)
		} else {
			b.Put(engine.Local, key, value)
		}
		_, err := e.Write(b)
		require.NoError(t, err)
	}
	state := func(r *metapb.Region, index, term uint64) (regionState, applyState []byte) {
		local, applied := apply.InitialState(r, index, term)
		regionState, err := apply.EncodeRegionState(local)
		require.NoError(t, err)
		applyState, err = apply.EncodeApplyState(applied)
		require.NoError(t, err)
		return regionState, applyState
	}
	group := func(n *manualNode, change func(*logstore.Group)) {
		log, err := logstore.Open(n.disk, "log", logstore.Options{SegmentBytes: 64 << 10, Go: func(f func()) { f() }})
		require.NoError(t, err)
		g := &logstore.Group{}
		change(g)
		require.NoError(t, log.Write(g))
		require.NoError(t, log.Close())
	}
	for name, c := range map[string]struct {
		spoil func(n *manualNode)
		want  string
	}{
		"applied beyond the log": {func(n *manualNode) {
			_, applied := state(firstRegion(1), 99, 6)
			local(n.engine, keys.ApplyStateKey(1), applied)
		}, "applied up to 99, but its log ends at"},
		"applied before the log": {func(n *manualNode) {
			_, applied := state(firstRegion(1), 3, 5)
			local(n.engine, keys.ApplyStateKey(1), applied)
		}, "its log begins after 5"},
		"another term": {func(n *manualNode) {
			_, applied := state(firstRegion(1), 6, 9)
			local(n.engine, keys.ApplyStateKey(1), applied)
		}, "applied 9/6, but its log has term 6 there"},
		"half a state":       {func(n *manualNode) { local(n.engine, keys.ApplyStateKey(1), nil) }, "only one of its region state and its apply state"},
		"unreadable state":   {func(n *manualNode) { local(n.engine, keys.RegionStateKey(1), []byte{9}) }, "version 9"},
		"unreadable applied": {func(n *manualNode) { local(n.engine, keys.ApplyStateKey(1), []byte{1, 0xff}) }, "region state"},
		"another region's": {func(n *manualNode) {
			r := firstRegion(1)
			r.Id = 2
			regionState, _ := state(r, 5, 5)
			local(n.engine, keys.RegionStateKey(1), regionState)
		}, "that of region 2"},
		"not on this store": {func(n *manualNode) {
			r := firstRegion(2)
			r.Peers = r.Peers[1:]
			regionState, _ := state(r, 5, 5)
			local(n.engine, keys.RegionStateKey(1), regionState)
		}, "no peer on store 1"},
		"a region without a log": {func(n *manualNode) {
			r := firstRegion(1)
			r.Id = 7
			regionState, applied := state(r, 5, 5)
			local(n.engine, keys.RegionStateKey(7), regionState)
			local(n.engine, keys.ApplyStateKey(7), applied)
		}, "region 7: corrupt: it has no log and overlaps region 1"},
		"a region whose log is gone": {func(n *manualNode) {
			r := firstRegion(1)
			r.Id = 7
			regionState, applied := state(r, 9, 6)
			local(n.engine, keys.RegionStateKey(7), regionState)
			local(n.engine, keys.ApplyStateKey(7), applied)
		}, "region 7: corrupt: it has state in the engine, but no log"},
		"an engine that lost everything behind a cut log": {func(n *manualNode) {
			local(n.engine, keys.RegionStateKey(1), nil)
			local(n.engine, keys.ApplyStateKey(1), nil)
			group(n, func(g *logstore.Group) { g.Compact(1, 6, 6) })
		}, "its log begins after 6"},
		"a log that does not say what it is": {func(n *manualNode) {
			group(n, func(g *logstore.Group) { g.Begin(8, 9, 6) })
		}, "region 8: corrupt"},
	} {
		t.Run(name, func(t *testing.T) {
			m := newManual(t, 1).boot()
			n := m.nodes[0]
			require.NoError(t, n.store.Close(context.Background()))
			require.NoError(t, n.log.Close())
			n.store = nil
			c.spoil(n)
			before, written := dumpLocal(t, n.engine), n.disk.Counts().Writes
			err := m.open(n)
			require.ErrorContains(t, err, c.want)
			require.ErrorAs(t, err, new(*recovery.Corrupt))
			require.Equal(t, before, dumpLocal(t, n.engine), "nothing was changed")
			require.Equal(t, written, n.disk.Counts().Writes)
		})
	}
}

func dumpLocal(t *testing.T, e engine.Engine) map[string]string {
	t.Helper()
	view := e.Snapshot()
	defer view.Close()
	all := map[string]string{}
	it := view.Iterator(engine.Local, engine.IterOptions{})
	defer it.Close()
	for ok := it.First(); ok; ok = it.Next() {
		v, err := it.Value()
		require.NoError(t, err)
		all[string(it.Key())] = string(v)
	}
	return all
}
