package badgerdb

import "github.com/dgraph-io/badger/v4"

// view is the state as of a sequence number. Snapshots taken between two writes
// share one.
type view struct {
	seq        uint64
	engine     *Engine
	txn        *badger.Txn // for reading only, so several goroutines may use it
	refs       int
	prev, next *view
}

// views are the open views, oldest first. Only the current view may have no reader: it
// is kept for the next one.
// REQUIRES of all methods: Engine.mu.
type views struct {
	oldest, newest *view
	readers        int
}

// acquire returns the view as of seq, which is at or above all others.
func (v *views) acquire(e *Engine, seq uint64) *view {
	v.readers++
	if v.newest == nil || v.newest.seq != seq {
		v.push(&view{seq: seq, engine: e, txn: e.db.NewTransactionAt(seq, false)})
	}
	v.newest.refs++
	return v.newest
}

func (v *views) release(w *view) {
	v.readers--
	w.refs--
	if w.refs == 0 && w.seq != w.engine.last.Load() {
		v.unlink(w)
	}
}

// advance is called when the newest view is no longer current.
func (v *views) advance() {
	if v.newest != nil && v.newest.refs == 0 {
		v.unlink(v.newest)
	}
}

// floor returns the lowest sequence number that a reader may use.
func (v *views) floor(last uint64) uint64 {
	if v.oldest != nil {
		return v.oldest.seq
	}
	return last
}

func (v *views) push(w *view) {
	w.prev = v.newest
	if w.prev != nil {
		w.prev.next = w
	} else {
		v.oldest = w
	}
	v.newest = w
}

func (v *views) unlink(w *view) {
	if w.prev != nil {
		w.prev.next = w.next
	} else {
		v.oldest = w.next
	}
	if w.next != nil {
		w.next.prev = w.prev
	} else {
		v.newest = w.prev
	}
}

// floor returns the lowest sequence number that a reader may use now.
func (e *Engine) floor() uint64 {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.views.floor(e.last.Load())
}
