package sim

import (
	"math/rand/v2"
	"time"
)

// DriftPerMille is how far the rate of a clock may be from the true one.
const DriftPerMille = 100

// Clock is the monotonic clock of a machine. It runs on while the machine is
// down, at its own rate. The sums are of whole numbers, so that they are the same
// on every processor.
type Clock struct {
	world *World

	// The clock showed shown at the true time since, and has run at rate since then.
	since, shown time.Duration
	perMille     int64
}

// DrawClock returns a clock that shows any time and runs at any permitted rate.
func DrawClock(w *World, r *rand.Rand) Clock {
	return Clock{world: w, since: w.now, shown: between(r, 0, time.Hour), perMille: drawRate(r)}
}

// Now is what the clock shows.
func (c *Clock) Now() time.Duration {
	return c.shown + time.Duration(int64(c.world.now-c.since)*c.perMille/1000)
}

// SetRate has the clock run faster or slower from now on; 1000 is the true rate.
func (c *Clock) SetRate(perMille int64) {
	c.shown, c.since = c.Now(), c.world.now
	c.perMille = perMille
}

// True is when the clock will show at least t.
func (c *Clock) True(t time.Duration) time.Duration {
	left := int64(t - c.shown)
	if left <= 0 {
		return c.since
	}
	return c.since + time.Duration((left*1000+c.perMille-1)/c.perMille)
}
