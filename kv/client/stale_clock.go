package client

import (
	"sync"
	"time"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/base"
)

const (
	// closedLag is the age at which all replicas of a healthy region have closed a timestamp.
	closedLag = 2500 * time.Millisecond

	// staleMargin is subtracted from every staleness. It covers a timestamp that lags behind the
	// scheduler's clock, and a client's clock that runs slow.
	staleMargin = 250 * time.Millisecond

	// renewStaleAfter is the age at which the kept timestamp should be replaced.
	renewStaleAfter = time.Second

	// maxLead is how far timestamps may be ahead of the client's clock before they must be seen to
	// advance. It is above the lead of a new scheduler.
	maxLead = 5 * time.Second
)

// staleClock chooses the timestamps of stale reads. It keeps one recent timestamp of the scheduler,
// so that most of these reads need no scheduler.
//
// It never returns a timestamp later than one that the scheduler has allocated, so a read at its
// timestamps is repeatable whatever the client's clock says. It is safe for concurrent use.
type staleClock struct {
	Env env.Env

	mu      sync.Mutex
	known   uint64    // 0 before the first
	asked   time.Time // before the scheduler allocated known
	renewed time.Time // when a renewal was last due
	floor   uint64    // no earlier timestamp has a known age
}

// Learn keeps a timestamp that was requested at asked.
func (c *staleClock) Learn(timestamp uint64, asked time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if timestamp <= c.known {
		return
	}
	if c.mayStandStill(timestamp, asked) {
		c.floor = timestamp
	}
	c.known, c.asked = timestamp, asked
}

// mayStandStill reports whether the time of timestamps may have stopped, as it does while it is ahead
// of the scheduler's clock. A timestamp of a millisecond earlier can then be days old. If it keeps
// pace with the client's clock, that clock is merely behind.
func (c *staleClock) mayStandStill(timestamp uint64, asked time.Time) bool {
	advance := base.Time(timestamp).Sub(base.Time(c.known))
	elapsed := asked.Sub(c.asked)
	if advance == 0 && elapsed > staleMargin {
		return true
	}
	keepsPace := c.known != 0 && advance > 0 && (advance-elapsed).Abs() <= staleMargin
	return base.Time(timestamp).Sub(asked) > maxLead && !keepsPace
}

// Passed reports whether the scheduler is known to have reached a timestamp.
func (c *staleClock) Passed(timestamp uint64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return timestamp <= c.known
}

// Due reports whether the caller should try to get a new timestamp. It tells one caller a second.
func (c *staleClock) Due() bool {
	now := c.Env.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	due := now.Sub(c.asked) >= renewStaleAfter && now.Sub(c.renewed) >= renewStaleAfter
	if due {
		c.renewed = now
	}
	return due
}

// Choose returns the timestamps for a read that began at a time of the client's clock: the newest that
// is likely closed, and the oldest that staleness allows. If the kept timestamp is too old, it returns
// false.
func (c *staleClock) Choose(began time.Time, staleness time.Duration) (at, oldest uint64, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	age, most := max(began.Sub(c.asked), 0), max(staleness-staleMargin, 0)
	if c.known == 0 || age > most {
		return 0, 0, false
	}
	at, oldest = timestampBefore(c.known, min(most, closedLag)-age), timestampBefore(c.known, most-age)
	return max(at, c.floor), max(oldest, c.floor), true
}

// timestampBefore returns the timestamp that is d earlier, but at least 1.
func timestampBefore(timestamp uint64, d time.Duration) uint64 {
	return timestamp - min(base.DurationTS(max(d, 0)), timestamp-1)
}
