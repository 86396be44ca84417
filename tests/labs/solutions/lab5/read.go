package lab5

import (
	"bytes"

	"github.com/flotillakv/flotilla/engine"
	suite "github.com/flotillakv/flotilla/tests/labs/suites/lab5"
)

// Get returns the value that a key had at a time, and reports whether it had one. From step 5.3 on,
// it reports a lock that started at or before that time instead. suite.Versions has the rules.
//
//lab:gap 5.2
func (v *Versions) Get(view engine.Snapshot, key []byte, at uint64) (row suite.Row, found bool, err error) {
	start, err := lockOf(view, key)
	if err != nil {
		return row, false, err
	}
	if start != 0 && start <= at {
		return suite.Row{Key: key, LockedBy: start}, true, nil
	}
	it := view.Iterator(engine.Write, engine.IterOptions{})
	defer it.Close()
	for ok := it.Seek(v.RowKey(key, at)); ok; ok = it.Next() {
		if of, _ := v.SplitRowKey(it.Key()); !bytes.Equal(of, key) {
			break
		}
		w, err := writeAt(it)
		if err != nil {
			return row, false, err
		}
		switch w.Kind {
		case suite.Put:
			return suite.Row{Key: key, Value: bytes.Clone(w.Value)}, true, nil
		case suite.Delete:
			return row, false, nil
		case suite.Rollback:
		}
	}
	return row, false, it.Err()
}

// lockOf returns the start of the transaction that has locked a key, or 0.
func lockOf(view engine.Snapshot, key []byte) (start uint64, err error) {
	stored, locked, err := view.Get(engine.Lock, encode(key))
	if err != nil || !locked {
		return 0, err
	}
	return suite.DecodeLock(encode(key), stored)
}

// writeAt decodes the row that an iterator is at.
func writeAt(it engine.Iterator) (suite.Write, error) {
	stored, err := it.Value()
	if err != nil {
		return suite.Write{}, err
	}
	return suite.DecodeWrite(it.Key(), stored)
}

// Scan returns the first limit rows that Get finds in [from, to). A key may have rows in
// engine.Write, in engine.Lock, or in both.
//
//lab:gap 5.4
func (v *Versions) Scan(view engine.Snapshot, from, to []byte, at uint64, limit int) ([]suite.Row, error) {
	var rows []suite.Row
	for len(rows) < limit {
		key, ok, err := firstKey(view, from)
		if err != nil || !ok || len(to) > 0 && bytes.Compare(key, to) >= 0 {
			return rows, err
		}
		row, found, err := v.Get(view, key, at)
		if err != nil {
			return nil, err
		}
		if found {
			rows = append(rows, row)
		}
		from = append(bytes.Clone(key), 0)
	}
	return rows, nil
}

// firstKey returns the smallest key at or after from that has a row.
func firstKey(view engine.Snapshot, from []byte) (first []byte, ok bool, err error) {
	for _, cf := range []engine.CF{engine.Write, engine.Lock} {
		it := view.Iterator(cf, engine.IterOptions{})
		defer it.Close()
		if it.Seek(encode(from)) {
			if key, _ := decode(it.Key()); !ok || bytes.Compare(key, first) < 0 {
				first, ok = key, true
			}
		}
		if err := it.Err(); err != nil {
			return nil, false, err
		}
	}
	return first, ok, nil
}

// Garbage returns the row keys of the versions that no read at or after safe needs; suite.Versions
// says which.
//
//lab:gap 5.5
func (v *Versions) Garbage(view engine.Snapshot, safe uint64) ([][]byte, error) {
	it := view.Iterator(engine.Write, engine.IterOptions{})
	defer it.Close()
	var garbage [][]byte
	var decided []byte // the last key whose visible version the iterator has passed
	for ok := it.First(); ok; ok = it.Next() {
		key, commit := v.SplitRowKey(it.Key())
		w, err := writeAt(it)
		if err != nil {
			return nil, err
		}
		if w.Kind == suite.Rollback || commit > safe {
			continue
		}
		if hidden := bytes.Equal(key, decided); hidden || w.Kind == suite.Delete {
			garbage = append(garbage, bytes.Clone(it.Key()))
		}
		decided = key
	}
	return garbage, it.Err()
}
