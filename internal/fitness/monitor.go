package fitness

import "time"

const (
	// contactTimeout is how long a store may lack the scheduler while another store has it. It covers
	// the time in which stores notice a change of the leading scheduler, or find a way around a broken
	// link.
	contactTimeout = 5 * time.Second

	// A sync is late once it has taken lateAfter. The time that syncs are late adds up, and other time
	// reduces the sum by a quarter of its length. A disk is slow when the sum reaches slowAfter: within
	// 6 seconds if every sync takes 3 seconds, and within 12 if every sync takes one.
	lateAfter = 500 * time.Millisecond
	slowAfter = 4 * time.Second

	// slowFor is how long a disk counts as slow after its last late sync. Without leaders the store
	// may write little, so a short calm proves nothing.
	slowFor = 30 * time.Second
)

// Observation is what a store knows at one tick.
type Observation struct {
	Contact bool          // it reaches the leading scheduler
	Full    bool          // its disk is below the reserve
	Sync    time.Duration // how long the current write of the Raft log has taken; 0 without one
	Others  []Condition   // of the stores that respond to its pings, in any order

	BelowFloor bool // feature.Floor is not in force on it
}

// Monitor derives the condition of one store. It is not safe for concurrent use.
type Monitor struct {
	Interval     time.Duration // between two ticks
	StalledAfter time.Duration // a write that takes so long may never end

	alone    time.Duration // for which another store has had contact, and this one has not
	late     time.Duration // the sum that slowAfter describes
	slowLeft time.Duration // until the disk no longer counts as slow
}

// Tick takes the next observation, and returns the store's condition.
func (m *Monitor) Tick(o Observation) Condition {
	c := m.contact(o) | m.speed(o)
	if o.Full {
		c |= Condition(FullDisk)
	}
	if o.Sync >= m.StalledAfter {
		c |= Condition(StalledDisk)
	}
	if o.BelowFloor {
		c |= Condition(BelowFloor)
	}
	return c
}

func (m *Monitor) contact(o Observation) Condition {
	m.alone += m.Interval
	if o.Contact || count(o.Others, inContact) == 0 {
		m.alone = 0
	}

	switch {
	case o.Contact:
		return inContact
	case m.alone >= contactTimeout:
		return Condition(NoScheduler)
	}
	return 0
}

func (m *Monitor) speed(o Observation) (c Condition) {
	if o.Sync < lateAfter {
		m.late = max(0, m.late-m.Interval/4)
		m.slowLeft = max(0, m.slowLeft-m.Interval)
	} else {
		m.late = min(m.late+m.Interval, slowAfter)

		// If half of the others are late too, the cause is the load or a shared disk. Transfers would
		// then only gather all leaders on the store that notices it last.
		standsOut := 2*count(o.Others, lateSyncs) < len(o.Others)
		if m.slowLeft > 0 || m.late == slowAfter && standsOut {
			m.slowLeft = slowFor
		}
	}

	if m.late > 0 {
		c |= lateSyncs
	}
	if m.slowLeft > 0 {
		c |= Condition(SlowDisk)
	}
	return c
}

func count(conditions []Condition, sign Condition) (n int) {
	for _, c := range conditions {
		if c&sign != 0 {
			n++
		}
	}
	return n
}
