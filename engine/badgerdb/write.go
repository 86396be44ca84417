package badgerdb

import (
	"github.com/dgraph-io/badger/v4"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/badgerdb/blob"
)

// Write implements engine.Engine. Badger's own WriteBatch is not used: it cuts
// a large batch into several transactions.
func (e *Engine) Write(b *engine.Batch) (uint64, error) {
	e.writing.Lock()
	defer e.writing.Unlock()
	if err := e.refusal(); err != nil {
		return 0, err
	}
	if e.opts.ReadOnly {
		return 0, engine.ErrReadOnly
	}
	if err := e.limits.Check(b); err != nil {
		return 0, err
	}
	seq, err := e.write(b)
	if err != nil {
		return 0, err
	}
	e.writes.Add(1)
	e.written.Add(uint64(b.Bytes()))
	if seq == 1 {
		if err := e.lowerAnchor(); err != nil {
			return 0, e.fail(errors.Wrap(cause(err), "flush the first batch"))
		}
	}
	return seq, nil
}

// write commits a batch at the next sequence number, and makes it visible.
// REQUIRES: writing is held, the batch is within the limits.
func (e *Engine) write(b *engine.Batch) (uint64, error) {
	seq := e.last.Load() + 1
	if err := e.commit(b, seq); err != nil {
		return 0, e.fail(errors.Wrapf(cause(err), "write batch %d", seq))
	}
	e.advance(seq)
	return seq, nil
}

// advance makes the batch visible to new readers.
func (e *Engine) advance(seq uint64) {
	e.mu.Lock()
	e.last.Store(seq)
	e.views.advance()
	floor := e.views.floor(seq)
	e.mu.Unlock()
	e.discardUpTo(floor)
}

// commit puts the batch into one transaction at version seq.
// REQUIRES: writing is held, the batch is within the limits.
func (e *Engine) commit(b *engine.Batch, seq uint64) error {
	if err := e.makeRoom(b); err != nil {
		return err
	}
	e.emptied.put(b)
	w := &e.writer
	w.begin(e, b, seq)
	// Without a value at this version nothing would remember it once the tombstones are
	// compacted away.
	ops := b.Ops()
	noValue := len(ops) == 0 || ops[len(ops)-1].Delete
	if e.countDeletions(b) || noValue || e.memtable.needsAnchor() {
		if err := w.putAnchor(); err != nil {
			return err
		}
	}
	for _, op := range ops {
		if err := w.op(op); err != nil {
			return err
		}
	}
	return w.commit()
}

// writer turns a batch into a transaction. Its memory is used again for every
// batch: Badger has copied everything when the commit returns.
type writer struct {
	engine  *Engine
	txn     *badger.Txn
	seq     uint64
	entries []badger.Entry
	buf     []byte

	// pieces counts the pieces of each value written so far in this batch. It is used only
	// in an engine that has long values.
	pieces map[string]int

	// spare is the room left in Badger's transaction besides the batch itself. It is used
	// only in an engine that has long values.
	spareBytes, spareCount int

	logBytes int64 // the transaction's size in the log of a memtable, at most

	filling filling // of the memtable, by the transaction
	apart   int64   // bytes of the values that it points to
	parts   int     // transactions that the batch has had before
	pointer []byte  // of the last separated value
}

func (w *writer) begin(e *Engine, b *engine.Batch, seq uint64) {
	w.engine, w.seq, w.entries = e, seq, w.entries[:0]
	w.beginTxn()
	if n := b.Len() + 1; cap(w.entries) < n {
		w.entries = make([]badger.Entry, 0, n)
	}
	// Room for all of it, so that growing never moves the bytes that entries point to;
	// pieces that need more get memory of their own.
	n := b.Len()*(1+envelopeBytes) + anchorBytes
	for _, op := range b.Ops() {
		n += len(op.Key) + e.tableBytes(op.Value)
	}
	if cap(w.buf) < n {
		w.buf = make([]byte, 0, n)
	}
	w.buf = w.buf[:0]
	if e.blobs == nil && !w.hasLongValues() && longest(b) > e.limits.pieceBytes {
		e.longValues.Store(true)
	}
	if w.hasLongValues() {
		w.pieces = make(map[string]int)
		w.spareBytes, w.spareCount = e.limits.spare(b)
	}
}

