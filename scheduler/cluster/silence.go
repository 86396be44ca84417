package cluster

import "time"

// inTransit is how long after a failed probe a heartbeat may have been sent before the probe.
const inTransit = time.Second

// Answers reports whether a store is up and answers the scheduler. It is false within a second
// after the store's process has ended, and within five seconds after the store was paused or cut
// off. Health changes only after DisconnectedAfter.
func (s *Store) Answers(now time.Time) bool { return s.Health(now) == Up && s.Silent.IsZero() }

// SetAnswering records the result of a probe of a store. A registration or a heartbeat also ends
// a store's silence.
func (c *Cluster) SetAnswering(id uint64, answers bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.stores.get(id)
	if s == nil || answers == s.Silent.IsZero() {
		return
	}
	changed := *s
	changed.Silent = time.Time{}
	if !answers {
		changed.Silent = c.o.Env.Now()
	}
	c.putStore(&changed)
}

// SetFailsProbes records whether the scheduler cannot reach a store, which may run all the same.
func (c *Cluster) SetFailsProbes(id uint64, fails bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s := c.stores.get(id); s != nil && s.FailsProbes != fails {
		changed := *s
		changed.FailsProbes = fails
		c.putStore(&changed)
	}
}

// silentAfterHeartbeat returns the value of Silent after a heartbeat that arrives now.
func (s *Store) silentAfterHeartbeat(now time.Time) time.Time {
	if now.Sub(s.Silent) < inTransit {
		return s.Silent
	}
	return time.Time{}
}
