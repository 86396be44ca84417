package verdict

import (
	"slices"
	"time"
)

// keptRegions is the least number of regions whose verdicts a Journal keeps. It keeps at most twice
// as many.
const keptRegions = 10_000

// Journal keeps the newest verdicts. The zero value is ready. It is not safe for concurrent use.
type Journal struct {
	turns        map[string][]Verdict // the last turn, by author
	newer, older map[uint64][]Verdict // by region; older is dropped when newer is full
}

// Record keeps the verdicts of a turn. They replace the author's last turn, and its earlier verdicts
// about the same regions.
func (j *Journal) Record(by string, at time.Time, l *List) {
	if j.turns == nil {
		j.turns = make(map[string][]Verdict)
	}
	j.turns[by] = l.all
	for i := range l.all {
		v := &l.all[i]
		if v.By, v.At = by, at; v.Region == 0 {
			continue
		}
		if len(j.newer) >= keptRegions || j.newer == nil {
			j.older, j.newer = j.newer, make(map[uint64][]Verdict)
		}
		outdated := func(old Verdict) bool { return old.By == by && !old.At.Equal(at) || old == *v }
		j.newer[v.Region] = append(slices.DeleteFunc(j.Region(v.Region), outdated), *v)
	}
}

// Withdraw drops an author's verdicts about a region.
func (j *Journal) Withdraw(by string, region uint64) {
	if kept := j.Region(region); len(kept) > 0 {
		j.newer[region] = slices.DeleteFunc(kept, func(v Verdict) bool { return v.By == by })
	}
}

// Turn returns the verdicts of an author's last turn. The caller must not change them.
func (j *Journal) Turn(by string) []Verdict { return j.turns[by] }

// Region returns each author's newest verdicts about a region.
func (j *Journal) Region(id uint64) []Verdict {
	kept, ok := j.newer[id]
	if !ok {
		kept = j.older[id]
	}
	return slices.Clone(kept)
}
