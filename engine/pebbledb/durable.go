package pebbledb

import (
	"context"

	"github.com/cockroachdb/pebble/v2"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/internal/base"
)

// DurableSeq implements engine.Engine.
func (e *Engine) DurableSeq() uint64 {
	if e.flushed.Swap(false) {
		e.observe()
	}
	return e.durable.Load()
}

// observe reads the sequence number from the flushed data.
func (e *Engine) observe() {
	e.inUse.RLock()
	defer e.inUse.RUnlock()
	if e.refusal() != nil {
		return
	}
	seq, err := flushedSeq(e.db)
	if err != nil {
		_ = e.fail(errors.Wrap(err, "read the durable sequence number"))
		return
	}
	for {
		durable := e.durable.Load()
		if seq <= durable {
			return
		}
		if e.durable.CompareAndSwap(durable, seq) {
			e.flushes.Add(1)
			return
		}
	}
}

// flushedSeq returns the sequence number in the flushed tables.
func flushedSeq(db *pebble.DB) (seq uint64, err error) {
	it, err := db.NewIter(&pebble.IterOptions{
		LowerBound:                seqKey,
		UpperBound:                base.NextKey(seqKey),
		OnlyReadGuaranteedDurable: true,
	})
	if err != nil {
		return 0, err
	}
	defer func() {
		if closeErr := it.Close(); err == nil {
			err = closeErr
		}
	}()
	if !it.First() {
		return 0, it.Error()
	}
	value, err := it.ValueAndErr()
	if err != nil {
		return 0, err
	}
	return parseSeq(value)
}

// Flush implements engine.Engine.
func (e *Engine) Flush(ctx context.Context) error {
	if err := e.refusal(); err != nil {
		return err
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	e.writing.Lock()
	defer e.writing.Unlock()
	if err := e.refusal(); err != nil {
		return err
	}
	if e.opts.ReadOnly || e.DurableSeq() == e.last.Load() {
		return nil
	}
	return e.flush(ctx)
}

// flush writes the memtables. REQUIRES: writing is held.
func (e *Engine) flush(ctx context.Context) error {
	e.flushBrake.Observe(e.last.Load(), 0) // writers wait for this flush
	flushed := e.unflushed.turn()
	done, err := e.db.AsyncFlush()
	if err != nil {
		return e.fail(errors.Wrap(err, "flush"))
	}
	select {
	case <-done:
		flushed()
	case <-e.failed:
		return e.failure
	case <-ctx.Done():
		return ctx.Err()
	}
	e.flushed.Store(false)
	e.observe()
	if durable, last := e.durable.Load(), e.last.Load(); durable < last {
		return e.fail(errors.Errorf("flush: tables end at %d, but the last batch is %d", durable, last))
	}
	return e.refusal()
}
