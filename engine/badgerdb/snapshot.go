package badgerdb

import (
	"sync/atomic"

	"github.com/dgraph-io/badger/v4"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/engine"
)

type snapshot struct {
	engine *Engine
	view   *view
	closed atomic.Bool

	unguarded  bool          // see deleteRows
	lastChange *damageChange // before the snapshot was taken
}

// Snapshot implements engine.Engine.
func (e *Engine) Snapshot() engine.Snapshot {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.refused != nil {
		return engine.Broken(e.refused)
	}
	return e.snapshotOf(e.views.acquire(e, e.last.Load()))
}

func (e *Engine) snapshotOf(v *view) *snapshot {
	return &snapshot{engine: e, view: v, lastChange: e.suspects.lastChange.Load()}
}

func (s *snapshot) Close() {
	if s.closed.Swap(true) {
		return
	}
	s.engine.mu.Lock()
	defer s.engine.mu.Unlock()
	s.engine.views.release(s.view)
}

func (s *snapshot) Get(cf engine.CF, key []byte) ([]byte, bool, error) {
	if err := s.check(cf); err != nil {
		return nil, false, err
	}

	stored := appendKey(make([]byte, 0, 1+len(key)), cf, key)
	if err := s.engine.guard(span{stored, stored}); err != nil {
		return nil, false, err
	}
	value, err := s.view.get(stored)
	if err := s.engine.guardCompactions(); err != nil {
		return nil, false, err
	}

	if err == badger.ErrKeyNotFound {
		return nil, false, nil
	} else if err != nil {
		return nil, false, s.engine.failRead(err)
	}
	return value, true, nil
}

func (v *view) get(stored []byte) (value []byte, err error) {
	defer notePanic(&err)
	item, err := v.txn.Get(stored)
	if err == badger.ErrKeyNotFound || err == nil && isDeleted(item) {
		return nil, badger.ErrKeyNotFound
	} else if err != nil {
		return nil, errors.Wrap(cause(err), "read")
	}
	return v.value(stored, item)
}

func (s *snapshot) check(cf engine.CF) error {
	switch {
	case s.closed.Load():
		return engine.ErrClosed
	case !cf.Valid():
		return engine.ErrUnknownCF
	}
	return nil
}

// value returns the user's value of an item. It is the item's own memory unless it was
// in pieces; so for an iterator's item it is valid as long as the item is, and for one
// that Get made it is the caller's.
func (v *view) value(key []byte, item *badger.Item) (value []byte, err error) {
	err = item.Value(func(stored []byte) (err error) {
		value, err = v.open(key, item.Version(), stored)
		return err
	})
	return value, err
}

// open returns the user's value for the bytes stored under key.
func (v *view) open(key []byte, version uint64, stored []byte) ([]byte, error) {
	kind, payload, err := openEnvelope(key, stored)
	if err == nil && kind == kindApart {
		if stored, err = v.engine.readApart(key, payload); err == nil {
			kind, payload, err = openEnvelope(key, stored)
		}
	}
	if err != nil {
		return nil, err
	}
	switch kind {
	case kindWhole:
		return payload[:len(payload):len(payload)], nil
	case kindPieces:
		p, err := parsePieces(key, payload)
		if err != nil {
			return nil, err
		}
		return v.joinPieces(key, version, p)
	default:
		return nil, corrupt(key, "a value has an unexpected kind")
	}
}
