package mvcc

import (
	"bytes"
	"cmp"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/internal/base"
)

// SplitVersionKey returns the encoded key and the commit time of a row in the write family. ok is false
// if the row is not a version.
func SplitVersionKey(row []byte) (key []byte, commit uint64, ok bool) {
	key, commit, ok = splitVersion(row)
	return key, commit, ok && commit != frontTime
}

// Changes selects the versions of the encoded keys in [Lower, Upper) that were committed in
// (After, UpTo]. An empty Upper is the end.
type Changes struct {
	Lower, Upper []byte
	After, UpTo  uint64

	Existing bool // also select the put that a read at After finds
	Keys     int  // the most keys that one call of Read looks at, changed or not
}

// Read calls visit with the versions in the order of their keys, and those of a key from the oldest on,
// until it returns false. The arguments are valid only during the call. If Read stops for the limit
// of keys, it returns the next key.
func (c Changes) Read(view engine.Snapshot, visit func(key []byte, v Version) (more bool, _ error)) (next []byte, err error) {
	cursor := NewCursor(view, c.Lower, c.Upper, c.UpTo, false)
	defer func() { err = cmp.Or(err, cursor.Close()) }()
	var few []Version
	for keys, more := 0, true; cursor.valid && more; keys++ {
		key, _, ok := splitVersion(cursor.it.Key())
		if !ok {
			return nil, corrupt(engine.Write, "a row's key of %d bytes is too short", len(cursor.it.Key()))
		}
		if keys == c.Keys {
			return bytes.Clone(key), nil
		}
		cursor.key = append(cursor.key[:0], key...)
		if few, ok = c.collect(cursor, few[:0]); cursor.err != nil {
			return nil, cursor.err
		}
		if !ok {
			more, err = c.readBackward(view, cursor.key, visit)
		}
		for i := len(few) - 1; ok && more && err == nil && i >= 0; i-- {
			more, err = visit(cursor.key, few[i])
		}
		if err != nil {
			return nil, err
		}
	}
	return nil, cursor.it.Err()
}

// collect appends the selected versions of the cursor's key, the newest first, and moves to the next key.
// It gives up if there are many rows, and decodes no row that is not selected.
func (c Changes) collect(cursor *Cursor, few []Version) (_ []Version, all bool) {
	cursor.value = cursor.value[:0]
	for range 4 * nearSteps {
		at, ok := cursor.row()
		if !ok {
			return few, true
		}
		if at <= cursor.at && (at > c.After || c.Existing) {
			if cursor.take(at); at > c.After || cursor.version.Kind == Put {
				v, from := cursor.version, len(cursor.value)
				cursor.value = append(cursor.value, v.Value...)
				v.Value = cursor.value[from:]
				few = append(few, v)
			}
		}
		if at <= c.After {
			cursor.leave()
			return few, true
		}
		cursor.valid = cursor.it.Next()
	}
	cursor.valid = cursor.valid && cursor.it.Seek(After(cursor.key))
	return few, false
}

// readBackward visits the selected versions of one key without holding them in memory.
func (c Changes) readBackward(view engine.Snapshot, key []byte, visit func([]byte, Version) (bool, error)) (more bool, err error) {
	upper := versionKey(key, c.After)
	if c.Existing {
		r := NewReader(view, key, key)
		v, found, err := r.Version(key, c.After)
		if err = cmp.Or(err, r.Close()); err != nil {
			return false, err
		}
		if found && v.Kind == Put {
			upper = base.NextKey(versionKey(key, v.Commit))
		}
	}
	it := view.Iterator(engine.Write, engine.IterOptions{Lower: versionKey(key, min(c.UpTo, frontTime-1)), Upper: upper, Reverse: true})
	r := Reader{versions: it}
	defer func() { err = cmp.Or(err, r.Close()) }()
	for valid := it.First(); ; valid = it.Next() {
		v, found, err := r.versionHere(key, valid)
		if !found {
			return true, err
		}
		if more, err := visit(key, v); !more || err != nil {
			return false, err
		}
	}
}
