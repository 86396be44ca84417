package watches

import (
	"bytes"
	"context"
	"errors"
	"io"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/tests/sim"
)

// recordedEngine shows the changes of an engine to the record.
type recordedEngine struct {
	engine.Engine
	store *Store
}

// Write implements engine.Engine.
func (e recordedEngine) Write(b *engine.Batch) (uint64, error) {
	s, r := e.store, e.store.run
	seq, err := e.Engine.Write(b)
	if err != nil {
		return seq, err
	}
	s.changed = true
	for _, op := range b.Ops() {
		if op.CF != engine.Write || op.Delete {
			continue
		}
		if err := r.record.onRow(e.Engine, op); err != nil {
			r.World.Fail("machine %d: row %q: %v", s.machine.ID, op.Key, err)
		}
	}
	if held := s.buffer.Bytes(); held > r.options.bufferBytes {
		r.World.Fail("machine %d has %d bytes of buffered changes, and may have %d", s.machine.ID, held, r.options.bufferBytes)
	}
	return seq, nil
}

// DeleteRange implements engine.Engine.
func (e recordedEngine) DeleteRange(cf engine.CF, from, to []byte) (uint64, error) {
	r := e.store.run
	if e.store.changed = true; cf == engine.Write && r.record.onDeleteRange(from, r.Now()) {
		if r.count(sim.RangeDeletions); r.since == 0 {
			r.count(sim.EarlyRangeDeletions)
		}
	}
	return e.Engine.DeleteRange(cf, from, to)
}

// ingestingEngine takes snapshots as Pebble does, so that the buffer does not see their rows.
type ingestingEngine struct{ recordedEngine }

// IngestRange implements engine.RangeIngester.
func (e ingestingEngine) IngestRange(_ context.Context, cf engine.CF, from, to []byte, next func() (key, value []byte, err error)) (uint64, error) {
	var b engine.Batch
	for key, value, err := next(); !errors.Is(err, io.EOF); key, value, err = next() {
		if err != nil {
			return 0, err
		}
		b.Put(cf, bytes.Clone(key), bytes.Clone(value))
	}
	if seq, err := e.DeleteRange(cf, from, to); err != nil || b.Len() == 0 {
		return seq, err
	}
	return e.Write(&b)
}

// DiscardRange implements engine.RangeDiscarder.
func (e ingestingEngine) DiscardRange(cf engine.CF, from, to []byte) error {
	if _, err := e.DeleteRange(cf, from, to); err != nil {
		return err
	}
	return e.Flush(context.Background())
}
