package plans

import (
	"fmt"
	"strings"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// printCommitted prints the last committed plan, and the changes that are staged for the next.
func (p *commands) printCommitted(plans *admin.Plans) {
	if c := plans.Committed; c != nil {
		p.printChanges(fmt.Sprintf("plan %d", c.Number), c.Changes)
		p.con.Printf("planned: %s", copies(c.Planned))
		if c.Planned.Seconds > 0 {
			p.con.Printf(" in %v", duration(c.Planned.Seconds))
		}
		p.con.Printf("\n")
		if c.Adapted != "" {
			p.con.Printf("adapted: %s\n", c.Adapted)
		}
		p.printState(plans)
	}
	if len(plans.Staged) > 0 {
		p.printChanges("staged for the next plan", plans.Staged)
	} else if plans.Committed == nil || plans.Committed.Over() {
		p.printStaged(plans)
	}
}

func (p *commands) printState(plans *admin.Plans) {
	c := plans.Committed
	p.con.Printf("%s\n", progress(c))
	var drained []string
	for _, change := range c.Changes {
		if change.Kind == admin.PlanDrain || change.Kind == admin.PlanReplace {
			drained = append(drained, fmt.Sprint(change.Store))
		}
	}
	if c.State == admin.PlanDone && len(drained) > 0 {
		p.con.Printf("It has drained these stores, and flotilla store list shows which are removed: %s\n", strings.Join(drained, ", "))
	}
}

// progress describes the state of a plan in one line.
func progress(c *admin.CommittedPlan) string {
	text := fmt.Sprintf("plan %d is %s: ", c.Number, c.State)
	if c.Over() {
		text += fmt.Sprintf("it has changed %s and copied %s in %v", command.Count(c.Moved.Regions, "region"), copies(c.Moved), duration(c.Ended.Sub(c.Began).Seconds()))
	} else {
		text += fmt.Sprintf("%d of %s changed, %s of %s copied", c.Moved.Regions, command.Count(c.Moved.Regions+c.Left.Regions, "region"),
			size(c.Moved.Bytes), size(c.Moved.Bytes+c.Left.Bytes))
	}
	switch {
	case c.WaitsFor != "":
		text += "; " + c.WaitsFor
	case c.State == admin.PlanRunning && c.Left.Seconds > 0:
		text += fmt.Sprintf(" (about %v to go)", duration(c.Left.Seconds))
	}
	return text
}
