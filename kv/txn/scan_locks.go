package txn

import (
	"bytes"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/txn/memlock"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
)

// lockedKeys are the keys of a range that may be locked, in the order of a scan.
type lockedKeys struct {
	view     *View
	read     *Read
	from, to []byte
	back     bool
	engine   engine.Iterator // instead of the locks in memory
	begun    bool
	none     bool
}

// lockedKeys uses the in-memory locks, unless they are incomplete for the range or the
// read is at Newest (see lock).
func (v *View) lockedKeys(r *Read, from, to []byte, back bool) *lockedKeys {
	l := &lockedKeys{view: v, read: r, from: from, to: to, back: back, none: r.ReadCommitted}
	if !l.none && (r.At == percolator.Newest || !v.locks.Complete(from, to)) {
		l.engine = v.view.Iterator(engine.Lock, engine.IterOptions{Lower: from, Upper: to, Reverse: back, KeyOnly: true})
	}
	return l
}

func (l *lockedKeys) close() {
	if l.engine != nil {
		_ = l.engine.Close() // the reads have reported their errors
	}
}

// next returns the next key, nil after the last.
func (l *lockedKeys) next() (key []byte, err error) {
	switch {
	case l.none:
		return nil, nil
	case l.engine != nil:
		valid := false
		if l.begun {
			valid = l.engine.Next()
		} else {
			valid = l.engine.First()
		}
		l.begun = true
		if !valid {
			return nil, l.engine.Err()
		}
		return bytes.Clone(l.engine.Key()), nil
	}
	l.view.locks.Scan(l.from, l.to, l.back, func(held memlock.Lock) bool {
		if held.Start <= l.read.horizon() && held.Kind != mvcc.Pessimistic {
			key = held.Key
		}
		return key == nil
	})
	switch {
	case key == nil:
		l.none = true
	case l.back:
		l.to = key
	default:
		l.from = base.NextKey(key)
	}
	return key, nil
}