func (w *writer) beginTxn() {
	w.txn = w.engine.db.NewTransactionAt(w.seq, true)
	w.logBytes, w.filling, w.apart = logSlack, filling{}, 0
}

func (w *writer) commit() error {
	err := w.commitTxn()
	clear(w.entries)
	w.txn, w.pieces, w.parts = nil, nil, 0
	if cap(w.buf) > keepBufferBytes {
		w.buf = nil
	}
	return err
}

func (w *writer) commitTxn() error {
	err := w.engine.room.ahead(w.logBytes)
	if err == nil {
		err = w.commitApart()
	}
	if err == nil {
		w.filling.end(w.seq)
		err = w.txn.CommitAt(w.seq, nil)
		w.engine.wrote(w.filling, w.apart)
	}
	if err == nil {
		err = w.engine.room.wrote(w.logBytes)
	}
	return err
}

// In the log of a memtable, Badger writes a header and a checksum around every entry, a
// last entry for the transaction, and zeroes after it.
const (
	logEntryBytes = 64
	logSlack      = 4 << 10
)

// keepBufferBytes bounds the memory an idle engine keeps for the next batch.
const keepBufferBytes = 1 << 20

func (w *writer) op(op engine.Op) error {
	key := w.take(func(buf []byte) []byte { return appendKey(buf, op.CF, op.Key) })
	if written := w.engine.collector.written; written != nil {
		written[string(key)] = struct{}{}
	}
	if w.hasLongValues() {
		if err := w.trimPieces(key, op); err != nil {
			return err
		}
	}
	switch {
	case op.Delete:
		return w.delete(key)
	case w.engine.liesApart(op.Value):
		return w.putApart(key, op.Value)
	case len(op.Value) > w.engine.limits.pieceBytes:
		return w.putInPieces(key, op.Value)
	default:
		return w.putWhole(key, op.Value)
	}
}

func (w *writer) putWhole(key, value []byte) error {
	w.engine.collector.usage.set(key, blob.Pointer{})
	return w.set(key, w.take(func(buf []byte) []byte {
		return appendEnvelope(buf, kindWhole, key, value)
	}))
}

// set adds an entry to the transaction, which keeps it until the commit.
func (w *writer) set(key, stored []byte) error {
	if len(w.entries) == cap(w.entries) {
		return w.add(key, &badger.Entry{Key: key, Value: stored})
	}
	w.entries = append(w.entries, badger.Entry{Key: key, Value: stored})
	return w.add(key, &w.entries[len(w.entries)-1])
}

func (w *writer) delete(key []byte) error {
	w.engine.collector.usage.set(key, blob.Pointer{})
	return w.add(key, nil)
}

// add adds an entry to the transaction; nil deletes the key. If the transaction is
// full, the batch continues in another one: makeRoom has ensured that one memtable
// takes all of them.
func (w *writer) add(key []byte, entry *badger.Entry) error {
	err := w.tryAdd(key, entry)
	if err == badger.ErrTxnTooBig && w.engine.blobs != nil {
		if err = w.commitTxn(); err != nil {
			return err
		}
		w.parts++
		w.beginTxn()
		err = w.tryAdd(key, entry)
	}
	stored := 0
	if entry != nil {
		stored = len(entry.Value)
	}
	w.logBytes += int64(len(key) + stored + logEntryBytes)
	w.filling.add(len(key), stored)
	return err
}

func (w *writer) tryAdd(key []byte, entry *badger.Entry) error {
	if entry == nil {
		return w.txn.Delete(key)
	}
	return w.txn.SetEntry(entry)
}

// take lets f append to the batch's buffer and returns the appended bytes.
func (w *writer) take(f func([]byte) []byte) []byte {
	start := len(w.buf)
	w.buf = f(w.buf)
	return w.buf[start:len(w.buf):len(w.buf)]
}

func longest(b *engine.Batch) (bytes int) {
	for _, op := range b.Ops() {
		bytes = max(bytes, len(op.Value))
	}
	return bytes
}
