package raftstore_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/raftstore"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// indebted is an engine with the debt that a test gives it.
type indebted struct {
	engine.Engine
	debt float64
}

func (e *indebted) Debt() float64 { return e.debt }

// bootIndebted boots three stores. The engine is the first one's, which leads.
func bootIndebted(t *testing.T) (*manual, *indebted) {
	m, of := newManual(t, 3), &indebted{}
	m.nodes[0].wrap = func(e engine.Engine) engine.Engine {
		of.Engine = e
		return of
	}
	m.config.StoreHeartbeatInterval = 10 * m.config.TickInterval
	return m.boot(), of
}

func given(answers []*answer) (n int) {
	for _, a := range answers {
		if a.given {
			n++
		}
	}
	return n
}

// While the engine of a leader has too much debt, clients' writes wait and go in the order in
// which they came, some at every tick. Reads, writes that others wait for, heartbeats and
// elections do not wait with them.
func TestWritesAreSlowedEvenlyWhileTheEngineHasDebt(t *testing.T) {
	m, e := bootIndebted(t)
	first := m.nodes[0]
	e.debt = 0.6
	m.tick(1)
	term := first.status().Term
	var answers []*answer
	submit := func(n int) {
		for range n {
			answers = append(answers, first.submit(put(key(len(answers)), strings.Repeat("v", 10<<10))))
		}
	}
	submit(1000)
	for range 20 {
		before := given(answers)
		m.tick(1)
		now := given(answers)
		require.Greater(t, now, before)
		require.Equal(t, now, given(answers[:now]), "in their order")
		view, err := first.store.Snapshot(t.Context(), firstRef)
		require.NoError(t, err)
		view.Close()
		needed := put("needed", "v")
		needed.Needed = true
		a := first.submit(needed)
		m.run()
		require.Equal(t, answer{given: true}, *a)
	}
	require.Less(t, given(answers), 900)
	require.Equal(t, term, first.status().Term, "nobody else was elected")

	e.debt = 0.95
	before := given(answers)
	m.tick(12)
	require.Less(t, given(answers)-before, 50, "more debt, fewer writes")
	require.Greater(t, first.store.SlowScore(), uint64(1))

	e.debt = 0
	m.tick(1)
	require.Equal(t, len(answers), given(answers))
	submit(100)
	m.run()
	for _, a := range answers {
		require.Equal(t, answer{given: true}, *a)
	}

	e.debt = 1
	m.tick(1)
	submit(100)
	m.cut[1] = true
	m.tick(3 * m.config.ElectionTicksMax)
	require.True(t, m.nodes[1].status().Leads || m.nodes[2].status().Leads)
}

// However little the engine can take, a long write holds the next one back for a second only.
func TestALongWriteHoldsTheNextOneBackForASecond(t *testing.T) {
	m, e := bootIndebted(t)
	e.debt = 1
	m.tick(1)
	long, next := m.nodes[0].submit(put("k", strings.Repeat("v", 2<<20))), m.nodes[0].submit(put("l", "v"))
	m.run()
	require.True(t, long.given)
	require.False(t, next.given)
	m.tick(int(1100 * time.Millisecond / m.config.TickInterval.Std()))
	require.Equal(t, answer{given: true}, *next)
}

func TestWritesThatAreHeldBackAreAnsweredWhenTheStoreStops(t *testing.T) {
	m, e := bootIndebted(t)
	e.debt = 1
	m.tick(1)
	var answers []*answer
	for i := range 100 {
		answers = append(answers, m.nodes[0].submit(put(key(i), strings.Repeat("v", 10<<10))))
	}
	m.run()
	require.Less(t, given(answers), 100)
	require.NoError(t, m.nodes[0].store.Close(t.Context()))
	require.Equal(t, 100, given(answers))
	require.ErrorAs(t, answers[99].err, new(*region.Stopping))
}

