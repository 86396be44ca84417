package etcdstore

import "time"

const (
	// A pause lasts at most twice as long as the commit before it, and at most maxGatherTime.
	maxGatherTime = 8 * time.Millisecond

	// With manyCallers, and one for each millisecond of the commit, a pause saves enough CPU even if it
	// ends before all have written. Fewer may have met by chance.
	manyCallers = 8
)

// gathering decides on the pause between two commits.
//
// A commit costs as much as dozens of its writes, and busy callers send their next write as soon as
// they have a response. Without a pause they would spread over many small entries. So the entries of
// busy callers are not in flight together.
type gathering struct {
	callers int // the pause ends when so many writes wait; 0 for no pause
	until   time.Time
}

// noteCommit takes the number of writes that a commit has had, or that have arrived during it.
func (g *gathering) noteCommit(took time.Duration, callers int) {
	*g = gathering{}
	if callers >= max(manyCallers, int(took.Milliseconds())) {
		g.callers, g.until = callers, time.Now().Add(min(2*took, maxGatherTime))
	}
}

func (g *gathering) isBusy() bool { return g.callers > 0 }

func (g *gathering) pause(q *queue) {
	if left := time.Until(g.until); left > 0 {
		select {
		case <-q.whenWaiting(g.callers):
		case <-time.After(left):
		}
	}
}
