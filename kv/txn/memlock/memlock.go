package memlock

import (
	"bytes"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/kv/mvcc"
)

// Lock is the in-memory summary of a lock. A row that cannot be decoded becomes a lock of
// transaction 0, so that readers look it up in the engine and get the error.
type Lock struct {
	Key       []byte // encoded
	Start     uint64
	MinCommit uint64
	Kind      mvcc.Kind

	row []byte // as the engine holds it, or nil
}

func (l *Lock) pessimistic() bool { return l.Kind == mvcc.Pessimistic }

// The table keeps the whole row of a short lock while it holds few, so that a commit need not
// read the engine. That takes up to 4 MiB.
const (
	rowBytes = 1 << 10
	mostRows = 4 << 10
)

// fewLocks is the number of locks up to which the table needs no index by transaction.
const fewLocks = 4 << 10

// Table holds the locks of all replicas of a store. Its methods may be called from any
// goroutine.
type Table struct {
	limit     int
	largest   atomic.Uint64 // read time
	published atomic.Pointer[locks]

	mu     sync.Mutex // serializes writers; readers use only published
	engine engine.Engine
	locks  locks
}

// NewTable returns a table that holds up to limit locks. Readers ask the engine for locks
// beyond the limit, and for all locks until Load is called.
func NewTable(limit int) *Table {
	t := &Table{limit: limit, locks: newLocks(&span{})}
	t.publish()
	return t
}

// Load reads the locks that the engine holds. Apply must not have begun.
func (t *Table) Load(e engine.Engine) error {
	t.mu.Lock()
	t.engine, t.locks = e, newLocks(nil)
	t.mu.Unlock()
	return t.Replaced(nil, nil)
}

// Applied records operations on the lock family that have just become visible in the
// engine. Operations on other families are ignored. Repeating a call is harmless.
func (t *Table) Applied(ops []engine.Op) {
	t.mu.Lock()
	defer t.mu.Unlock()
	changed := false
	for _, op := range ops {
		switch {
		case op.CF != engine.Lock || t.locks.gap.has(op.Key):
			continue
		case op.Delete:
			t.locks.remove(op.Key)
		default:
			t.put(op.Key, op.Value)
		}
		changed = true
	}
	if t.locks.gap != nil && t.engine != nil && 2*t.locks.byKey.Len() < t.limit {
		t.fill()
		changed = true
	}
	if changed {
		t.publish()
	}
}

// Replaced reads the range [from, to) of the lock family again. After an engine error,
// readers ask the engine for everything.
func (t *Table) Replaced(from, to []byte) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	defer t.publish()
	t.locks.removeRange(from, to)
	err := t.read(from, to, func(key, value []byte) (more bool) {
		if !t.locks.gap.has(key) {
			t.put(key, value)
		}
		return true
	})
	if err != nil {
		t.locks = newLocks(&span{})
	}
	return err
}

// Lacks reports whether the engine certainly has no lock on a key. engine.Follow uses it to keep
// a lock out of the engine if one batch both writes and removes it.
func (t *Table) Lacks(key []byte) bool {
	now := t.published.Load()
	return !now.gap.has(key) && !now.byKey.Has(&Lock{Key: key})
}

// RaiseRead notes that any key of the store may have been read at ts.
func (t *Table) RaiseRead(ts uint64) {
	for {
		largest := t.largest.Load()
		if ts <= largest || t.largest.CompareAndSwap(largest, ts) {
			return
		}
	}
}

// LargestRead returns the largest time that RaiseRead was called with.
func (t *Table) LargestRead() uint64 { return t.largest.Load() }

// View returns the locks as they are now. It does not change and costs nothing to keep.
func (t *Table) View() View { return View{t.published.Load()} }

func (t *Table) publish() {
	t.locks.adaptIndex(min(fewLocks, t.limit/2))
	now := t.locks.clone()
	t.published.Store(&now)
}

// put records a lock. It makes copies, because the row may be part of a large log entry.
func (t *Table) put(key, value []byte) {
	l := new(Lock)
	if n := len(key); 0 < len(value) && len(value) <= rowBytes && t.locks.byKey.Len() < mostRows {
		both := slices.Concat(key, value)
		l.Key, l.row = both[:n:n], both[n:]
	} else {
		l.Key = bytes.Clone(key)
	}
	if row, err := mvcc.DecodeLock(key, value); err == nil {
		l.Start, l.MinCommit, l.Kind = row.Start, row.MinCommit, row.Kind
	}
	t.locks.put(l)
	if t.locks.byKey.Len() > t.limit {
		t.locks.widenGap(l)
	}
}

// fillRows is how many locks one call of Applied may read from the engine.
const fillRows = 256

// fill makes the gap smaller from its beginning. If the engine fails, readers will learn
// that from the engine.
func (t *Table) fill() {
	gap, room := t.locks.gap, min(fillRows, t.limit-t.locks.byKey.Len())
	var rows []engine.Op
	err := t.read(gap.from, gap.to, func(key, value []byte) (more bool) {
		if more = len(rows) < room; more {
			rows = append(rows, engine.Op{Key: bytes.Clone(key), Value: bytes.Clone(value)})
		}
		return more
	})
	if err != nil {
		return
	}
	for _, row := range rows {
		t.locks.gap = &span{base.NextKey(row.Key), gap.to}
		t.put(row.Key, row.Value)
	}
	if len(rows) < room {
		t.locks.gap = nil
	}
}

// read calls visit with the rows of [from, to) until it returns false. After an error the visited
// rows may not be all that their range holds.
func (t *Table) read(from, to []byte, visit func(key, value []byte) (more bool)) error {
	view := t.engine.Snapshot()
	defer view.Close()
	it := view.Iterator(engine.Lock, engine.IterOptions{Lower: from, Upper: to})
	defer it.Close()
	for ok := it.First(); ok; ok = it.Next() {
		value, err := it.Value()
		if err != nil {
			return err
		}
		if !visit(it.Key(), value) {
			to = base.NextKey(it.Key())
			break
		}
	}
	if err := it.Err(); err != nil {
		return err
	}
	return engine.Verify(view, engine.Lock, from, to) // a lock that damage hides would be missing here
}
