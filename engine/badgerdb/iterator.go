package badgerdb

import (
	"bytes"
	"math"
	"slices"

	"github.com/dgraph-io/badger/v4"

	"github.com/flotillakv/flotilla/engine"
)

// An iterator gets every version of every row from Badger, the deleted ones too, so
// that it can be stopped between any two and never goes beyond its bounds.
type iterator struct {
	snapshot *snapshot
	it       *badger.Iterator
	opts     engine.IterOptions // bounds are stored keys: Lower inclusive, Upper exclusive
	pace     engine.Pace
	buf      []byte // the key sought
	row      row
	guard    iteratorGuard
	deleted  int  // rows passed since the last live one
	older    int  // versions of row passed
	valid    bool // the iterator is positioned at row
	closed   bool
	err      error
}

// row is a version of a row. Going forward, Badger's iterator is still there; going
// backward, it is beyond, and the version is a copy.
type row struct {
	key     []byte
	version uint64
	deleted bool
	stored  []byte // going backward
}

// Iterator implements engine.Snapshot. Badger must not prefetch: values are in the
// tables, and its prefetching costs several times as much as reading them.
func (s *snapshot) Iterator(cf engine.CF, o engine.IterOptions) engine.Iterator {
	if err := s.check(cf); err != nil {
		return engine.BrokenIterator(err)
	}
	o.Lower, o.Upper = bounds(nil, cf, o)
	s.engine.iterators.enter()
	return &iterator{
		snapshot: s,
		opts:     o,
		pace:     engine.PaceOf(o),
		it: s.engine.db.NewTransactionAt(math.MaxUint64, false).NewIterator(badger.IteratorOptions{
			Reverse:     o.Reverse,
			Prefix:      o.Lower[:1:1],
			AllVersions: true,
		}),
	}
}

// bounds returns the stored keys of o's bounds. It reuses the memory of buf.
func bounds(buf []byte, cf engine.CF, o engine.IterOptions) (lower, upper []byte) {
	buf = slices.Grow(buf[:0], 2+len(o.Lower)+len(o.Upper))
	lower = appendKey(buf, cf, o.Lower)
	switch {
	case len(o.Upper) > 0:
		return lower, appendKey(lower[len(lower):], cf, o.Upper)
	case o.Reverse:
		// Badger gives up when a reverse seek hits a key of the next family, so the end must be
		// inside.
		return lower, familyEnd(byte(cf))
	default:
		return lower, appendKey(lower[len(lower):], cf+1, nil)
	}
}

// SetBounds implements engine.Iterator. Badger's iterator knows only the family.
func (it *iterator) SetBounds(lower, upper []byte) {
	it.valid = false
	o := engine.IterOptions{Lower: lower, Upper: upper, Reverse: it.opts.Reverse}
	it.opts.Lower, it.opts.Upper = bounds(it.opts.Lower, engine.CF(it.opts.Lower[0]), o)
}

func (it *iterator) First() bool {
	if it.opts.Reverse {
		return it.seekBefore()
	}
	return it.seek(it.opts.Lower)
}

func (it *iterator) Seek(key []byte) bool {
	it.buf = append(append(it.buf[:0], it.opts.Lower[0]), key...)
	switch {
	case it.opts.Reverse && bytes.Compare(it.buf, it.opts.Upper) >= 0:
		return it.seekBefore()
	case !it.opts.Reverse && bytes.Compare(it.buf, it.opts.Lower) < 0:
		return it.seek(it.opts.Lower)
	}
	return it.seek(it.buf)
}

func (it *iterator) Next() bool {
	if !it.valid {
		return false
	}
	it.valid = false
	defer notePanic(&it.err)
	return it.find()
}

func (it *iterator) seek(stored []byte) bool {
	it.valid = false
	it.row.key, it.deleted = it.row.key[:0], 0
	it.guard = iteratorGuard{current: &it.snapshot.engine.suspects.list, origin: stored}
	if !it.reach(stored) {
		return false
	}

	defer notePanic(&it.err)
	it.it.Seek(stored)
	return it.find()
}

// seekBefore goes to the last key below Upper. Badger's reverse seek includes it.
func (it *iterator) seekBefore() bool { return it.seek(it.opts.Upper) }

// find moves to the next live row, from the position of Badger's iterator.
func (it *iterator) find() bool {
	end := it.opts.Upper
	if it.opts.Reverse {
		it.valid, end = it.findBackward(), it.opts.Lower
	} else {
		it.valid = it.findForward()
	}

	if !it.valid && it.err == nil { // damage looks like the end
		it.reach(end)
	}
	return it.valid
}

