package coordinator

import "github.com/flotillakv/flotilla/scheduler/operator"

// RemainingSteps returns the steps that the running operators have not completed, by region.
func (c *Coordinator) RemainingSteps() map[uint64][]operator.Step {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ctl.RemainingSteps()
}