// A follower whose engine stands still does not hold the others up, and takes no more than it
// may hold in memory. It catches up later.
func TestAStalledFollowerHoldsNoMoreThanTheStoreMay(t *testing.T) {
	m := bootTwentyRegions(t)
	third := m.nodes[2]
	third.lags = true
	for i := range 20 * 8 {
		require.Equal(t, answer{given: true}, *m.putTo(fmt.Sprintf("r%02d", i%20), strings.Repeat("v", 256<<10)))
	}
	lag := func() (entries uint64) {
		for i, r := range third.store.Status().Regions {
			entries += m.nodes[0].store.Status().Regions[i].Last - r.Applied
			require.LessOrEqual(t, r.Last-r.Applied, uint64(8))
		}
		return entries
	}
	waits := uint64(0)
	for _, r := range third.store.Status().Regions {
		waits += (r.Committed - r.Applied) * 256 << 10
	}
	require.LessOrEqual(t, waits, uint64(4*m.config.StorePendingMessageBytes)) // it is 40 MiB
	third.lags = false
	m.await("it has caught up", func() bool { return lag() == 0 })
}

// What a long write took beyond its room is not owed at the rate of an engine that is worse off.
func TestMoreDebtDoesNotStopWrites(t *testing.T) {
	m, e := bootIndebted(t)
	for i := range 50 {
		m.nodes[0].submit(put(key(i), strings.Repeat("v", 1<<20)))
		m.tick(1)
	}
	e.debt = 0.5
	m.tick(1)
	long := m.nodes[0].submit(put("k", strings.Repeat("v", 5<<20)))
	m.run()
	require.Equal(t, answer{given: true}, *long)
	e.debt = 1
	m.tick(1)
	next := m.nodes[0].submit(put("l", "v"))
	m.tick(int(1500 * time.Millisecond / m.config.TickInterval.Std()))
	require.Equal(t, answer{given: true}, *next)
}

// An engine that cannot take writes for long gets those whose callers still wait.
func TestNoWriteIsHeldBackForLong(t *testing.T) {
	m, e := bootIndebted(t)
	e.debt = 1
	m.tick(1)
	var answers []*answer
	for i := range 1000 {
		answers = append(answers, m.nodes[0].submit(put(key(i), strings.Repeat("v", 10<<10))))
	}
	m.tick(int(11 * time.Second / m.config.TickInterval.Std()))
	require.Equal(t, 1000, given(answers))
	done := 0
	for _, a := range answers {
		if a.err == nil {
			done++
		} else {
			require.ErrorAs(t, a.err, new(*region.Busy))
		}
	}
	require.Greater(t, done, 5)
}

// Writes come while the throttle's loop proposes others.
func TestManyWriteAtOnceWhileTheEngineHasDebt(t *testing.T) {
	c := newCluster(t, 1)
	c.options = func(o *raftstore.Options) { o.Engine = &indebted{o.Engine, 0.5} }
	c.start().bootstrap()
	store := c.waitLeader()
	var writers sync.WaitGroup
	for i := range 8 {
		writers.Go(func() {
			for range 2000 {
				assert.NoError(t, store.Write(t.Context(), firstRef, put(key(i), strings.Repeat("v", 100))))
			}
		})
	}
	writers.Wait()
}

// A write that waits at a deposed leader is soon redirected to the new one.
func TestWritesThatAreHeldBackInVainAreRefused(t *testing.T) {
	m, e := bootIndebted(t)
	e.debt = 1
	m.tick(1)
	var answers []*answer
	for i := range 100 {
		answers = append(answers, m.nodes[0].submit(put(key(i), strings.Repeat("v", 10<<10))))
	}
	r := firstRegion(3)
	m.nodes[0].store.Instruct(&pdpb.RegionHeartbeatResponse{
		RegionId: r.Id, RegionEpoch: r.RegionEpoch, TransferLeader: &pdpb.TransferLeader{Peer: region.PeerOn(r, 3)},
	})
	m.tick(2)
	require.True(t, m.nodes[2].status().Leads)
	require.Equal(t, 100, given(answers))
	require.ErrorAs(t, answers[99].err, new(*region.NotLeader))
}

func TestWritesThatAreHeldBackLeaveRoomForNeededOnes(t *testing.T) {
	m, e := bootIndebted(t)
	e.debt = 1
	m.tick(1)
	for range m.config.PeerPendingWrites + 1 {
		m.nodes[0].submit(put("k", "v"))
	}
	w := put("needed", "v")
	w.Needed = true
	needed := m.nodes[0].submit(w)
	m.run()
	require.Equal(t, answer{given: true}, *needed)
}
