package ledger

import (
	"bytes"
	"encoding/binary"
	"math"
	"strconv"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/txn/memlock"
)

// frontRow is the time of the row that precedes the versions of a key.
const frontRow = math.MaxUint64

// splitRow returns the encoded key and the time of a row; see kv/mvcc/FORMAT.md.
func splitRow(row []byte) (stored []byte, at uint64) {
	n := len(row) - 8
	return row[:n], ^binary.BigEndian.Uint64(row[n:])
}

func withReader(e engine.Engine, read func(*mvcc.Reader) error) error {
	view := e.Snapshot()
	defer view.Close()
	r := mvcc.NewReaderOf(view, nil, nil)
	defer func() { _ = r.Close() }() // of a state in memory
	return read(r)
}

// families of clients.
var families = []engine.CF{engine.Default, engine.Lock, engine.Write, engine.Raw}

// Rows returns the rows of a region in an engine.
func Rows(e engine.Engine, r *metapb.Region) (rows []engine.Op, err error) {
	view := e.Snapshot()
	defer view.Close()
	for _, cf := range families {
		it := view.Iterator(cf, engine.IterOptions{Lower: r.StartKey, Upper: r.EndKey})
		for ok := it.First(); ok && err == nil; ok = it.Next() {
			var value []byte
			value, err = it.Value()
			rows = append(rows, engine.Op{CF: cf, Key: bytes.Clone(it.Key()), Value: bytes.Clone(value)})
		}
		_ = it.Close() // of a state in memory
	}
	return rows, err
}

// FirstDifference describes the first place at which two lists of rows differ, or returns "".
func FirstDifference(a, b []engine.Op) string {
	describe := func(op engine.Op) string {
		return op.CF.String() + " " + strconv.Quote(string(op.Key)) + "=" + string(op.Value)
	}
	for i := range max(len(a), len(b)) {
		switch {
		case i >= len(a):
			return "nothing and " + describe(b[i])
		case i >= len(b):
			return describe(a[i]) + " and nothing"
		case describe(a[i]) != describe(b[i]):
			return describe(a[i]) + " and " + describe(b[i])
		}
	}
	return ""
}

// Scrub checks that the long values among the rows of an engine without locks are exactly those that its versions
// point to. It returns the number of rows that a read of the present does not need.
func Scrub(e engine.Engine) (garbage int, err error) {
	rows, err := Rows(e, &metapb.Region{})
	if err != nil {
		return 0, err
	}
	garbage, values, pointers := len(rows), 0, 0
	err = withReader(e, func(r *mvcc.Reader) error {
		previous := ""
		for _, row := range rows {
			if row.CF == engine.Default && len(row.Value) > mvcc.ValueInline {
				values++
			}
			stored, commit := splitRow(row.Key)
			if row.CF != engine.Write || commit == frontRow {
				continue
			}
			v, _, err := r.Version(stored, commit)
			if err != nil {
				return err
			}
			needed := 1
			if v.Long {
				if _, err := r.Value(stored, v); err != nil {
					return err
				}
				pointers, needed = pointers+1, 2
			}
			if string(stored) != previous && v.Kind == mvcc.Put {
				garbage -= needed
			}
			previous = string(stored)
		}
		return nil
	})
	if err == nil && values != pointers {
		err = errors.Errorf("there are %d long values, and %d versions point to one", values, pointers)
	}
	return garbage, err
}

// CompareLocks returns how the locks in memory differ from those of the engine. The table may
// lack locks only where it says so.
func CompareLocks(locks *memlock.Table, e engine.Engine) error {
	table, held := locks.View(), 0
	err := EachLock(e, func(key []byte, l mvcc.Lock) error {
		known, found := table.Get(key)
		if found {
			held++
		}
		if table.Complete(key, mvcc.After(key)) && (!found || known.Start != l.Start) {
			return errors.Errorf("%q is locked by %d, and in memory by %d", key, l.Start, known.Start)
		}
		return nil
	})
	if err == nil && held != table.Len() {
		return errors.Errorf("%d locks in memory are not in the engine", table.Len()-held)
	}
	return err
}

// EachLock calls visit for the locks in an engine, until it returns an error.
func EachLock(e engine.Engine, visit func(key []byte, l mvcc.Lock) error) error {
	view := e.Snapshot()
	defer view.Close()
	it := view.Iterator(engine.Lock, engine.IterOptions{})
	defer func() { _ = it.Close() }() // of a state in memory
	for ok := it.First(); ok; ok = it.Next() {
		value, err := it.Value()
		if err != nil {
			return err
		}
		key := bytes.Clone(it.Key())
		l, err := mvcc.DecodeLock(key, value)
		if err == nil {
			err = visit(key, l)
		}
		if err != nil {
			return err
		}
	}
	return it.Err()
}
