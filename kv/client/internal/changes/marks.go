package changes

import (
	"bytes"
	"slices"
	"sort"
)

// part is a range of keys in the same state. It ends where the next part starts.
type part struct {
	start []byte
	state
}

type state struct {
	mark     uint64
	answered bool // a store has given a mark, and the contents if the watch asks for them

	store   uint64 // 0 while the part waits for one
	request uint64 // the number of the request that has added it; 0 once the store has counted that
	History
}

// History tells how a range has fared since its mark last rose.
type History struct {
	Failures  int
	LastStore uint64 // of the last failure
}

func (s *state) raise(mark uint64) {
	if s.answered = true; mark > s.mark {
		s.mark, s.History = mark, History{}
	}
}

// marks divides the watched range into parts, in the order of keys.
type marks struct {
	parts []part
	end   []byte // empty for the end of all keys
}

// Before reports whether a key is below the end of a range, which is empty if there is no bound.
func Before(key, end []byte) bool { return len(end) == 0 || bytes.Compare(key, end) < 0 }

// covers reports whether [start, end) has keys, and only watched ones.
func (m *marks) covers(start, end []byte) bool {
	return Before(start, end) && bytes.Compare(start, m.parts[0].start) >= 0 && (len(m.end) == 0 || !Before(m.end, end))
}

// find returns the index of the part that holds a key, or -1 for a key before the first.
func find(parts []part, key []byte) int {
	return sort.Search(len(parts), func(i int) bool { return bytes.Compare(parts[i].start, key) > 0 }) - 1
}

// isolate splits parts so that parts[i:j] are exactly a covered range.
func (m *marks) isolate(start, end []byte) (i, j int) {
	if i = m.split(start); bytes.Equal(end, m.end) {
		return i, len(m.parts)
	}
	return i, m.split(end)
}

func (m *marks) split(key []byte) int {
	i := find(m.parts, key)
	if bytes.Equal(m.parts[i].start, key) {
		return i
	}
	m.parts = slices.Insert(m.parts, i+1, part{key, m.parts[i].state})
	return i + 1
}

func (m *marks) endOf(i int) []byte {
	if i+1 < len(m.parts) {
		return m.parts[i+1].start
	}
	return m.end
}

// join merges the neighbours that are in the same state.
func (m *marks) join() {
	m.parts = slices.CompactFunc(m.parts, func(a, b part) bool { return a.state == b.state })
}

// extremes returns the smallest and the largest mark, and reports whether all parts are answered.
func extremes(parts []part) (low, high uint64, answered bool) {
	low, answered = never, true
	for i := range parts {
		p := &parts[i]
		low, high, answered = min(low, p.mark), max(high, p.mark), answered && p.answered
	}
	return low, high, answered
}
