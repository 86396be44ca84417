package etcdstore

import "time"

const (
	// A pause lasts at most twice as long as the commit before it, and at most maxGatherTime.
	maxGatherTime = 8 * time.Millisecond

	// With manyCallers, and one for each millisecond of the commit, a pause saves enough CPU even if it
	// ends before all have written. Fewer may have met by chance. If those do not write again in time,
	// the next gatherRest commits have no pause.
	manyCallers = 8
	gatherRest  = 32
)

// gathering decides on the pause between two commits.
//
// A commit costs as much as dozens of its writes, and busy callers send their next write as soon as
// they have a response. Without a pause they would miss the next entry, and so form groups that wait
// for each other's commits.
type gathering struct {
	callers int // the pause ends when so many writes wait; 0 for no pause
	until   time.Time
	rest    int
}

// noteCommit takes the number of writes that a commit has had, or that have arrived during it.
func (g *gathering) noteCommit(took time.Duration, callers int) {
	g.rest = max(g.rest-1, 0)
	if callers >= max(manyCallers, int(took.Milliseconds())) || callers > 1 && g.rest == 0 {
		g.callers, g.until = callers, time.Now().Add(min(2*took, maxGatherTime))
	}
}

func (g *gathering) pause(q *queue) {
	if g.callers == 0 {
		return
	}

	select {
	case <-q.whenWaiting(g.callers):
	case <-time.After(time.Until(g.until)):
		g.rest = gatherRest
	}
	g.callers = 0
}
