package memlock

import (
	"bytes"

	"github.com/google/btree"

	"github.com/flotillakv/flotilla/internal/base"
)

// locks is a set of locks, ordered by key and by transaction, and the range that it does
// not track. In byStart, the pessimistic locks follow all others.
type locks struct {
	byKey   *btree.BTreeG[*Lock]
	byStart *btree.BTreeG[*Lock] // nil while there are few locks
	gap     *span                // nil: every lock is here. It holds no lock and is never changed
}

const treeDegree = 16

func newLocks(gap *span) locks { return locks{byKey: btree.NewG(treeDegree, lessByKey), gap: gap} }

func lessByKey(a, b *Lock) bool { return bytes.Compare(a.Key, b.Key) < 0 }

func lessByStart(a, b *Lock) bool {
	if a.pessimistic() != b.pessimistic() {
		return b.pessimistic()
	}
	return a.Start < b.Start || a.Start == b.Start && lessByKey(a, b)
}

// clone returns an independent copy in constant time.
func (s *locks) clone() locks {
	c := locks{byKey: s.byKey.Clone(), gap: s.gap}
	if s.byStart != nil {
		c.byStart = s.byStart.Clone()
	}
	return c
}

// adaptIndex builds byStart when there are more than few locks, and drops it below a quarter of
// that. Among few locks, a rare search by transaction costs less than the index costs every write.
func (s *locks) adaptIndex(few int) {
	switch n := s.byKey.Len(); {
	case n < few/4:
		s.byStart = nil
	case n > few && s.byStart == nil:
		s.byStart = btree.NewG(treeDegree, lessByStart)
		s.byKey.Ascend(func(l *Lock) bool {
			s.byStart.ReplaceOrInsert(l)
			return true
		})
	}
}

func (s *locks) put(l *Lock) {
	old, found := s.byKey.ReplaceOrInsert(l)
	if s.byStart == nil {
		return
	}

	if found {
		s.byStart.Delete(old)
	}
	s.byStart.ReplaceOrInsert(l)
}

func (s *locks) remove(key []byte) {
	if old, found := s.byKey.Delete(&Lock{Key: key}); found && s.byStart != nil {
		s.byStart.Delete(old)
	}
}

func (s *locks) removeRange(from, to []byte) {
	var keys [][]byte
	View{s}.Scan(from, to, false, func(l Lock) bool {
		keys = append(keys, l.Key)
		return true
	})
	for _, key := range keys {
		s.remove(key)
	}
}

// widenGap forgets one lock. The gap begins at the latest lock, probably one of a large
// transaction, and then takes in its neighbours: the closer one first, so that it does not
// reach into regions that have few locks.
func (s *locks) widenGap(latest *Lock) {
	if s.gap == nil {
		s.gap = &span{latest.Key, base.NextKey(latest.Key)}
		s.remove(latest.Key)
		return
	}
	var below, above *Lock
	s.byKey.DescendLessOrEqual(&Lock{Key: s.gap.from}, func(l *Lock) bool { below = l; return false })
	if len(s.gap.to) > 0 {
		s.byKey.AscendGreaterOrEqual(&Lock{Key: s.gap.to}, func(l *Lock) bool { above = l; return false })
	}
	if above == nil || below != nil && common(below.Key, s.gap.from) > common(above.Key, s.gap.to) {
		s.gap = &span{below.Key, s.gap.to}
		s.remove(below.Key)
	} else {
		s.gap = &span{s.gap.from, base.NextKey(above.Key)}
		s.remove(above.Key)
	}
}

// common returns the length of the common prefix of a and b.
func common(a, b []byte) int {
	n := 0
	for n < len(a) && n < len(b) && a[n] == b[n] {
		n++
	}
	return n
}

// span is the range of keys [from, to); an empty to is the end.
type span struct{ from, to []byte }

// has reports whether key is in the span. A nil span is empty.
func (s *span) has(key []byte) bool {
	return s != nil && bytes.Compare(key, s.from) >= 0 && before(key, s.to)
}

// before reports whether key is below the upper bound to.
func before(key, to []byte) bool { return len(to) == 0 || bytes.Compare(key, to) < 0 }
