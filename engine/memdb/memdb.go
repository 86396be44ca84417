package memdb

import (
	"bytes"
	"context"
	"sync"

	"github.com/google/btree"

	"github.com/flotillakv/flotilla/engine"
)

// Options of an engine; the zero value is usable.
type Options struct {
	// FlushBytes is how much may be written before the engine makes it durable by
	// itself, as a full memtable does. 0 is 4 MiB; below 0 only Flush does.
	FlushBytes int

	// Limits of one batch; zero fields get the defaults of the disk engines.
	Limits engine.Limits
}

const treeDegree = 32

type item struct{ key, value []byte }

func itemLess(a, b item) bool { return bytes.Compare(a.key, b.key) < 0 }

type tree = btree.BTreeG[item]

// trees are one state of all families, indexed by column family. A published
// state is never written to again.
type trees [engine.Local + 1]*tree

func newTrees() *trees {
	var t trees
	for _, cf := range engine.CFs {
		t[cf] = btree.NewG(treeDegree, itemLess)
	}
	return &t
}

// clone returns a state that later writes to t do not change. It costs the same whatever t holds.
func (t *trees) clone() *trees {
	var c trees
	for _, cf := range engine.CFs {
		c[cf] = t[cf].Clone()
	}
	return &c
}

func (t *trees) apply(ops []engine.Op) {
	for _, op := range ops {
		if op.Delete {
			t[op.CF].Delete(item{key: op.Key})
		} else {
			t[op.CF].ReplaceOrInsert(item{op.Key, op.Value})
		}
	}
}

// Engine keeps its data in memory. Make one with New.
type Engine struct {
	opts Options

	mu        sync.Mutex
	live      *trees // the visible data; written under mu only
	published *trees // a clone of live for readers; nil when live has moved on
	lastSeq   uint64
	open      int   // snapshots
	refuse    error // ErrClosed, or the first failure; nil while in service

	durable    *trees  // as of durableSeq; never written
	durableSeq uint64  //
	pending    []write // batches after durableSeq, in order
	unflushed  int     // their bytes

	failWrite, failFlush fault
	stats                engine.Stats
}

// write is a batch that is visible but not durable.
type write struct {
	seq uint64
	ops []engine.Op
}

var _ engine.Engine = (*Engine)(nil)

// New returns an empty engine.
func New(o Options) *Engine { return newEngine(o, newTrees(), 0) }

func newEngine(o Options, t *trees, seq uint64) *Engine {
	if o.FlushBytes == 0 {
		o.FlushBytes = 4 << 20
	}
	if o.Limits.BatchBytes == 0 {
		o.Limits.BatchBytes = 9 << 20
	}
	if o.Limits.BatchOps == 0 {
		o.Limits.BatchOps = 64 << 10
	}
	if o.Limits.KeyBytes == 0 {
		o.Limits.KeyBytes = 60 << 10
	}
	return &Engine{opts: o, live: t, durable: t.clone(), lastSeq: seq, durableSeq: seq}
}

// Write implements engine.Engine.
func (e *Engine) Write(b *engine.Batch) (uint64, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.refuse != nil {
		return 0, e.refuse
	}
	if err := e.opts.Limits.Check(b); err != nil {
		return 0, err
	}
	if err := e.failWrite.next(); err != nil {
		e.refuse = err
		return 0, err
	}

	ops := copyOps(b)
	e.live.apply(ops)
	e.published = nil
	e.lastSeq++
	e.pending = append(e.pending, write{e.lastSeq, ops})
	e.unflushed += b.Bytes()
	e.stats.Writes++
	e.stats.WrittenBytes += uint64(b.Bytes())
	if e.opts.FlushBytes > 0 && e.unflushed >= e.opts.FlushBytes {
		e.flush()
	}
	return e.lastSeq, nil
}

// copyOps copies the batch's bytes into one allocation.
func copyOps(b *engine.Batch) []engine.Op {
	buf := make([]byte, 0, b.Bytes())
	own := func(s []byte) []byte {
		start := len(buf)
		buf = append(buf, s...)
		return buf[start:len(buf):len(buf)]
	}
	ops := make([]engine.Op, b.Len())
	for i, op := range b.Ops() {
		ops[i] = engine.Op{CF: op.CF, Delete: op.Delete, Key: own(op.Key), Value: own(op.Value)}
	}
	return ops
}

// flush makes everything visible durable. REQUIRES: mu.
func (e *Engine) flush() {
	if e.durableSeq == e.lastSeq {
		return
	}
	e.durable, e.durableSeq = e.publish(), e.lastSeq
	e.pending, e.unflushed = nil, 0
	e.stats.Flushes++
}

// publish returns the state readers share until the next write. REQUIRES: mu.
func (e *Engine) publish() *trees {
	if e.published == nil {
		e.published = e.live.clone()
	}
	return e.published
}

// Snapshot implements engine.Engine.
func (e *Engine) Snapshot() engine.Snapshot {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.refuse != nil {
		return engine.Broken(e.refuse)
	}
	e.open++
	return &snapshot{engine: e, trees: e.publish()}
}

// LastSeq implements engine.Engine.
func (e *Engine) LastSeq() uint64 {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.lastSeq
}

// DurableSeq implements engine.Engine.
func (e *Engine) DurableSeq() uint64 {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.durableSeq
}

// Flush implements engine.Engine.
func (e *Engine) Flush(ctx context.Context) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.refuse != nil {
		return e.refuse
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := e.failFlush.next(); err != nil {
		e.refuse = err
		return err
	}
	e.flush()
	return nil
}

// DeleteRange implements engine.Engine.
func (e *Engine) DeleteRange(cf engine.CF, from, to []byte) (uint64, error) {
	return engine.DeleteByKey(e, cf, from, to)
}

// Limits implements engine.Engine.
func (e *Engine) Limits() engine.Limits { return e.opts.Limits }

// Stats implements engine.Engine.
func (e *Engine) Stats() engine.Stats {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.stats
}

// Debt implements engine.Engine: writers never wait.
func (*Engine) Debt() float64 { return 0 }

// Close implements engine.Engine. Reopen brings the data back.
func (e *Engine) Close() error {
	e.mu.Lock()
	defer e.mu.Unlock()
	switch {
	case e.refuse == engine.ErrClosed:
		return engine.ErrClosed
	case e.open > 0:
		return engine.ErrSnapshotsOpen
	}
	failure := e.refuse
	if failure == nil {
		e.flush()
	}
	e.refuse = engine.ErrClosed
	return failure
}
