package badgerdb

import "github.com/dgraph-io/badger/v4"

// writeOwn commits rows that belong to no batch, together with a version of the anchor.
// It reports whether Badger has put them into a new memtable.
// REQUIRES: writing is held.
func (e *Engine) writeOwn(version uint64, anchor []byte, rows ...*badger.Entry) (rotated bool, err error) {
	txn := e.db.NewTransactionAt(version, true)
	var f filling
	for _, row := range append(rows, badger.NewEntry(anchorKey, anchor)) {
		if err := txn.SetEntry(row); err != nil {
			return false, err
		}
		f.add(len(row.Key), len(row.Value)+uvarintBytes(int(row.ExpiresAt))-1) // add allows one byte for it
	}
	f.end(version)
	if err := e.room.ahead(f.log + logSlack); err != nil {
		return false, err
	}
	if err := e.syncBeforeTable(); err != nil {
		return false, err
	}
	e.memtable.anchored = true
	if err := txn.CommitAt(version, nil); err != nil {
		return false, err
	}
	rotated = e.memtable.rotated
	e.wrote(f, 0)
	return rotated, e.room.wrote(f.log + logSlack)
}

// isDeleted reports whether a version says that its row does not exist. Only the engine's own
// entries have a time of expiry (drop.go, flatten.go), and they count as tombstones at any time.
func isDeleted(item *badger.Item) bool { return item.ExpiresAt() != 0 || item.IsDeletedOrExpired() }
