package verdict

import (
	"slices"
	"time"
)

const (
	// keptRegions is the least number of regions whose verdicts a Journal keeps. It keeps at most twice
	// as many.
	keptRegions = 10_000

	// An author's turn is shown with its verdicts about the last recentRegions regions, if they are
	// younger than recentFor. An author that finds nothing to move looks again only after a while.
	recentRegions = 64
	recentFor     = 20 * time.Second
)

// Journal keeps the newest verdicts. The zero value is ready. It is not safe for concurrent use.
type Journal struct {
	turns        map[string]turn      // the last one, by author
	newer, older map[uint64][]Verdict // by region; older is dropped when newer is full
}

type turn struct {
	at      time.Time
	general []Verdict // about no region
	regions []uint64  // of this turn and earlier ones, the newest last
}

// Record keeps the verdicts of a turn. They replace the author's last turn, and its earlier verdicts
// about the same regions.
func (j *Journal) Record(by string, at time.Time, l *List) {
	if j.turns == nil {
		j.turns = make(map[string]turn)
	}
	t, judged := turn{at: at}, make(map[uint64]bool)
	for _, v := range l.all {
		if v.By, v.At = by, at; v.Region == 0 {
			t.general = append(t.general, v)
			continue
		}
		if !judged[v.Region] {
			judged[v.Region], t.regions = true, append(t.regions, v.Region)
			j.Withdraw(by, v.Region)
		}
		if kept := j.of(v.Region); !slices.Contains(kept, v) {
			j.keep(v.Region, append(kept, v))
		}
	}
	slices.Reverse(t.regions) // an author looks at the most important region first
	t.regions = append(slices.DeleteFunc(j.turns[by].regions, func(id uint64) bool { return judged[id] }), t.regions...)
	t.regions = t.regions[max(0, len(t.regions)-recentRegions):]
	j.turns[by] = t
}

// Withdraw drops an author's verdicts about a region.
func (j *Journal) Withdraw(by string, region uint64) {
	own := func(v Verdict) bool { return v.By == by }
	if kept := j.of(region); slices.ContainsFunc(kept, own) {
		j.keep(region, slices.DeleteFunc(kept, own))
	}
}

func (j *Journal) keep(region uint64, verdicts []Verdict) {
	if len(j.newer) >= keptRegions || j.newer == nil {
		j.older, j.newer = j.newer, make(map[uint64][]Verdict)
	}
	j.newer[region] = verdicts
}

func (j *Journal) of(region uint64) []Verdict {
	if kept, ok := j.newer[region]; ok {
		return kept
	}
	return j.older[region]
}

// Turn returns the verdicts of an author's last turn, followed by its recent ones about regions.
func (j *Journal) Turn(by string) []Verdict {
	t := j.turns[by]
	verdicts := slices.Clone(t.general)
	for _, region := range slices.Backward(t.regions) {
		for _, v := range j.of(region) {
			if v.By == by && t.at.Sub(v.At) < recentFor {
				verdicts = append(verdicts, v)
			}
		}
	}
	return verdicts
}

// Region returns each author's newest verdicts about a region.
func (j *Journal) Region(id uint64) []Verdict { return slices.Clone(j.of(id)) }
