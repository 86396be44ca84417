package backendtest

import (
	"context"
	"fmt"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// Region returns the region that a backend under test leads.
func Region() *metapb.Region {
	return &metapb.Region{
		Id: 1, StartKey: []byte("b"), EndKey: []byte("y"), RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: 3},
		Peers: []*metapb.Peer{{Id: 101, StoreId: 1}, {Id: 102, StoreId: 2}, {Id: 103, StoreId: 3}},
	}
}

var ref = region.Ref{Region: 1, Epoch: region.Epoch{ConfVer: 1, Version: 3}}

// Opened is a backend under test, of store 1, which leads Region.
type Opened struct {
	Backend backend.Backend
	Elect   func() // returns when the backend leads the region in another term
}

// Open returns an empty backend that reports changes of cf to f.
type Open func(t *testing.T, cf engine.CF, f engine.Follower) Opened

// Run tests a backend against the contract of package backend.
func Run(t *testing.T, open Open) {
	for _, c := range []struct {
		name string
		test func(*suite)
	}{
		{"a view shows what was written before, and stays as it is", (*suite).views},
		{"ranges are deleted up to the region's end", (*suite).ranges},
		{"a write can be read when it is answered", (*suite).readsItsWrites},
		{"Fresh sees rows in memory that are not newer than the view", (*suite).fresh},
		{"the floor only grows, and belongs to the view", (*suite).floors},
		{"a range deletion raises the reset time", (*suite).resetTimes},
		{"a conditional delete spares a row that has changed", (*suite).unchanged},
		{"a conditional write needs its term", (*suite).conditions},
		{"a chain of writes has no gap", (*suite).chains},
		{"requests that do not fit the region are refused", (*suite).refusals},
		{"Submit calls back once", (*suite).callsBackOnce},
		{"an ended context ends a call", (*suite).contexts},
		{"a new term is reported", (*suite).leads},
	} {
		t.Run(c.name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			s := &suite{T: t, ctx: ctx}
			s.Opened = open(t, engine.Lock, s)
			c.test(s)
		})
	}
}

type suite struct {
	*testing.T
	Opened
	ctx  context.Context
	lock atomic.Int64 // the value of the last lock that was put
}

// Applied implements engine.Follower.
func (s *suite) Applied(ops []engine.Op) { s.lock.Store(number(s.T, ops[len(ops)-1].Value)) }

// Replaced implements engine.Follower.
func (s *suite) Replaced([]byte, []byte) error { return nil }

func number(t *testing.T, b []byte) int64 {
	n, err := strconv.ParseInt(string(b), 10, 64)
	if err != nil {
		t.Errorf("%q is not a number", b)
	}
	return n
}

func put(cf engine.CF, key, value string) *backend.Write {
	w := &backend.Write{}
	w.Batch.Put(cf, []byte(key), []byte(value))
	return w
}

func (s *suite) view(o backend.Read) backend.Snapshot {
	s.Helper()
	view, err := s.Backend.Snapshot(s.ctx, ref, o)
	require.NoError(s, err)
	s.Cleanup(view.Close)
	return view
}

func (s *suite) get(view backend.Snapshot, key string) string {
	s.Helper()
	value, found, err := view.Get(engine.Raw, []byte(key))
	require.NoError(s, err)
	if !found {
		return "absent"
	}
	return string(value)
}

func (s *suite) write(w *backend.Write) {
	s.Helper()
	require.NoError(s, s.Backend.Write(s.ctx, ref, w))
}

func (s *suite) views() {
	w := put(engine.Raw, "c", "overwritten")
	w.Batch.Put(engine.Raw, []byte("c"), []byte("1"))
	w.Batch.Put(engine.Raw, []byte("d"), []byte("1"))
	w.Batch.Delete(engine.Raw, []byte("d"))
	s.write(w)
	before := s.view(backend.Read{Index: 1})
	s.write(put(engine.Raw, "c", "2"))
	require.Equal(s, "1", s.get(before, "c"))
	require.Equal(s, "absent", s.get(before, "d"))
	require.Equal(s, "2", s.get(s.view(backend.Read{}), "c"))
	require.Equal(s, Region().String(), before.Region().String())
}

