package pebbledb

import (
	"bytes"
	"sync"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/internal/base"
)

// deleted summarizes the deletions in one family.
type deleted struct {
	lower, upper []byte // the user's keys; both bounds are inclusive
	toEnd        bool   // a range without an upper bound is among them
	points       uint64
	ranges       uint64
}

func (d *deleted) cover(lower, upper []byte) {
	first := d.points+d.ranges == 0
	if first || bytes.Compare(lower, d.lower) < 0 {
		d.lower = append(d.lower[:0], lower...)
	}
	if first || bytes.Compare(upper, d.upper) > 0 {
		d.upper = append(d.upper[:0], upper...)
	}
}

// span returns the stored keys that the deletions lie in.
func (d *deleted) span(cf engine.CF) (s span) {
	var upper []byte
	if !d.toEnd {
		upper = base.NextKey(d.upper)
	}
	s.lower, s.upper = bounds(cf, d.lower, upper)
	return s
}

// deletions are those that no compaction of this package has looked for yet. Locks and the store's
// own rows are left out: every transaction deletes locks, and they hold little space.
type deletions struct {
	mu sync.Mutex
	of families
}

// families is indexed by the family's number.
type families [len(engine.CFs) + 1]deleted

func counted(cf engine.CF) bool { return cf != engine.Lock && cf != engine.Local }

func (d *deletions) addBatch(ops []engine.Op) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for i := range ops {
		if op := &ops[i]; op.Delete && counted(op.CF) {
			d.of[op.CF].cover(op.Key, op.Key)
			d.of[op.CF].points++
		}
	}
}

func (d *deletions) addRange(cf engine.CF, from, to []byte) {
	if !counted(cf) {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	f := &d.of[cf]
	f.cover(from, to)
	f.toEnd = f.toEnd || len(to) == 0
	f.ranges++
}

// summary returns a copy of the deletions.
func (d *deletions) summary() families {
	d.mu.Lock()
	defer d.mu.Unlock()
	all := d.of
	for i := range all {
		all[i].lower, all[i].upper = bytes.Clone(all[i].lower), bytes.Clone(all[i].upper)
	}
	return all
}

func (d *deletions) reset() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.of = families{}
}
