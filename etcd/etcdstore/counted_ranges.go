package etcdstore

import (
	"slices"
	"sort"
	"sync"
)

const (
	// maxCountedBytes holds the counted ranges of 100 million usual keys. Beyond it, all are forgotten.
	maxCountedBytes = 4 << 20

	countedOverhead = 40 // estimates the memory of a counted range or a recent change, beside its rows
)

// countedRange has the number of keys in the rows [from, to).
type countedRange struct {
	from, to string
	keys     int
}

func (s countedRange) size() int { return countedOverhead + len(s.from) + len(s.to) }

// recentChange is the creation of a key, or its deletion.
type recentChange struct {
	row      string
	revision int64
	keys     int // 1 or -1
}

func (c recentChange) size() int { return countedOverhead + len(c.row) }

// countedRanges keeps the numbers of keys in ranges that have been counted once. A count of a long
// range then reads only the rows at its two ends. Like a rowCache, it is shared by a loaded state and
// its successors, which have seen every change since.
//
// The numbers are those of the latest base. A count may work on an earlier one, so the keys that were
// created and deleted recently are kept too.
type countedRanges struct {
	mu       sync.Mutex
	revision int64          // of the latest base
	ranges   []countedRange // in order, without overlaps

	since       int64          // recent has all changes after this revision
	recent      []recentChange // the oldest first
	recentBytes int
	recentLimit int // 0 until a long range is counted
}

func newCountedRanges(base checkpoint) *countedRanges {
	return &countedRanges{revision: base.folded.revision, since: base.folded.revision}
}

// advance moves to a base that contains the given entries in addition.
func (c *countedRanges) advance(base checkpoint, folded []*entry) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.revision = base.folded.revision
	if c.recentLimit == 0 {
		c.since = c.revision
		return
	}

	for _, e := range folded {
		for _, change := range e.changes {
			if keys := change.addedKeys(); keys != 0 {
				c.note(recentChange{string(change.row), change.revision, keys})
			}
		}
	}
}

func (c *countedRanges) note(change recentChange) {
	if i := c.firstAfter(change.row); i < len(c.ranges) && c.ranges[i].from <= change.row {
		c.ranges[i].keys += change.keys
	}

	c.recent, c.recentBytes = append(c.recent, change), c.recentBytes+change.size()
	for c.recentBytes > c.recentLimit {
		c.since, c.recentBytes = c.recent[0].revision, c.recentBytes-c.recent[0].size()
		c.recent[0], c.recent = recentChange{}, c.recent[1:]
	}
}

// firstAfter returns the index of the first counted range that ends after a row.
func (c *countedRanges) firstAfter(row string) int {
	return sort.Search(len(c.ranges), func(i int) bool { return c.ranges[i].to > row })
}

func (c *countedRanges) reaches(revision int64) bool {
	return c.since <= revision && revision <= c.revision
}

// addedAfter returns by how many keys the rows [from, to) have grown since a revision.
func (c *countedRanges) addedAfter(revision int64, from, to string) (keys int) {
	for _, change := range slices.Backward(c.recent) {
		if change.revision <= revision {
			break
		}
		if from <= change.row && change.row < to {
			keys += change.keys
		}
	}
	return keys
}

// lookUp returns how many keys the counted ranges in [from, to) had at a revision, and the parts of the
// range that they do not cover.
func (c *countedRanges) lookUp(revision int64, from, to []byte) (keys int, unknown []rowRange) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if !c.reaches(revision) {
		return 0, []rowRange{{from, to}}
	}

	next := string(from)
	for _, s := range c.ranges[c.firstAfter(next):] {
		if s.to > string(to) {
			break
		}
		if s.from < next {
			continue
		}

		if s.from > next {
			unknown = append(unknown, rowRange{[]byte(next), []byte(s.from)})
		}
		keys, next = keys+s.keys, s.to
	}
	if next < string(to) {
		unknown = append(unknown, rowRange{[]byte(next), to})
	}

	keys -= c.addedAfter(revision, string(from), string(to))
	for _, r := range unknown {
		keys += c.addedAfter(revision, string(r.from), string(r.to))
	}
	return keys, unknown
}

// add records the keys that a range had at a revision. A range with the usual number of keys replaces
// those that it overlaps, which divides the ones that have grown. A shorter one only fills a gap.
func (c *countedRanges) add(revision int64, s countedRange, sizes Thresholds) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.recentLimit = sizes.RecentBytes
	first := c.firstAfter(s.from)
	end := first
	for end < len(c.ranges) && c.ranges[end].from < s.to {
		end++
	}
	if !c.reaches(revision) || s.keys < sizes.CountStep && end > first {
		return
	}

	s.keys += c.addedAfter(revision, s.from, s.to)
	c.ranges = slices.Replace(c.ranges, first, end, s)
	c.tidy(sizes.CountStep)
}

// tidy joins neighbours that have few keys, so that the number of ranges follows that of the keys.
func (c *countedRanges) tidy(usual int) {
	joined, size := c.ranges[:0], 0
	for _, s := range c.ranges {
		if n := len(joined); n > 0 && joined[n-1].to == s.from && joined[n-1].keys+s.keys <= usual {
			joined[n-1].to, joined[n-1].keys = s.to, joined[n-1].keys+s.keys
		} else {
			joined, size = append(joined, s), size+s.size()
		}
	}

	clear(c.ranges[len(joined):])
	if c.ranges = joined; size > maxCountedBytes {
		c.ranges = nil
	}
}
