package coordinator

import (
	"github.com/flotillakv/flotilla/scheduler/checker"
	"github.com/flotillakv/flotilla/scheduler/settings"
	"github.com/flotillakv/flotilla/scheduler/verdict"
)

// Authors lists the checker and the schedulers.
func Authors() []string { return append([]string{checker.Name}, settings.Names()...) }

// Turn returns the verdicts of the last recorded turn of one of the Authors.
func (c *Coordinator) Turn(by string) []verdict.Verdict {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.journal.Turn(by)
}

// Verdicts returns each author's newest verdicts about a region.
func (c *Coordinator) Verdicts(region uint64) []verdict.Verdict {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.journal.Region(region)
}
