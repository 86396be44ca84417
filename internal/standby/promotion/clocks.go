package promotion

import (
	"time"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/internal/keyspace"
)

const (
	// timestampLead is how far timestamps run ahead of their clock after a scheduler of 0.6.0 is elected.
	timestampLead = 3 * time.Second

	// maxSourceLead is the furthest in the standby's future that a run waits for the source's moment,
	// unless Options.ClockDifference is larger.
	maxSourceLead = time.Minute
)

// clockWait returns how long the standby's timestamps need to exceed those that the source had given out
// when this run took the step Begin, which was some time ago. Fencing tokens are timestamps, and a restarted
// history takes its revision from them.
//
// Each call counts from the present date, so the wait stays bounded if the date is set meanwhile.
// Timestamps that stand still are ahead of the date, and so have usually passed the source's already.
func (r *Run) clockWait(v *View, goal keyspace.Position, sinceBegin time.Duration) (time.Duration, error) {
	margin, moment := r.margin(), base.Time(goal.At)
	until := v.Date.Add(margin - sinceBegin)
	switch {
	case r.o.AllowFuture:
	case r.o.Planned: // the source has given out no later timestamp that matters
		until = moment
	case moment.Add(timestampLead).After(until): // the source's clock is further ahead than it should be
		until = moment.Add(margin)
	}
	if r.o.AllowFuture && r.o.Planned || base.Time(v.Timestamp).After(until) {
		return 0, nil
	}

	wait := max(until.Sub(v.Date), time.Millisecond)
	if wait > max(maxSourceLead, r.o.ClockDifference)+margin {
		lead := moment.Sub(v.Date).Round(time.Second)
		return 0, refuse("correct the clocks, or add --clock-difference above "+lead.String()+" to wait, or --allow-future to serve at once",
			"the source's last moment, %s, is %v ahead of the standby's clock, so new fencing tokens would be lower than the source's",
			show(goal.At), lead)
	}
	return wait, nil
}

func (r *Run) margin() time.Duration { return r.o.ClockDifference + timestampLead }

// ahead returns Step.Ahead.
func (r *Run) ahead(v *View) time.Duration {
	if lead := base.Time(r.goal.At).Sub(base.Time(v.Timestamp)); r.o.AllowFuture && lead+r.margin() > 0 {
		return lead + r.margin()
	}
	return 0
}