func (s *suite) ranges() {
	for _, key := range []string{"b", "c", "d", "x"} {
		s.write(put(engine.Raw, key, "1"))
	}
	s.write(&backend.Write{Ranges: []engine.Range{
		{CF: engine.Raw, From: []byte("b"), To: []byte("c")}, {CF: engine.Raw, From: []byte("d")},
	}})
	view, left := s.view(backend.Read{}), ""
	for _, key := range []string{"b", "c", "d", "x"} {
		left += " " + s.get(view, key)
	}
	require.Equal(s, " absent 1 absent absent", left)
}

// readsItsWrites reads in the callback of a write, where a read that has to wait for the
// write to be applied waits for itself. A lease may be missing for a moment, so a few
// attempts may fail.
func (s *suite) readsItsWrites() {
	for attempt := range 50 {
		want, got := strconv.Itoa(attempt), make(chan string, 1)
		s.Backend.Submit(ref, put(engine.Raw, "k", want), func(err error) {
			ctx, cancel := context.WithTimeout(s.ctx, 20*time.Millisecond)
			defer cancel()
			view, snapshotErr := s.Backend.Snapshot(ctx, ref, backend.Read{})
			if err != nil || snapshotErr != nil {
				got <- "nothing"
				return
			}
			defer view.Close()
			value, _, _ := view.Get(engine.Raw, []byte("k"))
			got <- string(value)
		})
		if value := <-got; value != "nothing" {
			require.Equal(s, want, value)
			return
		}
	}
	s.Fatal("a write is answered before it counts as applied")
}

// fresh reads while another goroutine increments a counter.
func (s *suite) fresh() {
	var acknowledged atomic.Int64
	s.write(put(engine.Lock, "k", "0"))
	ctx, stop := context.WithCancel(s.ctx)
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		for n := int64(1); ctx.Err() == nil; n++ {
			if s.Backend.Write(s.ctx, ref, put(engine.Lock, "k", strconv.FormatInt(n, 10))) == nil {
				acknowledged.Store(n)
			}
		}
	}()
	defer func() { stop(); <-stopped }()
	for reads := 0; reads < 200 || acknowledged.Load() < 200; reads++ {
		before, inMemory := acknowledged.Load(), int64(-1)
		view, err := s.Backend.Snapshot(s.ctx, ref, backend.Read{Fresh: func() { inMemory = s.lock.Load() }})
		require.NoError(s, err)
		value, _, err := view.Get(engine.Lock, []byte("k"))
		view.Close()
		require.NoError(s, err)
		require.LessOrEqual(s, before, inMemory, "older than the call")
		require.LessOrEqual(s, inMemory, number(s.T, value), "newer than the view")
	}
}

func (s *suite) conditions() {
	w := put(engine.Raw, "k", "1")
	w.Term = s.view(backend.Read{}).Term()
	s.write(w)
	s.Elect()
	require.ErrorAs(s, s.Backend.Write(s.ctx, ref, w), new(*region.StaleCommand))
	w.Term = s.view(backend.Read{}).Term()
	s.write(w)
	w.Term++
	require.ErrorAs(s, s.Backend.Write(s.ctx, ref, w), new(*region.StaleCommand))
}

func (s *suite) chains() {
	chain, term := new(region.Chain), s.view(backend.Read{}).Term()
	keys := []string{"c", "d", "e", "z", "f"} // z is outside the region
	outcomes := make([]chan error, len(keys))
	for i, key := range keys {
		w := put(engine.Raw, key, "1")
		w.Term, w.Link = term, region.Link{Chain: chain, Number: uint64(1 + i)}
		outcomes[i] = make(chan error, 1)
		s.Backend.Submit(ref, w, func(err error) { outcomes[i] <- err })
	}

	for _, applied := range outcomes[:3] {
		require.NoError(s, <-applied)
	}
	require.ErrorAs(s, <-outcomes[3], new(*region.KeyNotInRegion))
	require.ErrorAs(s, <-outcomes[4], new(*region.StaleCommand))
	require.Equal(s, "absent", s.get(s.view(backend.Read{}), "f"))
}

