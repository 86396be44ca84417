package badgerdb

import (
	"errors"

	"github.com/dgraph-io/badger/v4"

	"github.com/flotillakv/flotilla/engine"
)

// Long values are stored as a description under their own key and as pieces, all of one
// version, in the family's piece space. A write that replaces such a value deletes the
// surplus pieces, for which it must read the old value. An engine that never held a
// long value skips that read.

func (w *writer) hasLongValues() bool { return w.engine.longValues.Load() }

func (w *writer) putInPieces(key, value []byte) error {
	p := pieces{bytes: len(value)}
	for rest := value; len(rest) > 0; p.count++ {
		n := min(len(rest), w.engine.limits.pieceBytes)
		pieceKey := appendPieceKey(nil, key, p.count)
		stored := appendEnvelope(make([]byte, 0, envelopeBytes+n), kindPiece, pieceKey, rest[:n])
		if err := w.set(pieceKey, stored); err != nil {
			return err
		}
		rest = rest[n:]
	}
	return w.set(key, appendEnvelope(nil, kindPieces, key, p.append(nil)))
}

// trimPieces deletes the pieces of the present value of key that op's value
// does not write over.
func (w *writer) trimPieces(key []byte, op engine.Op) error {
	had, known := w.pieces[string(key)]
	if !known {
		var err error
		had, err = w.engine.countPieces(key, w.seq-1)
		if err != nil && !errors.As(err, new(*engine.Corrupt)) { // pieces of a damaged value stay as garbage
			return err
		}
	}
	has := w.engine.limits.piecesOf(op.Value)
	w.pieces[string(key)] = has
	for i := has; i < had; i++ {
		if !w.spend(len(key)) {
			return nil // they stay as garbage, unless a later value of the key overwrites them
		}
		if err := w.delete(appendPieceKey(nil, key, i)); err != nil {
			return err
		}
	}
	return nil
}

// spend charges one deletion to the transaction's spare room, and reports whether it fits.
func (w *writer) spend(keyBytes int) bool {
	w.spareBytes -= keyBytes + pieceKeyBytes + entryBytes
	w.spareCount--
	return w.spareBytes > 0 && w.spareCount > 0
}

// countPieces returns the number of pieces of key's value as of seq.
func (e *Engine) countPieces(key []byte, seq uint64) (count int, err error) {
	defer notePanic(&err)
	txn := e.db.NewTransactionAt(seq, false)
	// Most keys have no piece, which Badger knows without reading a table.
	if _, err := txn.Get(appendPieceKey(nil, key, 0)); err != nil {
		if err == badger.ErrKeyNotFound {
			return 0, nil
		}
		return 0, err
	}
	item, err := txn.Get(key)
	if err == badger.ErrKeyNotFound {
		return 0, nil
	} else if err != nil {
		return 0, err
	}
	err = item.Value(func(stored []byte) error {
		kind, payload, err := openEnvelope(key, stored)
		if err != nil || kind != kindPieces {
			return err
		}
		p, err := parsePieces(key, payload)
		count = p.count
		return err
	})
	return count, err
}

// findLongValues reports whether any family has pieces, or damage keeps it from knowing.
func (e *Engine) findLongValues() (found bool) {
	var damage error
	defer func() { found = found || damage != nil }()
	defer notePanic(&damage)

	txn := e.db.NewTransactionAt(e.last.Load(), false)
	for _, cf := range engine.CFs {
		prefix := []byte{pieceSpace | byte(cf)}
		it := txn.NewIterator(badger.IteratorOptions{Prefix: prefix})
		defer it.Close()
		it.Seek(prefix)
		if it.Valid() {
			return true
		}
	}
	return false
}

// joinPieces reads a value that is stored in pieces.
func (v *view) joinPieces(key []byte, version uint64, p pieces) ([]byte, error) {
	value := make([]byte, 0, p.bytes)
	for i := range p.count {
		pieceKey := appendPieceKey(nil, key, i)
		item, err := v.txn.Get(pieceKey)
		if err == badger.ErrKeyNotFound || err == nil && item.Version() != version {
			return nil, corrupt(key, "a piece of a long value is missing")
		} else if err != nil {
			return nil, err
		}
		if err := item.Value(func(stored []byte) error {
			kind, payload, err := openEnvelope(pieceKey, stored)
			if err == nil && kind != kindPiece {
				err = corrupt(key, "a piece of a long value has the wrong kind")
			}
			if err == nil && len(payload) > p.bytes-len(value) {
				err = corrupt(key, "the pieces of a long value are too long")
			}
			value = append(value, payload...)
			return err
		}); err != nil {
			return nil, err
		}
	}
	if len(value) != p.bytes {
		return nil, corrupt(key, "the pieces of a long value are too short")
	}
	return value, nil
}
