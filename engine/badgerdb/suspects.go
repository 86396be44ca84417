package badgerdb

import (
	"bytes"
	"slices"
	"sort"
	"sync"
	"sync/atomic"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/y"
)

// suspects lists the parts of tables that a read must check before it relies on them. The list is
// replaced and never changed, so reads need no lock. It is nil while it is empty, which is the
// normal state after the first pass of the scrubber.
type suspects struct {
	mu   sync.Mutex // held to replace the list
	list atomic.Pointer[suspectList]

	lastChange atomic.Pointer[damageChange]
}

// damageChange records that damage was found or has disappeared. A view keeps the last change before
// it, and so reaches all later ones. Older changes are garbage.
type damageChange struct {
	span
	next atomic.Pointer[damageChange]
}

// followedIn reports whether a later change overlaps the stored keys in [from, to).
func (c *damageChange) followedIn(from, to []byte) bool {
	for c = c.next.Load(); c != nil; c = c.next.Load() {
		if bytes.Compare(c.last, from) >= 0 && bytes.Compare(c.first, to) < 0 {
			return true
		}
	}
	return false
}

// noteChange is called with s.mu held, before the new list is published.
func (s *suspects) noteChange(d damage) {
	c := &damageChange{span: d.span}
	s.lastChange.Swap(c).next.Store(c)
}

type suspectList struct {
	// unverified has the tables from before the start that nobody has verified yet. The tables of
	// each slice are in order, and share at most their first and last keys. No slice is empty.
	unverified [][]*unverifiedTable

	damaged []damage
}

// span is the stored keys from first to last, both included.
type span struct{ first, last []byte }

func spanOf(t badger.TableInfo) span { return span{y.ParseKey(t.Left), y.ParseKey(t.Right)} }

func (s span) overlaps(o span) bool {
	return bytes.Compare(s.first, o.last) <= 0 && bytes.Compare(o.first, s.last) <= 0
}

// families widens a span to the whole families of its keys.
func (s span) families() span {
	last := anchorKey
	if s.last[0] < anchorKey[0] {
		last = familyEnd(s.last[0])
	}
	return span{s.first[:1], last}
}

type unverifiedTable struct {
	span
	id uint64

	mu       sync.Mutex // lets one reader verify the table while the others wait
	verified bool
}

// damage is a run of damaged blocks. Its span has the keys whose reads it may affect.
type damage struct {
	span
	table  uint64
	blocks blockRange
}

func (d damage) within(o damage) bool {
	return d.table == o.table && o.blocks.first <= d.blocks.first && d.blocks.last <= o.blocks.last
}

// begin lists all tables as unverified. They are ordered by level.
func (s *suspects) begin(tables []badger.TableInfo) {
	var levels [][]*unverifiedTable
	for i, t := range tables {
		if i == 0 || t.Level == 0 || t.Level != tables[i-1].Level { // those of level 0 overlap
			levels = append(levels, nil)
		}
		level := &levels[len(levels)-1]
		*level = append(*level, &unverifiedTable{span: spanOf(t), id: t.ID})
	}
	for _, level := range levels {
		slices.SortFunc(level, func(a, b *unverifiedTable) int { return bytes.Compare(a.first, b.first) })
	}

	s.lastChange.Store(new(damageChange))
	s.update(func(l *suspectList) { l.unverified = levels })
}

// update replaces the list by a copy that change has edited. The copy shares its slices.
func (s *suspects) update(change func(*suspectList)) {
	s.mu.Lock()
	defer s.mu.Unlock()

	l := s.current()
	change(&l)
	if len(l.unverified) == 0 && len(l.damaged) == 0 {
		s.list.Store(nil)
	} else {
		s.list.Store(&l)
	}
}

func (s *suspects) current() suspectList {
	if l := s.list.Load(); l != nil {
		return *l
	}
	return suspectList{}
}

func (s *suspects) removeUnverified(id uint64) {
	s.update(func(l *suspectList) {
		var levels [][]*unverifiedTable
		for _, level := range l.unverified {
			if i := slices.IndexFunc(level, func(t *unverifiedTable) bool { return t.id == id }); i >= 0 {
				level = slices.Concat(level[:i], level[i+1:])
			}
			if len(level) > 0 {
				levels = append(levels, level)
			}
		}
		l.unverified = levels
	})
}

// addDamage reports whether the damage is new.
func (s *suspects) addDamage(d damage) (added bool) {
	s.update(func(l *suspectList) {
		added = !slices.ContainsFunc(l.damaged, d.within)
		if added {
			l.damaged = append(l.damagedOutside(d), d)
			s.noteChange(d)
		}
	})
	return added
}

func (s *suspects) removeDamage(d damage) {
	s.update(func(l *suspectList) {
		rest := l.damagedOutside(d)
		if len(rest) < len(l.damaged) {
			s.noteChange(d)
		}
		l.damaged = rest
	})
}

func (l *suspectList) damagedOutside(d damage) []damage {
	return slices.DeleteFunc(slices.Clone(l.damaged), func(o damage) bool { return o.within(d) })
}

// searchTables returns the position of the first table that ends at or after a key.
func searchTables(level []*unverifiedTable, key []byte) int {
	return sort.Search(len(level), func(i int) bool { return bytes.Compare(level[i].last, key) >= 0 })
}

// next returns the key at which an iteration from key meets the next suspect, or nil.
func (l *suspectList) next(key []byte, reverse bool) (nearest []byte) {
	consider := func(s span) {
		entry, exit := s.first, s.last
		if reverse {
			entry, exit = exit, entry
		}
		if !precedes(exit, key, reverse) && (nearest == nil || precedes(entry, nearest, reverse)) {
			nearest = entry
		}
	}

	for _, level := range l.unverified {
		i := searchTables(level, key)
		for _, t := range level[max(i-1, 0):min(i+1, len(level))] {
			consider(t.span)
		}
	}
	for _, d := range l.damaged {
		consider(d.span)
	}
	return nearest
}

// precedes reports whether an iteration meets a before b.
func precedes(a, b []byte, reverse bool) bool {
	if reverse {
		a, b = b, a
	}
	return bytes.Compare(a, b) < 0
}
