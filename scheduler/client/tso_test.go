package client_test

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/scheduler/client"
)

// served returns the number of requests for timestamps so far, which is also the last physical time.
func (g *group) served() (n int64) {
	g.with(func() { n = g.counter })
	return n
}

// staggered starts n calls, one after each pause of the virtual clock, and waits for them.
func staggered(n int, pause time.Duration, call func()) {
	var calls sync.WaitGroup
	for range n {
		calls.Go(call)
		time.Sleep(pause) //sleep: the clock is virtual
	}
	calls.Wait()
}

// takeFresh takes a timestamp, which the scheduler must have allocated after the call began.
func (g *group) takeFresh(c *client.Client) {
	before := g.served()
	physical, _, err := c.GetTS(g.t.Context())
	assert.NoError(g.t, err)
	assert.Greater(g.t, physical, before)
}

func TestDistantTimestampsTakeOneRoundTrip(t *testing.T) {
	for _, callers := range []int{16, 256} {
		synctest.Test(t, func(t *testing.T) {
			const trip = 30 * time.Millisecond
			g := newGroup(t, "a:1")
			c := g.connect("a:1")
			g.takeFresh(c)

			g.with(func() { g.delay = trip })
			for range 5 { // the client notices that the link has become slow
				g.takeFresh(c)
			}

			staggered(callers, trip/time.Duration(callers), func() {
				for range 3 {
					began := time.Now()
					g.takeFresh(c)
					assert.LessOrEqual(t, time.Since(began), trip+time.Millisecond)
				}
			})
		})
	}
}

func TestLateResponseOfANearSchedulerKeepsBatchesLarge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, "a:1")
		c := g.connect("a:1")
		g.takeFresh(c)

		g.with(func() { g.delay = 30 * time.Millisecond })
		staggered(256, 100*time.Microsecond, func() { g.takeFresh(c) })
		require.EqualValues(t, 3, g.served(), "one request for the first caller, and one for all others")
	})
}

func TestRequestsInFlightAreLimitedAndSurviveTheirLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, "a:1", "b:1")
		g.with(func() { g.delay = time.Hour })
		c := g.connect("a:1")

		time.AfterFunc(500*time.Millisecond, func() {
			assert.InDelta(t, 64, g.served(), 2)
			g.member("a:1").freeze()
			g.with(func() { g.delay, g.leader = 0, "b:1" })
		})
		staggered(200, 2*time.Millisecond, func() { g.takeFresh(c) })
	})
}

func TestCloseEndsRequestsInFlight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, "a:1")
		g.with(func() { g.delay = time.Hour })
		c := g.connect("a:1")

		began := time.Now()
		time.AfterFunc(time.Second, c.Close)
		staggered(100, 2*time.Millisecond, func() {
			_, _, err := c.TryTS(context.Background())
			assert.Error(t, err)
		})
		require.Equal(t, time.Second, time.Since(began))
	})
}

func TestEarlierTimestampsAreRejectedOnEveryStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, "a:1")
		g.with(func() { g.counter, g.delay = 1000, 30*time.Millisecond })
		c := g.connect("a:1")
		g.takeFresh(c)

		g.with(func() { g.counter = 0 })
		staggered(20, 7*time.Millisecond, func() {
			_, _, err := c.TryTS(t.Context())
			assert.ErrorContains(t, err, "timestamps went back")
		})
	})
}