// findForward looks at the newest version of each key that the view shows, which comes
// first. It skips the older versions.
func (it *iterator) findForward() bool {
	for it.it.Valid() {
		item := it.it.Item()
		key := item.Key()
		if bytes.Compare(key, it.opts.Upper) >= 0 || it.stopped() || !it.reach(key) {
			return false
		}
		if it.snapshot.unguarded && bytes.Compare(key, it.opts.Lower) < 0 { // it must not be deleted
			it.err = corrupt(it.opts.Lower, "a key is out of order")
			return false
		}
		if bytes.Equal(key, it.row.key) {
			it.passOlder()
			continue
		}
		if item.Version() > it.snapshot.view.seq {
			it.it.Next()
			continue
		}
		it.row.key, it.older = append(it.row.key[:0], key...), 0
		if !isDeleted(item) {
			it.deleted = 0
			return true
		}
		if !it.jump(key) {
			it.it.Next()
		}
	}
	return false
}

// manyVersions is the number of versions of a key after which a seek skips the rest.
const manyVersions = 64

// passOlder skips a version that is older than the visible one.
func (it *iterator) passOlder() {
	if it.older++; it.older < manyVersions {
		it.it.Next()
		return
	}
	it.it.Seek(append(it.row.key, 0))
}

// findBackward meets the versions of a key from the oldest on. The last one that the view
// shows counts, and is known when the next key comes.
func (it *iterator) findBackward() bool {
	found := false
	for ; it.it.Valid(); it.it.Next() {
		item := it.it.Item()
		key := item.Key()
		if found && !bytes.Equal(key, it.row.key) {
			if !it.row.deleted {
				it.deleted = 0
				return true
			}
			found = false
			if it.jump(key) {
				if !it.it.Valid() {
					return false
				}
				item = it.it.Item()
				key = item.Key()
			}
		}
		if bytes.Compare(key, it.opts.Lower) < 0 || it.stopped() || !it.reach(key) {
			return false
		}
		if item.Version() > it.snapshot.view.seq || bytes.Compare(key, it.opts.Upper) >= 0 {
			continue
		}
		found = true
		if it.err = it.copy(item); it.err != nil {
			return false
		}
	}
	return found && !it.row.deleted
}

const (
	// jumpAfter is how many deleted rows are passed between two checks of the emptied ranges.
	jumpAfter = 64

	// longRun is after how many deleted rows in a row their range is worth remembering.
	longRun = 512
)

// jump is called after a deleted row. It leaves a range that is known to be empty, if
// key, where the iteration is, lies in one.
func (it *iterator) jump(key []byte) bool {
	it.deleted++
	s := it.snapshot
	if it.deleted == longRun && s.view.seq != newestRows {
		s.engine.reclaimer.noteCrossed(key)
	}
	if it.deleted%jumpAfter != 1 {
		return false
	}
	end := s.engine.emptied.beyond(key, s.view.seq, it.opts.Reverse)
	if end != nil {
		it.it.Seek(end)
	}
	return end != nil
}

// stopped reports whether IterOptions.Stop has ended the iteration.
func (it *iterator) stopped() bool {
	it.err = it.pace.Step()
	return it.err != nil
}

// copy copies a version into it.row.
func (it *iterator) copy(item *badger.Item) (err error) {
	r := &it.row
	r.key, r.version, r.deleted = append(r.key[:0], item.Key()...), item.Version(), isDeleted(item)
	if !r.deleted && !it.opts.KeyOnly {
		r.stored, err = item.ValueCopy(r.stored)
	}
	return err
}

func (it *iterator) Key() []byte {
	if !it.valid {
		return nil
	}
	return it.row.key[1:]
}

func (it *iterator) Value() (value []byte, err error) {
	if !it.valid || it.opts.KeyOnly {
		return nil, it.err
	}
	if it.opts.Reverse {
		value, err = it.snapshot.view.open(it.row.key, it.row.version, it.row.stored)
	} else {
		value, err = it.snapshot.view.value(it.row.key, it.it.Item())
	}
	if err != nil {
		it.err = it.snapshot.engine.failRead(err)
		return nil, it.err
	}
	return value, nil
}

func (it *iterator) ValueLen() (n int, err error) {
	if !it.valid || it.opts.KeyOnly {
		return 0, it.err
	}
	if it.opts.Reverse {
		n, err = lengthOf(it.row.key, it.row.stored)
	} else {
		err = it.it.Item().Value(func(stored []byte) (err error) {
			n, err = lengthOf(it.row.key, stored)
			return err
		})
	}
	if err != nil {
		it.err = it.snapshot.engine.failRead(err)
	}
	return n, it.err
}

func (it *iterator) Err() error { return it.err }

func (it *iterator) Close() error {
	if it.closed {
		return nil
	}
	it.valid, it.closed = false, true
	it.it.Close()
	it.snapshot.engine.iterators.leave()
	if it.opts.Verify {
		return it.snapshot.verify(it.opts.Lower, it.opts.Upper)
	}
	return nil
}
