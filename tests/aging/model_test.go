package aging

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/rand/v2"

	"github.com/google/btree"

	"github.com/flotillakv/flotilla/engine"
)

// row is a row of the model. Its value follows from the number of the put that wrote it.
type row struct {
	cf   engine.CF
	key  string
	put  uint64
	size int
}

func (r row) value() []byte {
	value := bytes.Repeat(binary.LittleEndian.AppendUint64(nil, r.put), r.size/8+1)

	// Most of the value does not compress, so that the rows still fill several levels.
	random := rand.NewPCG(r.put, 0)
	for at := 8; at < r.size/4*3; at += 8 {
		binary.LittleEndian.PutUint64(value[at:], random.Uint64())
	}
	return value[:r.size]
}

// model is what an engine, or a snapshot of it, must hold.
type model struct{ *btree.BTreeG[row] }

func newModel() model {
	return model{btree.NewG(16, func(a, b row) bool { return a.cf < b.cf || a.cf == b.cf && a.key < b.key })}
}

// between returns up to limit rows of [from, to) of a family; an empty to is its end.
func (m model) between(cf engine.CF, from, to string, limit int) (rows []row) {
	m.AscendGreaterOrEqual(row{cf: cf, key: from}, func(r row) bool {
		more := r.cf == cf && (to == "" || r.key < to) && len(rows) < limit
		if more {
			rows = append(rows, r)
		}
		return more
	})
	return rows
}

// compareRow reads one key.
func (m model) compareRow(view engine.Snapshot, cf engine.CF, key string) error {
	want, exists := m.Get(row{cf: cf, key: key})
	got, found, err := view.Get(cf, []byte(key))
	switch {
	case err != nil:
		return err
	case found && !exists:
		return fmt.Errorf("the deleted row %s %q is back", cf, key)
	case !found && exists:
		return fmt.Errorf("the row %s %q is missing", cf, key)
	case found && !bytes.Equal(got, want.value()):
		return fmt.Errorf("the row %s %q does not have the value of put %d", cf, key, want.put)
	}
	return nil
}

// compareRange scans [from, to) of a family.
func (m model) compareRange(view engine.Snapshot, cf engine.CF, from, to string, reverse bool) error {
	want := m.between(cf, from, to, m.Len())
	it := view.Iterator(cf, engine.IterOptions{Lower: []byte(from), Upper: []byte(to), Reverse: reverse})
	defer it.Close()
	for ok := it.First(); ok; ok = it.Next() {
		var next row
		if len(want) > 0 && reverse {
			next, want = want[len(want)-1], want[:len(want)-1]
		} else if len(want) > 0 {
			next, want = want[0], want[1:]
		}
		value, err := it.Value()
		if err != nil {
			return err
		}
		if string(it.Key()) != next.key || !bytes.Equal(value, next.value()) {
			return fmt.Errorf("a scan (reverse: %v) finds %s %q where put %d of %q is due; a read of it says: %v",
				reverse, cf, it.Key(), next.put, next.key, m.compareRow(view, cf, string(it.Key())))
		}
	}
	if it.Err() == nil && len(want) > 0 {
		return fmt.Errorf("a scan (reverse: %v) misses %d rows, among them %s %q", reverse, len(want), cf, want[0].key)
	}
	return it.Err()
}

// compareAll scans every family.
func (m model) compareAll(view engine.Snapshot, reverse bool) error {
	for _, cf := range engine.CFs {
		if err := m.compareRange(view, cf, "", "", reverse); err != nil {
			return err
		}
	}
	return nil
}
