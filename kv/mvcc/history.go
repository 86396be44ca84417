package mvcc

import (
	"bytes"

	"github.com/flotillakv/flotilla/engine"
)

// History holds all records of a key.
type History struct {
	Lock       *Lock
	Versions   []Version // the newest first, with their values
	RolledBack []uint64  // starts, the newest first
	Locked     []Version // of transactions that only locked the key
	Truncated  bool      // older records were left out
}

// HistoryOf reads a key's rows, newest first, and stops after about limit bytes.
func HistoryOf(view engine.Snapshot, key []byte, limit int) (h History, err error) {
	r := NewReader(view, key, key)
	defer func() { _ = r.Close() }() // the reads have reported their errors
	if l, found, err := r.Lock(key); err != nil {
		return h, err
	} else if found {
		h.Lock = &l
	}
	size := 0
	_, v, found, err := r.Latest(key)
	for ; found && err == nil && size < limit; v, found, err = r.versionHere(key, r.versions.Next()) {
		if v.Value, err = r.Value(key, v); err != nil {
			return h, err
		}
		size += len(v.Value) + 32
		h.Versions = append(h.Versions, v)
	}
	if err != nil {
		return h, err
	}
	h.Truncated = found
	err = h.readOwn(view, key, limit)
	return h, err
}

// readOwn reads the outcomes that left no version.
func (h *History) readOwn(view engine.Snapshot, key []byte, limit int) error {
	it := view.Iterator(engine.Default, engine.IterOptions{Lower: key, Upper: After(key)})
	defer func() { _ = it.Close() }() // the reads have reported their errors
	for ok := it.First(); ok; ok = it.Next() {
		if (len(h.RolledBack)+len(h.Locked))*32 >= limit {
			h.Truncated = true
			break
		}
		row := it.Key()
		of, start, ok := splitVersion(row)
		if !ok || !bytes.Equal(of, key) {
			continue
		}
		stored, err := it.Value()
		if err != nil {
			return err
		}
		own, err := decodeOwn(row, stored)
		if err != nil {
			return err
		}
		end, err := own.end()
		switch {
		case err != nil:
			return err
		case end.RolledBack:
			h.RolledBack = append(h.RolledBack, start)
		case end.Commit != 0:
			h.Locked = append(h.Locked, Version{Kind: LockOnly, Start: start, Commit: end.Commit})
		}
	}
	return it.Err()
}

// FindStart returns the first encoded key in [lower, upper) that has a row of the
// transaction, nil when there is none. It reads every version.
func FindStart(view engine.Snapshot, lower, upper []byte, start uint64) ([]byte, error) {
	for _, cf := range []engine.CF{engine.Write, engine.Default} {
		key, err := findStart(view.Iterator(cf, engine.IterOptions{Lower: lower, Upper: upper}), cf, start)
		if key != nil || err != nil {
			return key, err
		}
	}
	return nil, nil
}

func findStart(it engine.Iterator, cf engine.CF, start uint64) ([]byte, error) {
	defer func() { _ = it.Close() }() // the reads have reported their errors
	for ok := it.First(); ok; ok = it.Next() {
		key, at, valid := splitVersion(it.Key())
		if !valid || at == frontTime {
			continue
		}
		if cf == engine.Write {
			stored, err := it.Value()
			if err != nil {
				return nil, err
			}
			v, err := DecodeVersion(it.Key(), at, stored)
			if err != nil {
				return nil, err
			}
			at = v.Start
		}
		if at == start {
			return bytes.Clone(key), nil
		}
	}
	return nil, it.Err()
}

// CommitOf returns the commit time in the current row of an iterator over the write family. For a
// front row, that is the newest commit that only locked the key, or 0.
func CommitOf(it engine.Iterator) (uint64, error) {
	if _, commit, isVersion := SplitVersionKey(it.Key()); isVersion {
		return commit, nil
	}

	stored, err := it.Value()
	if err != nil {
		return 0, err
	}
	front, err := decodeFront(it.Key(), stored)
	return front.Locked, err
}
