package etcdstore

import (
	"sync"
	"time"

	"github.com/flotillakv/flotilla/kv/client"
)

// maxTimestampLead is how far timestamps run ahead after a scheduler of 0.6.0 is elected. A larger
// step forward is a jump of the date.
const maxTimestampLead = 3 * time.Second

// jumpStored is far more than a sequencer needs to notice a jump, and to store the deadlines again.
const jumpStored = time.Minute

// leaseClock has the time of stored deadlines, in Unix milliseconds. That is the time of the
// scheduler's timestamps, which all servers share. The server's own date is never used. Its
// monotonic clock continues the time between two timestamps, and shows when the timestamps jump.
type leaseClock struct {
	now    func() time.Time             // only the differences of its results count
	timeOf func(client.Timestamp) int64 // tests replace it

	mu sync.Mutex

	// The time was anchor at anchoredAt. The anchor follows timestamps that fall behind, and jumps,
	// but not the lead after an election.
	anchor     int64
	anchoredAt time.Time

	jumpedTo int64 // the first time that the clock has seen after the last jump, or 0
	jumpedAt time.Time
}

func millisecondsOf(t client.Timestamp) int64 { return t.Time().UnixMilli() }

// observe takes in a timestamp that was requested at asked.
func (c *leaseClock) observe(fresh client.Timestamp, asked time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()

	switch t := c.timeOf(fresh); {
	case c.anchor == 0, t < c.timeAt(asked):
		c.anchor, c.anchoredAt = t, asked
	case t > c.timeAt(c.now())+maxTimestampLead.Milliseconds():
		c.anchor, c.anchoredAt, c.jumpedTo, c.jumpedAt = t, asked, t, asked
	}
}

// timeAt returns 0 before the first timestamp. REQUIRES: c.mu.
func (c *leaseClock) timeAt(moment time.Time) int64 {
	if c.anchor == 0 {
		return 0
	}
	return c.anchor + moment.Sub(c.anchoredAt).Milliseconds()
}

// latestTime returns the time from which a new deadline counts.
func (c *leaseClock) latestTime(recent client.Timestamp) int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return max(c.timeAt(c.now()), c.timeOf(recent))
}

// earliestTime returns the time with which a stored deadline is compared. The timestamps may have
// moved ahead since the deadline was stored, by too little to count as a jump.
func (c *leaseClock) earliestTime() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.timeAt(c.now()) - maxTimestampLead.Milliseconds()
}

// lastJump returns the first time after the last jump, or 0.
func (c *leaseClock) lastJump() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.jumpedTo
}

// forgetStoredJump is called while another Store is the sequencer. Once that has stored the true
// deadlines, afterJump would only give abandoned leases their full time again.
func (c *leaseClock) forgetStoredJump() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.jumpedTo != 0 && c.now().Sub(c.jumpedAt) > jumpStored {
		c.jumpedTo = 0
	}
}

// afterJump returns a stored lease with a deadline that no jump has made early. The lease may have
// been renewed just before the last jump, so it has its full time from then on.
func (c *leaseClock) afterJump(l lease) lease {
	if jump := c.lastJump(); jump != 0 && l.live() {
		l.deadline = max(l.deadline, jump+1000*l.ttl)
	}
	return l
}
