package feed

import (
	"bytes"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/kv/mvcc"
)

// Follow returns an engine that reports each change to the buffer before it makes the change.
//
// The order matters (invariant 4). A commit writes a version and removes a lock in one batch. If
// the buffer learned of it afterwards, a watch could find neither the lock nor the version, and
// raise its checkpoint past the commit. Learning early is harmless, because a version is sent only
// when its commit time is resolved.
func (b *ChangeBuffer) Follow(e engine.Engine) engine.Engine {
	return engine.Wrap(e, engine.Hooks{
		BeforeWrite: func(batch *engine.Batch) *engine.Batch {
			b.record(batch.Ops())
			return batch
		},
		BeforeRange: b.invalidateRange,

		// Ingested rows are not buffered. A span that began to buffer during the ingestion may have
		// a buffer start below some of them, so it must begin again when maxCommit covers them all.
		BeforeIngestRow: b.raiseMaxCommit,
		AfterIngest:     b.invalidateRange,
	})
}

// record buffers the versions and raw rows of a batch.
func (b *ChangeBuffer) record(ops []engine.Op) {
	// This comes first: a span that becomes active too late for a version must find it in
	// maxCommit.
	for i := range ops {
		b.raiseMaxCommit(ops[i].CF, ops[i].Key)
	}
	if !b.watched.Load() {
		return
	}

	b.mu.Lock()
	defer b.mu.Unlock()

	for i := range ops {
		op := &ops[i]
		switch {
		case op.CF == engine.Raw:
			b.enqueue(op, op.Key, 0)
		case op.CF == engine.Lock && op.Delete && !endsTransaction(ops, i):
			b.spans.overlapping(op.Key, op.Key, func(s *span) { s.queue.lockRemoved = true })
		case op.CF == engine.Write && !op.Delete: // only garbage collection deletes single versions
			if key, commit, ok := mvcc.SplitVersionKey(op.Key); ok {
				b.enqueue(op, key, commit)
			}
		}
	}
}

// endsTransaction reports whether ops[i], which removes a lock, directly follows the row that
// records the outcome for that key. mvcc.Writes commits in this order.
func endsTransaction(ops []engine.Op, i int) bool {
	if i == 0 {
		return false
	}
	previous := &ops[i-1]
	return previous.CF == engine.Write && !previous.Delete && bytes.HasPrefix(previous.Key, ops[i].Key)
}

// raiseMaxCommit raises maxCommit to the commit time of a row, if the row is a version.
func (b *ChangeBuffer) raiseMaxCommit(cf engine.CF, row []byte) {
	if cf != engine.Write {
		return
	}
	_, commit, ok := mvcc.SplitVersionKey(row)
	if !ok {
		return
	}

	for {
		old := b.maxCommit.Load()
		if commit <= old || b.maxCommit.CompareAndSwap(old, commit) {
			return
		}
	}
}

// invalidateRange drops the queues that overlap [from, to), whose rows change outside a batch.
// Every family of user data counts: a Raft snapshot may remove a lock long before it brings the
// version.
func (b *ChangeBuffer) invalidateRange(cf engine.CF, from, to []byte) {
	if cf == engine.Local {
		return
	}

	b.mu.Lock()
	defer b.mu.Unlock()

	b.spans.overlapping(from, to, func(s *span) {
		if beforeEnd(s.from, to) { // the tree also visits a span that begins at to
			s.dropQueue()
		}
	})
}
