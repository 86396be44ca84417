package stores

import (
	"context"
	"slices"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/memdb"
)

// watchedEngine is the engine of a process: its end may come before every batch,
// and every state that a batch makes visible is looked at.
type watchedEngine struct {
	*memdb.Engine
	process *process
}

// Write implements engine.Engine.
func (e *watchedEngine) Write(b *engine.Batch) (uint64, error) {
	p := e.process
	if !p.effect() {
		return 0, engine.ErrClosed
	}
	p.note(b.String())
	seq, err := e.Engine.Write(b)
	if err == nil {
		p.changed = p.changed || slices.ContainsFunc(b.Ops(), func(op engine.Op) bool { return op.CF == p.follow.CF })
		p.cluster.judge.onBatch(p.machine.ID, e.Engine, b)
		if t := p.cluster.txns; t != nil {
			t.ledger.OnBatch(e.Engine, b)
		}
	}
	return seq, err
}

// DeleteRange implements engine.Engine. It takes small steps: a crash may leave
// any part of the range.
func (e *watchedEngine) DeleteRange(cf engine.CF, from, to []byte) (uint64, error) {
	view := e.Snapshot()
	defer view.Close()
	it := view.Iterator(cf, engine.IterOptions{Lower: from, Upper: to, KeyOnly: true})
	defer func() { _ = it.Close() }() // of a state in memory
	seq := e.LastSeq()
	var b engine.Batch
	for ok := it.First(); ok; ok = it.Next() {
		b.Delete(cf, append([]byte(nil), it.Key()...))
		if b.Len() < e.process.cluster.options.deleteOps {
			continue
		}
		var err error
		if seq, err = e.Write(&b); err != nil {
			return 0, err
		}
		b.Reset()
	}
	if b.Len() == 0 {
		return seq, it.Err()
	}
	return e.Write(&b)
}

// Limits implements engine.Engine. Once the store runs they are small: code that
// may take several steps has to.
func (e *watchedEngine) Limits() engine.Limits {
	l := e.Engine.Limits()
	if !e.process.booting {
		l.BatchOps = e.process.cluster.options.deleteOps
	}
	return l
}

// Flush implements engine.Engine.
func (e *watchedEngine) Flush(ctx context.Context) error {
	if !e.process.effect() {
		return engine.ErrClosed
	}
	return e.Engine.Flush(ctx)
}
