package enginetest

import (
	"bytes"
	"slices"
	"sync"

	"github.com/google/btree"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/engine"
)

// Mirror is the plainest engine.Follower: it holds all rows of a family, to be compared
// with the engine.
type Mirror struct {
	engine engine.Engine
	cf     engine.CF

	mu   sync.Mutex
	rows *btree.BTreeG[engine.Op]
}

var _ engine.Follower = (*Mirror)(nil)

// NewMirror returns a mirror of the current rows of a family of e.
func NewMirror(e engine.Engine, cf engine.CF) (*Mirror, error) {
	m := &Mirror{engine: e, cf: cf, rows: btree.NewG(8, func(a, b engine.Op) bool { return bytes.Compare(a.Key, b.Key) < 0 })}
	return m, m.Replaced(nil, nil)
}

// Applied implements engine.Follower.
func (m *Mirror) Applied(ops []engine.Op) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, op := range ops {
		if op.Delete {
			m.rows.Delete(op)
		} else {
			m.rows.ReplaceOrInsert(engine.Op{CF: op.CF, Key: bytes.Clone(op.Key), Value: bytes.Clone(op.Value)})
		}
	}
}

// Replaced implements engine.Follower.
func (m *Mirror) Replaced(from, to []byte) error {
	rows, err := m.read(from, to)
	if err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, old := range m.between(from, to) {
		m.rows.Delete(old)
	}
	for _, row := range rows {
		m.rows.ReplaceOrInsert(row)
	}
	return nil
}

// Compare returns an error that names the first row in which mirror and engine differ.
// It must not run concurrently with writes.
func (m *Mirror) Compare() error {
	rows, err := m.read(nil, nil)
	if err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	mirrored := m.between(nil, nil)
	same := func(a, b engine.Op) bool { return bytes.Equal(a.Key, b.Key) && bytes.Equal(a.Value, b.Value) }
	if slices.EqualFunc(rows, mirrored, same) {
		return nil
	}
	for i := range min(len(rows), len(mirrored)) {
		if !same(rows[i], mirrored[i]) {
			return errors.Errorf("row %d is %q = %q in the engine and %q = %q in memory", i, rows[i].Key, rows[i].Value, mirrored[i].Key, mirrored[i].Value)
		}
	}
	return errors.Errorf("the engine has %d rows, the memory %d", len(rows), len(mirrored))
}

func (m *Mirror) between(from, to []byte) (rows []engine.Op) {
	m.rows.AscendGreaterOrEqual(engine.Op{Key: from}, func(row engine.Op) bool {
		if len(to) > 0 && bytes.Compare(row.Key, to) >= 0 {
			return false
		}
		rows = append(rows, row)
		return true
	})
	return rows
}

func (m *Mirror) read(from, to []byte) (rows []engine.Op, err error) {
	view := m.engine.Snapshot()
	defer view.Close()
	it := view.Iterator(m.cf, engine.IterOptions{Lower: from, Upper: to})
	defer func() {
		if closeErr := it.Close(); err == nil {
			err = closeErr
		}
	}()
	for ok := it.First(); ok; ok = it.Next() {
		value, err := it.Value()
		if err != nil {
			return nil, err
		}
		rows = append(rows, engine.Op{CF: m.cf, Key: bytes.Clone(it.Key()), Value: bytes.Clone(value)})
	}
	return rows, it.Err()
}
