package snap_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/snap"
	"github.com/flotillakv/flotilla/tests/sim/disk"
)

// stepClock is a world in which a pause takes exactly as long as it should, at
// once.
type stepClock struct{ now time.Time }

func (c *stepClock) Now() time.Time { return c.now }

func (c *stepClock) Sleep(ctx context.Context, d time.Duration) error {
	c.now = c.now.Add(d)
	return ctx.Err()
}

func (c *stepClock) Go(f func()) { go f() }

// A pacer keeps its rate over any time, lets a little through at once after a
// pause, and no more.
func TestPacerKeepsItsRate(t *testing.T) {
	c := &stepClock{now: time.Unix(1000, 0)}
	start := c.now
	p := env.NewPacer(c, 1000)
	for range 100 {
		require.NoError(t, p.Wait(t.Context(), 500))
	}
	require.InDelta(t, 50, c.now.Sub(start).Seconds(), 0.11)

	c.now = c.now.Add(time.Hour)
	start = c.now
	require.NoError(t, p.Wait(t.Context(), 100)) // a tenth of a second's worth
	require.Equal(t, start, c.now)
	require.NoError(t, p.Wait(t.Context(), 100))
	require.Equal(t, 100*time.Millisecond, c.now.Sub(start))

	ctx, cancel := context.WithCancelCause(t.Context())
	cancel(errCut)
	require.ErrorIs(t, p.Wait(ctx, 1), errCut)
	require.ErrorIs(t, env.NewPacer(c, 0).Wait(ctx, 1), errCut)
	start = c.now
	require.NoError(t, env.NewPacer(c, 0).Wait(t.Context(), 1<<30))
	require.Equal(t, start, c.now)
}

// Each kind of work keeps to its rate, and a rate that is changed counts at once.
func TestWorkIsPaced(t *testing.T) {
	c := &stepClock{now: time.Unix(1000, 0)}
	o := options(disk.New(1), 1)
	o.Env = c
	o.Config.Limits.Build.BytesPerSecond = 1000
	o.Config.Limits.Send.BytesPerSecond = 500
	m := open(t, o)
	took := func(do func()) float64 {
		start := c.now
		do()
		return c.now.Sub(start).Seconds()
	}
	var h *snap.Handle
	built := took(func() { h = build(t, m, small(t), key) })
	size := float64(h.Manifest().Bytes)
	require.InDelta(t, size/1000, built, 0.11)

	b, _ := manager(t, 2)
	moved := func() { send(t, m, b, h).Release() }
	require.InDelta(t, size/500, took(moved), 0.11)
	require.NoError(t, m.SetLimits(snap.DefaultLimits()))
	require.Zero(t, took(moved))
}

// The rate of the status view follows what happens, and forgets.
func TestMeter(t *testing.T) {
	var m snap.Meter
	now := time.Unix(1000, 0)
	m.Start(now)
	require.Zero(t, m.PerSecond(now))
	for range 600 {
		now = now.Add(100 * time.Millisecond)
		m.Add(now, 100)
		require.InEpsilon(t, 1000, m.PerSecond(now), 0.6)
	}
	require.InEpsilon(t, 1000, m.PerSecond(now.Add(50*time.Millisecond)), 0.02)
	require.Less(t, m.PerSecond(now.Add(time.Minute)), 1.0)
}
