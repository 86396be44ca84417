package pebbledb

import (
	"github.com/cockroachdb/pebble/v2"
	"github.com/pkg/errors"
)

// events returns the listener for pebble's background events. A compaction that meets
// damage fails the engine: it would be tried again for ever, and writes would stall.
func (e *Engine) events() *pebble.EventListener {
	return &pebble.EventListener{
		BackgroundError: func(err error) {
			_ = e.fail(errors.Wrap(err, "pebble, in the background"))
		},
		DataCorruption: func(info pebble.DataCorruptionInfo) { // the read that met it returns an error
			e.opts.Logger.Error("a table is damaged", "file", info.Path, "err", info.Details.Error())
		},
		WriteStallBegin: func(pebble.WriteStallBeginInfo) { e.stalls.Add(1) },
		CompactionBegin: func(info pebble.CompactionInfo) {
			if info.Reason == "move" && info.Input[0].Level == 0 {
				e.moved.Store(uint64(info.Input[0].Tables[0].FileNum), nil)
			}
		},
		TableDeleted:  func(info pebble.TableDeleteInfo) { e.moved.Delete(uint64(info.FileNum)) },
		CompactionEnd: func(info pebble.CompactionInfo) { e.room.ended(info.Err != nil) },
		BlobFileRewriteEnd: func(pebble.BlobFileRewriteInfo) {
			e.rewrites.Add(1)
			e.room.measure()
		},
		FlushEnd: func(info pebble.FlushInfo) {
			e.room.measure()
			if info.Err == nil {
				e.flushed.Store(true)
				e.unflushed.flushed(info.InputBytes)
			}
		},
	}
}

// fail records err as the engine's permanent failure, unless it has one, and returns
// that failure. A read-only engine has nothing to lose and keeps running.
func (e *Engine) fail(err error) error {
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
		e.end()
		if e.opts.OnFatal != nil && e.opened.Load() {
			e.opts.OnFatal(err)
		}
	})
	return e.failure
}

// refusal returns the error with which the engine rejects all calls, or nil while it runs.
func (e *Engine) refusal() error {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.refused
}
