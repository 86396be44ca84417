package pebbledb

import (
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
)

// view is a snapshot of pebble, which all readers between two writes share. Closing one is
// expensive, because pebble then looks for a compaction under its central mutex.
type view struct {
	*pebble.Snapshot
	refs atomic.Int64 // its readers, and one more while it is current
}

func (v *view) release() {
	if v.refs.Add(-1) == 0 {
		_ = v.Close() // it never fails
	}
}

// views keeps the current view for the next reader.
type views struct {
	mu      sync.Mutex
	current *view // nil if no reader has come since the last write
}

// acquire returns a view that shows all writes that have returned. The caller must release it.
func (v *views) acquire(db *pebble.DB) *view {
	v.mu.Lock()
	defer v.mu.Unlock()

	if v.current == nil {
		v.current = &view{Snapshot: db.NewSnapshot()}
		v.current.refs.Store(1)
	}
	v.current.refs.Add(1)
	return v.current
}

// retire gives up the current view. A write must call it before it returns, and so must work that
// needs unused snapshots to be closed.
func (v *views) retire() {
	v.mu.Lock()
	old := v.current
	v.current = nil
	v.mu.Unlock()

	if old != nil {
		old.release()
	}
}
