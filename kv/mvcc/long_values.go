package mvcc

import (
	"bytes"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/internal/base"
)

// longValues reads the long values of a cursor's versions. They have the order of the versions, so one
// iterator reaches each in a step or two, and keeps its tables and value files open meanwhile.
type longValues struct {
	view         engine.Snapshot
	lower, upper []byte
	asked        bool
	it           engine.Iterator // nil until the second value, because a point read is cheaper than opening it
	row          []byte
}

// Value returns the value of the version that Next has found. It is valid until the next call of
// any method.
func (c *Cursor) Value() ([]byte, error) {
	if !c.version.Long {
		return c.version.Value, nil
	}
	return c.values.read(c.key, c.version.Start)
}

func (l *longValues) read(key []byte, start uint64) ([]byte, error) {
	l.row = appendVersionKey(l.row[:0], key, start)
	if !l.asked {
		l.asked = true
		return getLong(l.view, l.row, start)
	}

	if l.it == nil {
		l.it = l.view.Iterator(engine.Default, engine.IterOptions{Lower: l.lower, Upper: l.upper})
	}
	if !l.it.Seek(l.row) || !bytes.Equal(l.it.Key(), l.row) {
		if err := l.it.Err(); err != nil {
			return nil, err
		}
		return getLong(l.view, l.row, start) // it finds out why the row is missing
	}

	stored, err := l.it.Value()
	if err != nil {
		return nil, err
	}
	return decodeLong(l.row, stored, start)
}

func (l *longValues) close() error {
	if l.it == nil {
		return nil
	}
	return l.it.Close()
}

// getLong returns a copy of the long value in the own row of a transaction.
func getLong(view engine.Snapshot, row []byte, start uint64) ([]byte, error) {
	stored, found, err := view.Get(engine.Default, row)
	if err != nil {
		return nil, err
	}
	if !found {
		// If damage has hidden the row, the view's error sends the client to another replica.
		if err := engine.Verify(view, engine.Default, row, base.NextKey(row)); err != nil {
			return nil, err
		}
		return nil, corrupt(engine.Default, "the long value of transaction %d is missing", start)
	}
	return decodeLong(row, stored, start)
}

func decodeLong(row, stored []byte, start uint64) ([]byte, error) {
	own, err := decodeOwn(row, stored)
	if err == nil && own.what != ownLong {
		err = corrupt(engine.Default, "the row of transaction %d holds no value, although a version refers to it", start)
	}
	return own.body, err
}
