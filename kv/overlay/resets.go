package overlay

import (
	"bytes"
	"slices"
	"sort"

	"github.com/flotillakv/flotilla/internal/keyspace"
)

// reset is a range whose earlier keys were forgotten. The first has the number 1.
type reset struct {
	keyspace.Range
	number int
}

// resets has the last reset of each key. They are sorted, and do not overlap.
type resets []reset

// below reports whether a key is before an end, which is no bound if it is empty.
func below(key, end []byte) bool { return len(end) == 0 || bytes.Compare(key, end) < 0 }

// from returns the index of the first reset that ends after a key.
func (all resets) from(key []byte) int {
	return sort.Search(len(all), func(i int) bool { return below(key, all[i].End) })
}

// last returns the number of a key's last reset, or 0.
func (all resets) last(key []byte) int {
	if i := all.from(key); i < len(all) && all[i].Contains(key) {
		return all[i].number
	}
	return 0
}

// overlapping returns the bounds of the resets that overlap a range.
func (all resets) overlapping(r keyspace.Range) (i, j int) {
	return all.from(r.Start), sort.Search(len(all), func(j int) bool { return !below(all[j].Start, r.End) })
}

func (all resets) with(r reset) resets {
	i, j := all.overlapping(r.Range)
	parts := resets{r}
	if i < j && bytes.Compare(all[i].Start, r.Start) < 0 {
		parts = resets{{keyspace.Range{Start: all[i].Start, End: r.Start}, all[i].number}, r}
	}
	if i < j && len(r.End) > 0 && below(r.End, all[j-1].End) {
		parts = append(parts, reset{keyspace.Range{Start: r.End, End: all[j-1].End}, all[j-1].number})
	}
	return slices.Replace(all, i, j, parts...)
}
