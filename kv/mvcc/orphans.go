package mvcc

import (
	"bytes"

	"github.com/flotillakv/flotilla/engine"
)

// OwnRows names rows of one key in the default family.
type OwnRows struct {
	Key    []byte   // encoded
	Starts []uint64 // of their transactions
}

// ListOwn returns the first own rows in [from, to), at most limit, and the bound at which the next
// call continues. It reads no values.
func ListOwn(view engine.Snapshot, from, to []byte, limit int) (rows []OwnRows, next []byte, err error) {
	it := view.Iterator(engine.Default, engine.IterOptions{Lower: from, Upper: to, KeyOnly: true})
	defer func() { _ = it.Close() }() // the reads have reported their errors
	for ok := it.First(); ok && limit > 0; ok, limit = it.Next(), limit-1 {
		key, start, valid := splitVersion(it.Key())
		if !valid {
			return nil, nil, corrupt(engine.Default, "a row's key of %d bytes is too short", len(it.Key()))
		}
		if len(rows) == 0 || !bytes.Equal(rows[len(rows)-1].Key, key) {
			rows = append(rows, OwnRows{Key: bytes.Clone(key)})
		}
		last := &rows[len(rows)-1]
		last.Starts = append(last.Starts, start)
		next = append(append(next[:0], it.Key()...), 0)
	}
	return rows, next, it.Err()
}

// VerifyOrphans must succeed before the deletions of DeleteOrphans for the keys from first to last
// are written. Damage of this replica may have hidden a lock or a version that needs such a row.
func (r *Reader) VerifyOrphans(first, last []byte) error {
	if err := engine.Verify(r.view, engine.Lock, first, After(last)); err != nil {
		return err
	}
	return engine.Verify(r.view, engine.Write, first, After(last))
}

// DeleteOrphans deletes those of the rows that neither the key's lock, nor a version, nor its front
// row leads to. Only the deletion of a range leaves such rows.
func (r *Reader) DeleteOrphans(w *Writes, rows OwnRows) error {
	lock, locked, err := r.Lock(rows.Key)
	if err != nil {
		return err
	}
	front, _, found, err := r.Latest(rows.Key)
	if err != nil {
		return err
	}
	for _, start := range rows.Starts {
		var end End
		if found || front != (Front{}) {
			if end, err = r.End(rows.Key, start); err != nil {
				return err
			}
		}
		if !end.Known() && (!locked || lock.Start != start) {
			w.Delete(engine.Default, versionKey(rows.Key, start))
		}
	}
	return nil
}