func (s *suite) refusals() {
	with := func(change func(*region.Ref)) region.Ref {
		changed := ref
		change(&changed)
		return changed
	}
	for name, c := range map[string]struct {
		ref  region.Ref
		want any
	}{
		"region":  {with(func(r *region.Ref) { r.Region = 9 }), new(*region.NotFound)},
		"store":   {with(func(r *region.Ref) { r.Store = 9 }), new(*region.StoreNotMatch)},
		"peer":    {with(func(r *region.Ref) { r.Peer = 9 }), new(*region.PeerMismatch)},
		"older":   {with(func(r *region.Ref) { r.Epoch.Version-- }), new(*region.EpochNotMatch)},
		"younger": {with(func(r *region.Ref) { r.Epoch.Version++ }), new(*region.EpochNotMatch)},
	} {
		view, err := s.Backend.Snapshot(s.ctx, c.ref, backend.Read{})
		require.Nil(s, view, name)
		require.ErrorAs(s, err, c.want, name)
		require.ErrorAs(s, s.Backend.Write(s.ctx, c.ref, put(engine.Raw, "c", "1")), c.want, name)
	}
	for _, key := range []string{"a", "y", "z"} {
		require.ErrorAs(s, s.Backend.Write(s.ctx, ref, put(engine.Raw, key, "1")), new(*region.KeyNotInRegion), key)
	}
	beyond := &backend.Write{Ranges: []engine.Range{{CF: engine.Raw, From: []byte("c"), To: []byte("z")}}}
	require.ErrorAs(s, s.Backend.Write(s.ctx, ref, beyond), new(*region.KeyNotInRegion))
	require.ErrorAs(s, s.Backend.Write(s.ctx, ref, put(engine.Raw, "c", string(make([]byte, 9<<20)))), new(*region.EntryTooLarge))
	require.Equal(s, "absent", s.get(s.view(backend.Read{}), "c"))
}

func (s *suite) callsBackOnce() {
	foreign := ref
	foreign.Region = 9
	for name, c := range map[string]struct {
		ref region.Ref
		w   *backend.Write
		ok  bool
	}{
		"applied": {ref, put(engine.Raw, "c", "1"), true},
		"empty":   {ref, &backend.Write{}, true},
		"outside": {ref, put(engine.Raw, "a", "1"), false},
		"foreign": {foreign, put(engine.Raw, "c", "1"), false},
	} {
		answers := make(chan error, 2)
		s.Backend.Submit(c.ref, c.w, func(err error) { answers <- err })
		require.Equal(s, c.ok, <-answers == nil, name)
		s.write(put(engine.Raw, "d", "1")) // a second callback would arrive before this returns
		require.Empty(s, answers, name)
	}
}

func (s *suite) contexts() {
	ctx, cancel := context.WithCancel(s.ctx)
	cancel()
	view, err := s.Backend.Snapshot(ctx, ref, backend.Read{})
	require.Nil(s, view)
	require.ErrorIs(s, err, context.Canceled)
	if err := s.Backend.Write(ctx, ref, put(engine.Raw, "c", "1")); err != nil { // it may be applied at once
		require.ErrorIs(s, err, context.Canceled)
	}

	rows := &backend.Write{}
	for i := range 1000 {
		rows.Batch.Put(engine.Raw, fmt.Appendf(nil, "c%03d", i), nil)
	}
	s.write(rows)
	ctx, cancel = context.WithCancel(s.ctx)
	defer cancel()
	view, err = s.Backend.Snapshot(ctx, ref, backend.Read{})
	require.NoError(s, err)
	defer view.Close()
	it := view.Iterator(engine.Raw, engine.IterOptions{})
	defer it.Close()
	for ok := it.First(); ok; ok = it.Next() {
		cancel()
	}
	require.ErrorIs(s, it.Err(), context.Canceled)
}

func (s *suite) leads() {
	terms := make(chan uint64, 10)
	s.Backend.OnLead(func(region, term uint64) {
		if region == 1 {
			terms <- term
		}
	})
	before := s.view(backend.Read{}).Term()
	s.Elect()
	now := s.view(backend.Read{}).Term()
	require.Greater(s, now, before)
	last := uint64(0)
	for last != now { // 0 may come first
		last = <-terms
		require.LessOrEqual(s, last, now)
	}
	require.Empty(s, terms)
}
