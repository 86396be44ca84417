package watches

import (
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
