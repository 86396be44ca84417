package client

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/flotillakv/flotilla/internal/treeref"
)

// A transaction protects a key that it has read by locking that key in its commit. Nobody knows in
// advance whether a transaction will write, and most write exactly the keys that they have read. So
// a read only appends its key to a list, and the list is sorted when the commit needs it.
//
// For the same reason, exceeding the limit of that list is no error by itself. The transaction
// forgets its reads and continues, and fails only if it has something to commit.

// noteRead records that a read of the snapshot is about to return a key's value or absence.
func (tx *Tx) noteRead(op string, key []byte) error {
	if tx.locker != nil {
		tx.locker.read.Add(key)
	}
	if tx.serializable {
		return tx.protect(op, key)
	}
	return nil
}

// protect adds a key to those that the commit locks.
func (tx *Tx) protect(op string, key []byte) error {
	if !tx.tooManyReads {
		tx.protected.add(key)
	}

	// The list has duplicates and written keys. The margin makes their removal rare.
	if tx.protected.count > 2*maxReadKeys || tx.protected.bytes > 2*maxReadKeyBytes {
		keys := tx.keysToProtect()
		tx.protected = keyList{}
		for _, key := range keys {
			tx.protected.add(key)
		}
	}
	return tx.checkProtected(op)
}

// protectScan returns the record of a new scan, or nil if the commit will not validate the scan.
func (tx *Tx) protectScan(s Scan) (*scannedPart, error) {
	if !tx.serializable {
		return nil, nil
	}
	if !tx.tooManyReads && tx.scanned.fits(s) {
		return tx.scanned.begin(s), nil
	}

	tx.forgetReads()
	tx.tooManyReads = true
	return nil, tx.checkProtected("scan")
}

// keysToProtect returns the keys that were read and not written, once each and in order. If they exceed
// the limits, it returns none, and the transaction forgets its reads.
func (tx *Tx) keysToProtect() (keys [][]byte) {
	for key := range tx.protected.all {
		if !tx.hasWritten(key) {
			keys = append(keys, key)
		}
	}
	slices.SortFunc(keys, bytes.Compare)
	keys = slices.CompactFunc(keys, bytes.Equal)

	size := 0
	for _, key := range keys {
		size += len(key)
	}
	if len(keys) > maxReadKeys || size > maxReadKeyBytes {
		tx.forgetReads()
		tx.tooManyReads = true
		return nil
	}
	return keys
}

func (tx *Tx) forgetReads() { tx.protected, tx.scanned, tx.tooManyReads = keyList{}, scanSet{}, false }

// onlyReads reports whether the transaction has nothing to commit so far.
func (tx *Tx) onlyReads() bool { return !tx.forUpdate && treeref.Get(tx.writes) == nil }

// checkProtected fails if the transaction has something to commit, and has forgotten its reads.
func (tx *Tx) checkProtected(op string) error {
	if !tx.tooManyReads || tx.onlyReads() {
		return nil
	}

	reason := fmt.Sprintf("a transaction that writes can protect %d keys that it reads, of %d MiB in all, and as many scans; divide it",
		maxReadKeys, maxReadKeyBytes>>20)
	if tx.serializable {
		reason += ", or protect fewer reads with TxOptions.SnapshotIsolation in Go, or --snapshot-isolation in a command"
	}
	return refused(op, reason)
}

// itemsToCommit returns the writes, and the keys that are only locked, in key order.
func (tx *Tx) itemsToCommit() (items []item, _ error) {
	if tx.onlyReads() {
		return nil, nil
	}
	read := tx.keysToProtect()
	if err := tx.checkProtected("commit"); err != nil {
		return nil, err
	}

	if writes := treeref.Get(tx.writes); writes != nil {
		items = make([]item, 0, writes.Len()+len(read))
		writes.Ascend(func(p row) bool {
			it := txItem(p.Key)
			if it.lockOnly = tx.locker != nil && tx.locker.held[string(p.Key)].unwritten; !it.lockOnly {
				it.value, it.lifetime = p.Value, p.lifetime
			}
			items = append(items, it)
			return true
		})
	}
	if len(read) == 0 {
		return items, nil
	}

	for _, key := range read {
		it := txItem(key)
		it.lockOnly = true
		items = append(items, it)
	}
	slices.SortFunc(items, func(a, b item) int { return bytes.Compare(a.key, b.key) })
	return items, nil
}
