package txn

import (
	"bytes"
	"context"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/txn/memlock"
)

// contextCheckLocks is the number of in-memory locks visited between two checks of the context.
const contextCheckLocks = 256

// eachLock calls visit for the locks in [from, to) of one transaction, or of all if start
// is 0, until visit returns false. visit may retain its arguments.
func (v *View) eachLock(ctx context.Context, start uint64, from, to []byte, visit func(stored []byte, l mvcc.Lock) (more bool)) error {
	if !v.locks.Complete(from, to) {
		return v.eachStoredLock(start, from, to, visit)
	}
	var err error
	seen := 0
	look := func(held memlock.Lock) (more bool) {
		if seen++; seen%contextCheckLocks == 0 && ctx.Err() != nil {
			err = ctx.Err()
			return false
		}
		// The lock may have been removed or replaced since the in-memory view was taken.
		lock, found, failed := v.over().Lock(held.Key)
		if failed != nil {
			err = failed
			return false
		}
		return !found || start != 0 && lock.Start != start || visit(held.Key, lock)
	}
	if start == 0 {
		v.locks.Scan(from, to, false, look)
	} else {
		v.locks.OfTransaction(start, from, to, look)
	}
	return err
}

// eachStoredLock is like eachLock, but reads only the engine.
func (v *View) eachStoredLock(start uint64, from, to []byte, visit func([]byte, mvcc.Lock) bool) error {
	it := v.view.Iterator(engine.Lock, engine.IterOptions{Lower: from, Upper: to})
	defer func() { _ = it.Close() }() // the reads have reported their errors
	for ok := it.First(); ok; ok = it.Next() {
		stored, err := it.Value()
		if err != nil {
			return err
		}
		key := bytes.Clone(it.Key())
		lock, err := mvcc.DecodeLock(key, bytes.Clone(stored))
		if err != nil {
			return err
		}
		if (start == 0 || lock.Start == start) && !visit(key, lock) {
			return nil
		}
	}
	return it.Err()
}
