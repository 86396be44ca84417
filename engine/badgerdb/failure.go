package badgerdb

import (
	"errors"
	"fmt"

	"github.com/flotillakv/flotilla/engine"
)

// fail records err as the engine's permanent failure, unless it has one, and returns
// that failure. A read-only engine has nothing to lose and keeps running. Work that Close has
// interrupted is no failure.
func (e *Engine) fail(err error) error {
	if refused := e.refusal(); refused != nil && (errors.Is(err, errStopped) || errors.Is(err, refused)) {
		return refused
	}
	if e.opts.ReadOnly && e.opened.Load() {
		return err
	}
	e.fatal.Do(func() {
		e.mu.Lock()
		if e.refused == nil {
			e.refused = err
		}
		e.failure = err
		e.mu.Unlock()
		close(e.failed)
		if e.opts.OnFatal != nil && e.opened.Load() {
			e.opts.OnFatal(err)
		}
	})
	return e.failure
}

// failRead is like fail, for a read. Corruption fails only that read; the engine keeps running.
func (e *Engine) failRead(err error) error {
	if errors.As(err, new(*engine.Corrupt)) {
		return err
	}
	return e.fail(err)
}

// notePanic turns a panic of Badger, which does not validate blocks, into an error.
func notePanic(err *error) {
	if r := recover(); r != nil {
		*err = &engine.Corrupt{Where: "a table", What: fmt.Sprint(r)}
	}
}

// refusal returns the error with which the engine rejects all calls, or nil while it runs.
func (e *Engine) refusal() error {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.refused
}

// cause returns the innermost error, or an *engine.NoRoom that wraps it. Badger wraps
// errors in texts that hold keys.
func cause(err error) error {
	for {
		inner := errors.Unwrap(err)
		if _, ours := err.(*engine.NoRoom); ours || inner == nil {
			return err
		}
		err = inner
	}
}
