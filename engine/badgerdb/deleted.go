package badgerdb

import (
	"encoding/binary"
	"sync/atomic"

	"github.com/flotillakv/flotilla/engine"
)

// deletions estimates how many bytes of the tables belong to deleted rows and their tombstones.
// It does not notice when Badger's own compactions drop them. The estimate is the value of the
// anchor, so it survives a restart.
type deletions struct {
	bytes atomic.Int64
	seq   atomic.Uint64 // of the last batch that was counted, which may not be visible yet
	rows  int           // under Engine.writing
}

const (
	// One deleted row in sampledRows is looked up for its size. The number is prime, because
	// batches alternate between families.
	sampledRows = 31

	// rowOverhead is about what a table needs for an entry besides its key and value.
	rowOverhead = 20
)

// countDeletions adds a batch to the estimate, and reports whether that has changed it. Locks and
// the store's own rows do not count: they are deleted so soon that no deep level holds them.
// REQUIRES: writing is held, and the batch is not written yet.
func (e *Engine) countDeletions(b *engine.Batch) bool {
	every, bytes := sampledRows, 0
	if e.longValues.Load() { // a few rows may hold most of the bytes
		every = 1
	}
	for _, op := range b.Ops() {
		if !op.Delete || op.CF == engine.Lock || op.CF == engine.Local {
			continue
		}
		bytes += 2 * (len(op.Key) + rowOverhead)
		if e.deleted.rows++; e.deleted.rows%every == 0 {
			size, _ := e.sizeInTables(appendKey(nil, op.CF, op.Key)) // reads of the row report damage
			bytes += every * size
		}
	}
	if bytes == 0 {
		return false
	}
	e.deleted.seq.Store(e.last.Load() + 1)
	e.deleted.bytes.Add(int64(bytes))
	return true
}

// sizeInTables returns the bytes that the value of a row takes in the tables.
func (e *Engine) sizeInTables(key []byte) (size int, err error) {
	defer notePanic(&err)
	item, err := e.db.NewTransactionAt(e.last.Load(), false).Get(key)
	if err != nil {
		return 0, err
	}
	if e.blobs != nil {
		return int(item.ValueSize()), nil
	}
	err = item.Value(func(stored []byte) (err error) {
		size, err = lengthOf(key, stored)
		return err
	})
	return size, err
}

// forget takes bytes that were reclaimed off the estimate.
func (d *deletions) forget(bytes int64) { d.bytes.Add(-min(max(bytes, 0), d.bytes.Load())) }

// anchorBytes is the greatest length of the anchor's stored value.
const anchorBytes = envelopeBytes + binary.MaxVarintLen64

// appendAnchor appends the stored value of the anchor.
func (e *Engine) appendAnchor(buf []byte) []byte {
	var payload [binary.MaxVarintLen64]byte
	return appendEnvelope(buf, kindWhole, anchorKey, binary.AppendUvarint(payload[:0], uint64(e.deleted.bytes.Load())))
}

// loadDeletions reads the estimate from the anchor. Without a readable one it starts at 0.
func (e *Engine) loadDeletions() {
	last := &view{engine: e, txn: e.db.NewTransactionAt(e.last.Load(), false)}
	if payload, err := last.get(anchorKey); err == nil {
		bytes, _ := binary.Uvarint(payload)
		e.deleted.bytes.Store(int64(bytes))
	}
}
