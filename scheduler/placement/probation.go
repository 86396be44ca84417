package placement

import (
	"time"

	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/internal/replica"
)

const (
	minProbation = 30 * time.Second
	maxProbation = 10 * time.Minute

	// forgiveAfter is how long after its probation a store must work to get the shortest one again.
	forgiveAfter = 20 * time.Minute
)

// Probation decides when a store that has failed may attract leaders again. It must first be fit for
// minProbation without a break, so a store that fails more often attracts none. If it passes and soon
// fails again, the time doubles.
//
// The zero value is ready. It is not safe for concurrent use.
type Probation struct {
	stores   map[uint64]probation
	observed time.Time
}

type probation struct {
	started int64 // when the store's process started, by its own clock
	length  time.Duration
	until   time.Time
}

// Observe notes the stores that are unfit in a view. It returns the end of each running probation.
func (p *Probation) Observe(v *cluster.View) map[uint64]time.Time {
	links := replica.LinksOf(v.Now, v.Stores)
	running := 0
	for _, s := range v.Stores {
		if s.Answers(v.Now) {
			running++
		}
	}

	// After a long gap, as between two terms of this member, a restart may be long past.
	recent := v.Now.Sub(p.observed) < minProbation
	stores, ends := make(map[uint64]probation, len(p.stores)), make(map[uint64]time.Time)
	for _, s := range v.Stores {
		id := s.Meta.Id
		x, known := p.stores[id]
		if s.Removed() || !known && v.Tally(id).Regions == 0 { // a new store may be slow to start
			continue
		}

		restarted := known && recent && x.started != s.Meta.StartTimestamp
		if restarted || unfit(v.Now, s) || cutOffFromMost(links, s, running-1) {
			x.fail(v.Now)
		}

		x.started = s.Meta.StartTimestamp
		stores[id] = x
		if v.Now.Before(x.until) {
			ends[id] = x.until
		}
	}

	p.stores, p.observed = stores, v.Now
	return ends
}

func (x *probation) fail(now time.Time) {
	switch {
	case now.Sub(x.until) > forgiveAfter:
		x.length = minProbation
	case now.After(x.until):
		x.length = min(2*x.length, maxProbation)
	}
	x.until = now.Add(x.length)
}

// unfit reports whether a store is in a state in which it loses its leaders or gives them away.
func unfit(now time.Time, s *cluster.Store) bool {
	return !s.Answers(now) || s.Stats.GetIsStopping() || replica.Weakness(now, s) != 0
}

// cutOffFromMost reports whether broken links separate a store from most of the others that run. Both
// ends report a broken link, and only the smaller side of a partition has failed.
func cutOffFromMost(links replica.Links, s *cluster.Store, others int) bool {
	missed := 0
	for _, id := range s.Unreachable {
		if links.Separate(s.Meta.Id, id) {
			missed++
		}
	}
	return 2*missed > others
}
