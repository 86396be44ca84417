package etcdstore

import "time"

const (
	// A pause lasts at most twice as long as the commit before it, and at most maxGatherTime. That is
	// enough for the callers of a gateway in another zone.
	maxGatherTime = 16 * time.Millisecond

	// With manyCallers, and one for each millisecond of the commit, a pause saves enough CPU even if it
	// ends before all have written. Fewer may have met by chance.
	manyCallers = 8

	// Distant callers need longer than a pause for their next writes. So after fruitlessPauses in a row,
	// entries are in flight together for withoutPauses.
	fruitlessPauses = 2
	withoutPauses   = time.Second
)

// gathering decides on the pause between two commits.
//
// A commit costs as much as dozens of its writes, and busy callers send their next write as soon as
// they have a response. Without a pause they would spread over many small entries. So the entries of
// busy callers are not in flight together.
type gathering struct {
	callers int // the pause ends when so many writes wait; 0 for no pause
	until   time.Time

	fruitless int       // the last pauses, during which hardly any write has arrived
	resumes   time.Time // no pause begins earlier
}

// noteCommit takes the number of writes that a commit has had, or that have arrived during it.
func (g *gathering) noteCommit(took time.Duration, callers int) {
	g.callers, g.until = 0, time.Time{}
	if callers >= max(manyCallers, int(took.Milliseconds())) && !time.Now().Before(g.resumes) {
		g.callers, g.until = callers, time.Now().Add(min(2*took, maxGatherTime))
	}
}

func (g *gathering) isBusy() bool { return g.callers > 0 }

// pause reports whether it has waited in vain.
func (g *gathering) pause(q *queue) (fruitless bool) {
	left := time.Until(g.until)
	if left <= 0 {
		return false
	}

	before := q.waitingWrites()
	select {
	case <-q.whenWaiting(g.callers):
		return false
	case <-time.After(left):
		return q.waitingWrites()-before < manyCallers/2
	}
}

func (g *gathering) notePause(fruitless bool) {
	if g.fruitless++; !fruitless {
		g.fruitless = 0
	} else if g.fruitless == fruitlessPauses {
		*g = gathering{resumes: time.Now().Add(withoutPauses)}
	}
}
