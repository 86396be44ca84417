package gc_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/kv/gc"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// world is a store with one region, its sweeper, and a clock that only sleeping moves.
type world struct {
	env.Env
	clock time.Time

	region    gc.Region
	point     func() uint64
	now, next uint64
	rows      int // of garbage
	failure   error
	fixed     bool // no garbage appears when the point moves
	sweeps    int  // calls
	largest   int  // write
	fits      int  // rows of a log entry; 0 means any number
}

func (w *world) Sleep(_ context.Context, d time.Duration) error { w.clock = w.clock.Add(d); return nil }

type clock struct{ *world }

func (c clock) Now() time.Time { return c.clock }

type sweeper struct{ *world }

func (s sweeper) Name() string                          { return "test" }
func (s sweeper) Point(context.Context) (uint64, error) { return s.point(), nil }
func (s sweeper) Now(context.Context) (uint64, error)   { return s.now, nil }

func (s sweeper) Grown(_ []gc.Region, since, point uint64) bool { return !s.fixed && point > since }

func (s sweeper) Sweep(ctx context.Context, _ region.Ref, _ uint64, p gc.Pace) (swept gc.Swept, err error) {
	s.sweeps++
	for err = s.failure; err == nil && s.rows > 0; {
		n := min(p.Batch(), s.rows)
		if s.fits > 0 && n > s.fits {
			return swept, &region.EntryTooLarge{}
		}
		if err = p.Wait(ctx, 0, n); err == nil {
			s.rows, s.largest = s.rows-n, max(s.largest, n)
		}
	}
	return gc.Swept{Next: s.next}, err
}

func newWorld() (*world, *gc.Collector) {
	w := &world{Env: env.Real(), clock: time.Unix(1e9, 0), now: 100, next: gc.Never}
	w.region = gc.Region{Ref: region.Ref{Region: 1}, Leads: true}
	w.at(10)
	return w, gc.New(gc.Options{
		Env: clock{w}, Sweepers: []gc.Sweeper{sweeper{w}},
		Regions: func() []gc.Region { return []gc.Region{w.region} },
	})
}

func (w *world) at(point uint64) { w.point = func() uint64 { return point } }

func TestRegionIsScannedOnlyIfItMayHoldGarbage(t *testing.T) {
	for name, c := range map[string]struct {
		next, point uint64 // after a sweep at 10, made at the time 100
		change      func(*gc.Region)
		scanned     bool
	}{
		"idle":                         {gc.Never, 1000, func(*gc.Region) {}, false},
		"rows are not yet garbage":     {50, 49, func(*gc.Region) {}, false},
		"rows have become garbage":     {50, 50, func(*gc.Region) {}, true},
		"written after the point":      {gc.Never, 99, func(r *gc.Region) { r.Applied++ }, false},
		"written before the point":     {gc.Never, 100, func(r *gc.Region) { r.Applied++ }, true},
		"same point":                   {0, 10, func(r *gc.Region) { r.Applied++ }, false},
		"split or merged":              {gc.Never, 10, func(r *gc.Region) { r.Ref.Epoch.Version++ }, true},
		"another region":               {gc.Never, 10, func(r *gc.Region) { r.Ref.Region++ }, true},
		"another store leads":          {50, 1000, func(r *gc.Region) { r.Leads = false }, false},
		"the scheduler gives no point": {gc.Never, 0, func(r *gc.Region) { r.Ref.Region++ }, false},
	} {
		w, collector := newWorld()
		w.next = c.next
		collector.Poll(t.Context())
		require.Equal(t, 1, w.sweeps, name)
		w.at(c.point)
		c.change(&w.region)
		collector.Poll(t.Context())
		collector.Poll(t.Context())
		require.Equal(t, c.scanned, w.sweeps > 1, name)
		require.LessOrEqual(t, w.sweeps, 2, name)
	}
}

func TestFailedSweepIsRepeated(t *testing.T) {
	for _, c := range []struct {
		failure error
		sweeps  int
	}{{errors.New("not leader"), 3}, {&engine.Corrupt{}, 1}} {
		w, collector := newWorld()
		w.failure, w.rows = c.failure, 5
		for range 3 {
			collector.Poll(t.Context())
		}
		require.Equal(t, c.sweeps, w.sweeps)
		w.failure = nil
		w.at(11)
		collector.Poll(t.Context())
		require.Zero(t, w.rows)
	}
}

func TestRateFollowsTheBacklog(t *testing.T) {
	w, collector := newWorld()
	began := w.clock
	pass := func(rows int) time.Duration {
		w.rows, w.next, w.largest = rows, 0, 0
		before := w.clock
		collector.Poll(t.Context())
		require.Zero(t, w.rows)
		return w.clock.Sub(before)
	}
	require.InEpsilon(t, 500, pass(500*gc.DefaultRate).Seconds(), 0.01, "a backlog that does not grow")
	require.LessOrEqual(t, w.largest, 256)

	w.fixed, w.point = true, func() uint64 { return uint64(w.clock.Unix()) }
	require.InEpsilon(t, 500, pass(500*gc.DefaultRate).Seconds(), 0.01, "the same while the point follows the clock")

	w, collector = newWorld()
	// A round every ten minutes finds the garbage of five times the default rate.
	w.point = func() uint64 { return 11 + uint64(w.clock.Sub(began)/(10*time.Minute)) }
	for round, done := 0, w.point()-1; round < 12; round++ {
		for w.point() == done {
			w.clock = w.clock.Add(gc.DefaultPoll)
		}
		behind := w.point() - done
		if done += behind; round > 3 {
			require.LessOrEqual(t, behind, uint64(2), "round %d", round)
		}
		pass(int(behind) * 600 * 5 * gc.DefaultRate)
	}
	for point := range uint64(5) {
		w.at(1000 + point)
		pass(1)
	}
	w.at(2000)
	require.InEpsilon(t, 100, pass(100*gc.DefaultRate).Seconds(), 0.01, "the rate returns to the setting")
}

func TestWritesShrinkUntilTheyFitAnEntry(t *testing.T) {
	w, collector := newWorld()
	w.rows, w.fits = 1000, 7
	for range 10 {
		collector.Poll(t.Context())
	}
	require.Zero(t, w.rows)
}
