package etcdstore

import (
	"bytes"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/internal/scanopts"
	"github.com/flotillakv/flotilla/kv/client"
)

// omittedOverhead is rowOverhead for a change that has neither a value nor a previous value.
const omittedOverhead = 112

// omittedValue stands for the previous value of a deleted key, which is then the key's value at the
// revision before. No real value has the version 0.
var omittedValue = []byte{0}

func isOmitted(previous []byte) bool { return bytes.Equal(previous, omittedValue) }

// DeleteRange deletes one key if end is nil. An empty end means no upper bound.
func (e *evaluation) DeleteRange(key, end []byte) (deleted, revision int64) {
	from, to := keyRows(key, end)
	if end == nil {
		deleted = e.deleteSingle(from)
	} else {
		deleted = e.deleteKeys(from, to)
	}
	return deleted, e.state.revision
}

func (e *evaluation) omitsValues() bool {
	return e.written >= e.store.thresholds.KeptDeletionBytes
}

func (e *evaluation) deleteSingle(row []byte) (deleted int64) {
	if _, known := e.known(row); !known && e.omitsValues() {
		return e.deleteKeys(row, base.NextKey(row))
	}

	switch value := e.get(row); {
	case value == nil:
		return 0
	case e.omitsValues():
		e.deleteWithoutValue(row, value)
	default:
		e.deleteKey(row, value)
	}
	return 1
}

// deleteKeys deletes the keys of the rows in [from, to). It reads whole values only as long as the
// entry keeps them.
func (e *evaluation) deleteKeys(from, to []byte) (deleted int64) {
	if !e.omitsValues() {
		check(e.scan(e.state, client.Scan{From: from, To: to}, func(row, value []byte) (more bool) {
			e.deleteKey(row, value)
			deleted++
			from = row
			return !e.omitsValues()
		}))
	}

	if e.omitsValues() {
		heads := client.Scan{From: from, To: to, Internal: &scanopts.Options{Heads: true}}
		check(e.scan(e.state, heads, func(row, head []byte) (more bool) {
			e.deleteWithoutValue(row, head)
			deleted++
			return true
		}))
	}
	return deleted
}

func (e *evaluation) deleteKey(row, value []byte) {
	kv, err := parseKey(row, value)
	check(err)

	e.set(row, nil, value)
	e.rebind(kv.Key, kv.Lease, 0)
}

// deleteWithoutValue is like deleteKey, but needs only the head of the value.
func (e *evaluation) deleteWithoutValue(row, head []byte) {
	row = bytes.Clone(row) // it may share its memory with values

	kv, err := parseKey(row, head)
	if err != nil { // after very high revisions and versions, the head lacks a part of the lease
		kv, err = parseKey(row, e.get(row))
	}
	check(err)

	if kv.ModRevision > e.began { // the write itself has put this value, so no revision has it
		e.deleteKey(row, e.get(row))
		return
	}
	e.set(row, nil, omittedValue)
	e.rebind(kv.Key, kv.Lease, 0)
}
