package pebbledb

import (
	"slices"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/engine"
)

type snapshot struct {
	engine *Engine
	view   *view
	closed atomic.Bool
}

// Snapshot implements engine.Engine.
func (e *Engine) Snapshot() engine.Snapshot {
	if err := e.addReader(); err != nil {
		return engine.Broken(err)
	}
	return &snapshot{engine: e, view: e.views.acquire(e.db)}
}

// addReader registers a reader. Close fails while one is registered.
func (e *Engine) addReader() error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.refused == nil {
		e.readers++
	}
	return e.refused
}

func (s *snapshot) Close() {
	if s.closed.Swap(true) {
		return
	}
	s.view.release()
	s.engine.mu.Lock()
	defer s.engine.mu.Unlock()
	s.engine.readers--
}

func (s *snapshot) Get(cf engine.CF, key []byte) ([]byte, bool, error) {
	if err := s.check(cf); err != nil {
		return nil, false, err
	}
	value, closer, err := s.view.Get(appendKey(make([]byte, 0, 1+len(key)), cf, key))
	if err == pebble.ErrNotFound {
		return nil, false, nil
	} else if err != nil {
		return nil, false, s.engine.failRead(cf, err)
	}
	value = append(make([]byte, 0, len(value)), value...)
	if err := closer.Close(); err != nil {
		return nil, false, s.engine.failRead(cf, err)
	}
	return value, true, nil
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

// failRead is like fail, for a read. Corruption fails only that read; the engine keeps running.
func (e *Engine) failRead(cf engine.CF, err error) error {
	if errors.As(err, new(*engine.Corrupt)) {
		return err
	}
	if pebble.IsCorruptionError(err) {
		return &engine.Corrupt{Where: "family " + cf.String(), What: err.Error()}
	}
	return e.fail(errors.Wrap(err, "read"))
}

// bounds returns the stored keys of [lower, upper); an empty upper is the family's end.
func bounds(cf engine.CF, lower, upper []byte) (from, to []byte) {
	return appendBounds(nil, cf, lower, upper)
}

// appendBounds is like bounds, but reuses the memory of the empty slice buf.
func appendBounds(buf []byte, cf engine.CF, lower, upper []byte) (from, to []byte) {
	from = appendKey(slices.Grow(buf, 2+len(lower)+len(upper)), cf, lower)
	if len(upper) == 0 {
		cf++
	}
	return from, appendKey(from[len(from):], cf, upper)
}
