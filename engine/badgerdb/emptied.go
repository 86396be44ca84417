package badgerdb

import (
	"bytes"
	"math"
	"slices"
	"sync/atomic"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/internal/base"
)

// emptied remembers ranges in which all rows are deleted: those that DeleteRange has emptied, and
// those that an iteration has come across (runs.go). Badger keeps a tombstone for every deleted
// row until a compaction drops it, and iterations would pass them one by one. The ranges are lost
// at a restart.
//
// The list is replaced and never changed, so iterators read it without a lock.
// REQUIRES of the methods that change it: Engine.writing.
type emptied struct {
	list atomic.Pointer[[]emptiedRange]
	made uint64 // calls of begin
}

// emptiedRange holds no row in [from, to) of a family for views as of since and later. An
// empty to is the end of the family.
type emptiedRange struct {
	cf       engine.CF
	from, to []byte
	since    uint64 // underway while the rows are being deleted
	id       uint64 // of the call of begin
}

const (
	underway = math.MaxUint64

	// mostEmptied bounds the time that an iteration and a put take to look at the list.
	mostEmptied = 32
)

// begin records a range before its rows are scanned, so that later puts shrink it.
func (e *emptied) begin(cf engine.CF, from, to []byte) (id uint64) {
	e.made++
	list := append(slices.Clone(e.all()), emptiedRange{cf: cf, from: bytes.Clone(from), to: bytes.Clone(to), since: underway, id: e.made})
	if len(list) > mostEmptied {
		list = list[1:]
	}
	e.list.Store(&list)
	return e.made
}

// end activates the remainder of a range as of since, in place of the ranges within it. If since
// is 0, it drops the range.
func (e *emptied) end(id, since uint64) {
	var ended, list []emptiedRange
	for _, r := range e.all() {
		if r.id == id && since != 0 {
			r.since = since
			ended = append(ended, r)
		}
	}
	for _, r := range e.all() {
		within := func(o emptiedRange) bool { return r.since != underway && o.covers(r.cf, r.from, r.to) }
		if r.id != id && !slices.ContainsFunc(ended, within) {
			list = append(list, r)
		}
	}
	list = append(list, ended...)
	e.list.Store(&list)
}

// covers reports whether [from, to) of a family is known to be empty for the views as of seq.
func (e *emptied) covers(cf engine.CF, from, to []byte, seq uint64) bool {
	return slices.ContainsFunc(e.all(), func(r emptiedRange) bool { return r.since <= seq && r.covers(cf, from, to) })
}

// prune forgets the ranges that were emptied by seq, whose tombstones are gone.
func (e *emptied) prune(seq uint64) {
	list := slices.DeleteFunc(slices.Clone(e.all()), func(r emptiedRange) bool { return r.since <= seq })
	e.list.Store(&list)
}

// put cuts the span from a batch's first to its last put out of each range, before the
// batch becomes visible. Older views do not show the batch, so they lose nothing. If
// the list is full, the part of the range before the span is dropped too.
func (e *emptied) put(b *engine.Batch) {
	var list []emptiedRange
	for i, r := range e.all() {
		first, last := r.touched(b)
		if first == nil {
			continue
		}
		if list == nil {
			list = slices.Clone(e.all())
		}
		list[i].from = base.NextKey(last.Key)
		if len(list) < mostEmptied && bytes.Compare(r.from, first.Key) < 0 {
			r.to = bytes.Clone(first.Key)
			list = append(list, r)
		}
	}
	if list != nil {
		list = slices.DeleteFunc(list, func(r emptiedRange) bool { return !r.contains(r.cf, r.from) })
		e.list.Store(&list)
	}
}

// touched returns the puts of a batch with the first and the last key in the range.
func (r *emptiedRange) touched(b *engine.Batch) (first, last *engine.Op) {
	ops := b.Ops()
	for i := range ops {
		op := &ops[i]
		if op.Delete || !r.contains(op.CF, op.Key) {
			continue
		}
		if first == nil || bytes.Compare(op.Key, first.Key) < 0 {
			first = op
		}
		if last == nil || bytes.Compare(op.Key, last.Key) > 0 {
			last = op
		}
	}
	return first, last
}

func (e *emptied) all() []emptiedRange {
	if list := e.list.Load(); list != nil {
		return *list
	}
	return nil
}

// beyond returns where an iteration at a stored key continues, or nil if the key is in
// no range that the view shows as empty.
func (e *emptied) beyond(stored []byte, seq uint64, reverse bool) []byte {
	cf, key := engine.CF(stored[0]), stored[1:]
	for _, r := range e.all() {
		switch {
		case r.since > seq || !r.contains(cf, key):
		case reverse:
			return appendKey(nil, cf, r.from)
		case len(r.to) == 0:
			return appendKey(nil, cf+1, nil)
		default:
			return appendKey(nil, cf, r.to)
		}
	}
	return nil
}

func (r *emptiedRange) contains(cf engine.CF, key []byte) bool {
	return cf == r.cf && bytes.Compare(r.from, key) <= 0 && (len(r.to) == 0 || bytes.Compare(key, r.to) < 0)
}

func (r *emptiedRange) covers(cf engine.CF, from, to []byte) bool {
	return r.contains(cf, from) && (len(r.to) == 0 || len(to) > 0 && bytes.Compare(to, r.to) <= 0)
}

// DeleteRange implements engine.Engine.
func (e *Engine) DeleteRange(cf engine.CF, from, to []byte) (uint64, error) {
	if !cf.Valid() {
		return 0, engine.ErrUnknownCF
	}
	if cf == engine.Local { // few rows, which are written again: the list is for ranges that scans cross
		return engine.DeleteByKey(e, cf, from, to)
	}
	e.writing.Lock()
	before := e.last.Load()
	id := e.emptied.begin(cf, from, to)
	e.writing.Unlock()

	seq, err := e.deleteRows(cf, from, to, before)

	e.writing.Lock()
	defer e.writing.Unlock()
	if since := e.last.Load(); err == nil && since > before {
		e.emptied.end(id, since)
		e.cleared.add(cf, from, to, before)
	} else {
		e.emptied.end(id, 0) // or there was nothing to delete
	}
	return seq, err
}
