package layer

import (
	"iter"
	"slices"
)

// maxGaps limits the gaps in a manifest.
const maxGaps = 64

// Gap is the times between two timestamps, without these. A deletion of a range has removed changes
// of those times before they were copied.
type Gap struct {
	After  uint64 `json:"after,string"`
	Before uint64 `json:"before,string"`
}

// Contains reports whether a time is in the gap.
func (g Gap) Contains(at uint64) bool { return g.After < at && at < g.Before }

// Gaps are sorted, and do not overlap. They may cover more than the gaps that were added.
type Gaps []Gap

// Contains reports whether a time is in one of the gaps.
func (all Gaps) Contains(at uint64) bool {
	return slices.ContainsFunc(all, func(g Gap) bool { return g.Contains(at) })
}

// With returns the union with a gap. Beyond maxGaps, it joins the two that are closest.
func (all Gaps) With(added Gap) Gaps {
	if !added.Contains(added.After + 1) {
		return all
	}
	var before, after Gaps
	for _, g := range all {
		switch {
		case g.Before <= added.After:
			before = append(before, g)
		case g.After >= added.Before:
			after = append(after, g)
		default:
			added = Gap{min(g.After, added.After), max(g.Before, added.Before)}
		}
	}
	if all = slices.Concat(before, Gaps{added}, after); len(all) <= maxGaps {
		return all
	}
	closest := 0
	for i := range maxGaps / 2 { // the recent times stay exact
		if all[i+1].After-all[i].Before < all[closest+1].After-all[closest].Before {
			closest = i
		}
	}
	return slices.Replace(all, closest, closest+2, Gap{all[closest].After, all[closest+1].Before})
}

func (all Gaps) valid() bool {
	for i, g := range all {
		if g.After >= g.Before || i > 0 && g.After < all[i-1].Before {
			return false
		}
	}
	return len(all) <= maxGaps
}

// Around returns the first and the last time of each part of [from, to] that is in no gap.
func (all Gaps) Around(from, to uint64) iter.Seq2[uint64, uint64] {
	return func(yield func(uint64, uint64) bool) {
		next := from
		for _, g := range all {
			if last := min(g.After, to); next <= last && !yield(next, last) {
				return
			}
			next = max(next, g.Before)
		}
		if next <= to {
			yield(next, to)
		}
	}
}
