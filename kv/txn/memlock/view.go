package memlock

import (
	"bytes"

	"github.com/flotillakv/flotilla/kv/mvcc"
)

// View is the locks of a store at one moment. Keys and bounds are encoded; an empty upper
// bound is the end.
type View struct{ locks *locks }

// Complete reports whether the view has every lock of [from, to). If it has not, the
// engine must be asked.
func (v View) Complete(from, to []byte) bool {
	gap := v.locks.gap
	return gap == nil || !before(from, gap.to) || !before(gap.from, to)
}

// Unlocked reports whether the view knows that a key has no lock.
func (v View) Unlocked(key []byte) bool {
	row, known := v.Row(key)
	return known && row == nil
}

// Row returns the row of a key in the lock family, which is nil if the key has no lock. If known is
// false, the engine must be asked.
func (v View) Row(key []byte) (row []byte, known bool) {
	if l, held := v.Get(key); held {
		return l.row, l.row != nil
	}
	return nil, !v.locks.gap.has(key)
}

// Get returns the lock of a key.
func (v View) Get(key []byte) (l Lock, found bool) {
	if v.Len() == 0 { // usual, and saves an allocation
		return l, false
	}
	held, found := v.locks.byKey.Get(&Lock{Key: key})
	if !found {
		return l, false
	}
	return *held, true
}

// Scan calls visit with each lock of [from, to) in order, or from the last to the first,
// until visit returns false.
func (v View) Scan(from, to []byte, reverse bool, visit func(Lock) (more bool)) {
	switch {
	case !reverse:
		v.locks.byKey.AscendGreaterOrEqual(&Lock{Key: from}, func(l *Lock) bool { return before(l.Key, to) && visit(*l) })
	case len(to) == 0:
		v.locks.byKey.Descend(func(l *Lock) bool { return bytes.Compare(l.Key, from) >= 0 && visit(*l) })
	default:
		v.locks.byKey.DescendLessOrEqual(&Lock{Key: to}, func(l *Lock) bool {
			return bytes.Equal(l.Key, to) || bytes.Compare(l.Key, from) >= 0 && visit(*l)
		})
	}
}

// OfTransaction calls visit with the locks of [from, to) that the transaction holds, in
// order, until visit returns false.
func (v View) OfTransaction(start uint64, from, to []byte, visit func(Lock) (more bool)) {
	if v.locks.byStart == nil {
		v.Scan(from, to, false, func(l Lock) bool { return l.Start != start || visit(l) })
		return
	}

	each := func(first *Lock, to []byte, visit func(Lock) bool) (more bool) {
		more = true
		v.locks.byStart.AscendGreaterOrEqual(first, func(l *Lock) bool {
			if l.Start != start || l.pessimistic() != first.pessimistic() || !before(l.Key, to) {
				return false
			}
			more = visit(*l)
			return more
		})
		return more
	}
	// The pessimistic locks are sorted apart, and are merged in between the others.
	rest := &Lock{Start: start, Kind: mvcc.Pessimistic, Key: from}
	more := each(&Lock{Start: start, Key: from}, to, func(l Lock) bool {
		more := each(rest, l.Key, visit) && visit(l)
		rest.Key = l.Key
		return more
	})
	if more {
		each(rest, to, visit)
	}
}

// Oldest returns the smallest start time of the locks in [from, to) that are not pessimistic. Among
// many locks, it looks once or twice at each older transaction, however many locks that has.
func (v View) Oldest(from, to []byte) (start uint64, found bool) {
	if v.locks.byStart == nil {
		v.Scan(from, to, false, func(l Lock) bool {
			if !l.pessimistic() && (!found || l.Start < start) {
				start, found = l.Start, true
			}
			return true
		})
		return start, found
	}

	for next := (&Lock{Key: from}); next != nil; {
		at := next
		next = nil
		v.locks.byStart.AscendGreaterOrEqual(at, func(l *Lock) bool {
			switch {
			case l.pessimistic():
			case bytes.Compare(l.Key, from) < 0:
				next = &Lock{Start: l.Start, Key: from}
			case before(l.Key, to):
				start, found = l.Start, true
			case l.Start+1 > l.Start:
				next = &Lock{Start: l.Start + 1, Key: from}
			}
			return false
		})
	}
	return start, found
}

// Len returns the number of locks in memory.
func (v View) Len() int { return v.locks.byKey.Len() }
