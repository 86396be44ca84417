package mvcc

import (
	"bytes"
	"slices"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/internal/base"
)

// Reader reads the rows of transactions from one view. It keeps an iterator between calls,
// so it belongs to one goroutine, and must be closed before the view. Keys are encoded.
//
// A read of a key bounds the iterator by that key. With wider bounds, a seek that finds no row of
// the key would step over all deleted rows of the following keys.
type Reader struct {
	view         engine.Snapshot
	lower, upper []byte          // of the keys that Garbage visits
	versions     engine.Iterator // nil until it is needed
	sought       []byte          // memory for seeks and their bounds

	// LockRow, if not nil, may know a key's row in the lock family. The row is nil if there is none.
	LockRow func(key []byte) (row []byte, known bool)

	// Quiet, if not nil, reports whether all commits and rollbacks of a key are known to be
	// older than start.
	Quiet func(key []byte, start uint64) bool

	// Unwritten, if not nil, reports whether a transaction is known to have no version on the keys.
	Unwritten func(start uint64) bool

	// Floor is the region's floor of time. The records of transactions that began at or
	// before it may have been collected.
	Floor uint64
}

// NewReader returns a reader for keys from first to last, both included.
func NewReader(view engine.Snapshot, first, last []byte) *Reader {
	return NewReaderOf(view, first, After(last))
}

// NewReaderOf returns a reader for keys in [lower, upper); an empty upper is the end.
func NewReaderOf(view engine.Snapshot, lower, upper []byte) *Reader {
	return &Reader{view: view, lower: lower, upper: upper}
}

// Close releases the iterator.
func (r *Reader) Close() error {
	if r.versions == nil {
		return nil
	}
	return r.versions.Close()
}

// iterator returns the iterator, bounded by the reader's range.
func (r *Reader) iterator() engine.Iterator { return r.within(r.lower, r.upper) }

// within returns the iterator with new bounds.
func (r *Reader) within(lower, upper []byte) engine.Iterator {
	if r.versions == nil {
		r.versions = r.view.Iterator(engine.Write, engine.IterOptions{Lower: lower, Upper: upper})
	} else {
		r.versions.SetBounds(lower, upper)
	}
	return r.versions
}

// seek goes to the newest row of a key at or before a time, and bounds the iterator by the key.
func (r *Reader) seek(key []byte, at uint64) (valid bool) {
	both := appendAfter(slices.Grow(r.sought[:0], 2*(len(key)+timeBytes)+1), key)
	n := len(both)
	r.sought = appendVersionKey(both, key, at)
	return r.within(r.sought[:len(key)], r.sought[:n]).Seek(r.sought[n:])
}

// Lock returns the lock of a key.
func (r *Reader) Lock(key []byte) (l Lock, found bool, err error) {
	stored, found, err := r.lockRow(key)
	if err != nil || !found {
		return l, false, err
	}
	l, err = DecodeLock(key, stored)
	return l, err == nil, err
}

func (r *Reader) lockRow(key []byte) (row []byte, found bool, err error) {
	if r.LockRow != nil {
		if row, known := r.LockRow(key); known {
			return row, row != nil, nil
		}
	}
	return r.view.Get(engine.Lock, key)
}

// Version returns the newest version of a key that was committed at or before a time. It
// is valid until the next call.
func (r *Reader) Version(key []byte, at uint64) (v Version, found bool, err error) {
	return r.versionHere(key, r.seek(key, min(at, frontTime-1)))
}

// versionHere returns the version at the iterator, if it belongs to the key.
func (r *Reader) versionHere(key []byte, valid bool) (v Version, found bool, err error) {
	it := r.versions
	if !valid {
		return v, false, it.Err()
	}
	row := it.Key()
	of, commit, ok := splitVersion(row)
	if !ok || !bytes.Equal(of, key) {
		return v, false, nil
	}
	stored, err := it.Value()
	if err != nil {
		return v, false, err
	}
	v, err = DecodeVersion(row, commit, stored)
	return v, err == nil, err
}

// Latest returns the newest version of a key and the front row before it, by one seek.
// They are valid until the next call.
func (r *Reader) Latest(key []byte) (front Front, v Version, found bool, err error) {
	valid := r.seek(key, frontTime)
	if it := r.versions; valid {
		if of, at, ok := splitVersion(it.Key()); ok && at == frontTime && bytes.Equal(of, key) {
			stored, err := it.Value()
			if err != nil {
				return front, v, false, err
			}
			if front, err = decodeFront(it.Key(), stored); err != nil {
				return front, v, false, err
			}
			valid = it.Next()
		}
	}
	v, found, err = r.versionHere(key, valid)
	return front, v, found, err
}

// End returns how a transaction has ended on a key.
func (r *Reader) End(key []byte, start uint64) (End, error) {
	front, v, found, err := r.Latest(key)
	if err != nil {
		return End{}, err
	}
	return r.EndBelow(key, start, front, v, found)
}

// EndBelow is like End, but continues from the results of the preceding call to Latest.
func (r *Reader) EndBelow(key []byte, start uint64, front Front, v Version, found bool) (e End, err error) {
	if front.RolledBack >= start || front.Locked > start {
		row := versionKey(key, start)
		stored, exists, err := r.view.Get(engine.Default, row)
		if err != nil {
			return e, err
		}
		if exists {
			own, err := decodeOwn(row, stored)
			if err != nil {
				return e, err
			}
			if e, err = own.end(); err != nil || e.Known() {
				return e, err
			}
		}
	}
	for found && v.Commit > start {
		if v.Start == start {
			return End{Commit: v.Commit}, nil
		}
		if v, found, err = r.versionHere(key, r.versions.Next()); err != nil {
			return e, err
		}
	}
	return e, nil
}

// VerifyMissing must succeed before a transaction counts as rolled back because a key has neither its
// lock nor its end. Damage of this replica may have hidden them, and a resolver would then roll back
// the other keys on all replicas.
func (r *Reader) VerifyMissing(key []byte, start uint64) error {
	if err := r.VerifyOrphans(key, key); err != nil {
		return err
	}
	own := versionKey(key, start)
	return engine.Verify(r.view, engine.Default, own, base.NextKey(own))
}

// Value returns a copy of a version's value.
func (r *Reader) Value(key []byte, v Version) ([]byte, error) {
	return r.value(key, v.Start, v.Long, v.Value)
}

// LockedValue returns a copy of a Put lock's value.
func (r *Reader) LockedValue(key []byte, l Lock) ([]byte, error) {
	return r.value(key, l.Start, l.Long, l.Value)
}

func (r *Reader) value(key []byte, start uint64, long bool, inline []byte) ([]byte, error) {
	if !long {
		return append(make([]byte, 0, len(inline)), inline...), nil
	}
	return getLong(r.view, versionKey(key, start), start)
}
