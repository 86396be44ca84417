package clustertime

import (
	"sync/atomic"
	"time"

	"github.com/flotillakv/flotilla/env"
)

// forgetAfter is how long Receive keeps a time that the scheduler no longer sends. That outlasts the
// start of a scheduler. Afterwards the cluster has only one host, or its scheduler was downgraded.
const forgetAfter = time.Minute

// jumpGracePeriod is how long the scheduler may need to learn that the dates of most hosts have jumped.
// It covers a heartbeat of the stores, and the next response with the cluster's time.
const jumpGracePeriod = 20 * time.Second

// A Reading is a date from elsewhere that advances by this machine's monotonic clock.
type Reading struct{ date, taken time.Time }

// Read returns a Reading that has the given date now.
func Read(date time.Time) Reading { return Reading{date: date.Round(0), taken: time.Now()} }

// Age returns the time since the reading was taken.
func (r Reading) Age() time.Duration { return time.Since(r.taken) }

// Now returns the date plus the reading's age.
func (r Reading) Now() time.Time { return r.date.Add(r.Age()) }

// A Clock holds the cluster's time. The zero value does not know that time. It is safe for concurrent
// use.
type Clock struct {
	last   atomic.Pointer[Reading]
	latest atomic.Pointer[Reading] // the latest date of any host; nil unless the time is a guess

	agreed atomic.Bool               // the machine's date was not ahead at the last comparison
	jumped atomic.Pointer[time.Time] // when that last ceased to be so
}

// Set says that the cluster's time is now.
func (c *Clock) Set(now time.Time) { c.last.Store(new(Read(now))) }

// Forget makes the Clock follow the machine's date.
func (c *Clock) Forget() {
	c.last.Store(nil)
	c.latest.Store(nil)
}

// Receive takes the cluster's time and the latest date in a response of the scheduler. Each is zero if
// the response lacks it. took is the duration of the call.
func (c *Clock) Receive(now, latest time.Time, took time.Duration) {
	switch last := c.last.Load(); {
	case took >= Tolerance: // a delayed response would make a right date seem ahead
	case !latest.IsZero():
		c.latest.Store(new(Read(latest)))
		c.Set(now)
	case !now.IsZero():
		c.Set(now)
		c.latest.Store(nil)
	case last != nil && last.Age() > forgetAfter:
		c.Forget()
	}
}

// Running returns the cluster's time, if that is known.
func (c *Clock) Running() (_ time.Time, known bool) {
	if last := c.last.Load(); last != nil {
		return last.Now(), true
	}
	return time.Time{}, false
}

// Correct takes the machine's present date. It returns the cluster's time if the two disagree, and
// otherwise the date.
func (c *Clock) Correct(date time.Time) time.Time {
	running, known := c.Running()
	if !known {
		return date
	}

	agrees := Close(date, running)
	if isAhead := !agrees && date.After(running); c.agreed.Load() == isAhead {
		if isAhead {
			c.jumped.Store(new(time.Now()))
		}
		c.agreed.Store(!isAhead)
	}
	if agrees {
		return date
	}
	return running
}

// DeadlineBase is like Correct, but returns the time from which a new deadline counts. If that time
// turned out to be behind, the deadline would be early. So in doubt it is the later of the candidates.
//
// There are two such doubts:
//
//   - The machine's date has just jumped ahead. A laptop sleeps from 12:00 to 13:00, and its containers
//     wake with the date 13:00 and the cluster's time 12:00. A deadline of 12:10 would pass as soon as
//     the scheduler learns that all hosts have jumped. So the base is 13:00 for jumpGracePeriod. If the
//     cluster's time has not followed by then, only this machine is wrong.
//   - The cluster's time is a guess. After an outage, one of two hosts says 12:00 and the other 13:00.
//     The cluster takes 12:00, which deletes nothing early, but 13:00 may be right. So the base is
//     13:00 until the hosts agree.
func (c *Clock) DeadlineBase(date time.Time) time.Time {
	base := c.Correct(date)

	// All hosts may have jumped, as when they are containers on a laptop that wakes.
	if jumped := c.jumped.Load(); jumped != nil && time.Since(*jumped) < jumpGracePeriod && date.After(base) {
		base = date
	}
	if latest := c.latest.Load(); latest != nil && latest.Now().After(base) {
		base = latest.Now()
	}
	return base
}

// Env returns e with a corrected date. A correction moves the results of Now, so do not use them to
// measure a lease.
func (c *Clock) Env(e env.Env) env.Env { return corrected{e, c} }

type corrected struct {
	env.Env
	clock *Clock
}

// Now implements env.Env.
func (c corrected) Now() time.Time { return c.clock.Correct(c.Env.Now()) }
