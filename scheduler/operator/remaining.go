package operator

import "slices"

// RemainingSteps returns the steps that the running operators have not completed, by region.
func (c *Controller) RemainingSteps() map[uint64][]Step {
	steps := make(map[uint64][]Step, len(c.running))
	for _, o := range c.running {
		steps[o.Region] = slices.Clone(o.Steps[o.at:])
	}
	return steps
}
