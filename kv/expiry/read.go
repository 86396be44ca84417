package expiry

import (
	"bytes"
	"cmp"

	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
)

// stepKeys is how many keys the Expirer reads before it turns to other work. That takes milliseconds.
const stepKeys = 4096

// read indexes the first keys of a range, leaves the rest to the backlog, and returns how many it has
// read. For each key with a deadline, when returns the time for the index, or never if it has taken
// care of the key.
func (e *Expirer) read(u unread, when func(key []byte, deadline uint64) uint64) int {
	b := spanBuilder{index: e.o.Index, width: e.o.Index.state().width}
	limit := max(stepKeys, b.width)
	last, count, err := e.visit(u.from, u.to, limit, func(key []byte, deadline uint64) {
		if deadline == 0 {
			b.add(key, never)
		} else {
			b.add(key, when(key, deadline))
		}
	})
	b.flush()

	if count > 0 {
		u.from = mvcc.After(last)
	}
	if err != nil {
		e.skipDamage(u, err)
	} else if count == limit && !bytes.Equal(u.from, u.to) {
		e.o.Index.readLater(u)
	}
	return count
}

// visit calls f with up to limit keys of the local engine, and the deadlines of their newest versions.
// It returns the last of these keys.
func (e *Expirer) visit(from, to []byte, limit int, f func([]byte, uint64)) (last []byte, count int, _ error) {
	view := e.o.Engine.Snapshot()
	defer view.Close()

	cursor := mvcc.NewCursor(view, from, to, percolator.Newest, false)
	for ; count < limit && cursor.Next(); count++ {
		key, version := cursor.Key()
		last = append(last[:0], key...)
		f(key, version.Deadline)
	}
	e.metrics.read.Add(float64(count))
	return last, count, cmp.Or(cursor.Err(), cursor.Close())
}

// spanBuilder divides consecutive keys into spans. Each begins and ends with a key that has a time.
type spanBuilder struct {
	index *Index
	width int

	open   *span // nil before a key with a time
	passed int   // keys since it began
}

func (b *spanBuilder) add(key []byte, due uint64) {
	if b.open == nil {
		if due == never {
			return
		}
		b.open, b.passed = &span{first: bytes.Clone(key), due: due}, 0
	}

	b.passed++
	if s := b.open; due != never {
		s.last, s.due, s.keys = append(s.last[:0], key...), min(s.due, due), b.passed
	}
	if b.passed == b.width {
		b.flush()
	}
}

func (b *spanBuilder) flush() {
	if b.open != nil {
		b.open.last = bytes.Clone(b.open.last) // without the capacity of a longer key
		b.index.add(b.open)
		b.open = nil
	}
}
