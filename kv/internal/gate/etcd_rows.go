package gate

import (
	"bytes"
	"encoding/binary"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/client"
)

// This is all that stores know of the rows that internal/etcdstore/FORMAT.md describes.
const (
	etcdFormat     = 1
	upgradedFormat = 2 // of entries and the fold row

	foldRow    = 1
	journalRow = 6
	historyRow = 7
	turnRow    = 8

	journalKeyBytes = 1 + 3*8

	emptyRevision    = 1
	neverCompacted   = -1
	unfinishedImport = -1
)

// isServed reports whether the row of a history lets gateways serve its keyspace.
func isServed(versions client.History) bool {
	// A transaction that begins a load may have committed, and not yet removed this lock.
	if versions.Lock != nil && versions.Lock.Effect != client.EffectLock {
		return false
	}

	for _, r := range versions.Records {
		if r.Effect == client.EffectPut || r.Effect == client.EffectDelete {
			var id, firstEvent int64
			_, valid := parseEtcdValue(r.Value, &id, &firstEvent)
			return valid && id == int64(r.Start) && firstEvent != unfinishedImport
		}
	}
	return false
}

// replacesHistory reports whether a prewrite has only rows of a transaction that begins an import
// or a restore, restarts the history or upgrades the keyspace. all is the field of its Request.
func replacesHistory(p *kvrpcpb.PrewriteRequest, keyspaceID uint32, all bool) bool {
	prefix := keyspace.Txn.Prefix(keyspaceID)

	// A restore puts a placeholder into the first row of an unused keyspace, and deletes the others.
	mayReserve := all && bytes.Equal(bytes.TrimPrefix(p.PrimaryLock, prefix), []byte{foldRow})

	for _, m := range p.Mutations {
		put, primary := m.GetOp() == kvrpcpb.Op_Put, bytes.Equal(m.GetKey(), p.PrimaryLock)
		switch {
		case put && beginsHistory(bytes.TrimPrefix(m.Key, prefix), m.Value, int64(p.StartVersion)):
		case put && isUpgrade(bytes.TrimPrefix(m.Key, prefix), m.Value, int64(p.StartVersion)):
		case mayReserve && primary && put && bytes.HasPrefix(m.Value, []byte{etcdFormat}):
		case mayReserve && !primary && m.GetOp() == kvrpcpb.Op_Del:
		default:
			return false
		}
	}
	return true
}

// beginsHistory reports whether a row belongs to the beginning of a history, whose id is the start
// of the transaction. That includes the claim of a turn for the next attempt.
func beginsHistory(row, value []byte, start int64) bool {
	var id, revision, compacted, ignored int64
	switch {
	case bytes.Equal(row, []byte{foldRow}):
		_, valid := parseEtcdValue(value, &revision, &ignored, &compacted)
		return valid && revision == emptyRevision && compacted == neverCompacted
	case bytes.Equal(row, []byte{historyRow}):
		_, valid := parseEtcdValue(value, &id)
		return valid && id == start
	case bytes.Equal(row, []byte{turnRow}):
		rest, valid := parseEtcdValue(value, &ignored, &ignored)
		return valid && len(rest) == 0
	case len(row) == journalKeyBytes && row[0] == journalRow:
		entry, _ := parseEtcdValue(value, &ignored)
		_, valid := parseEtcdValue(entry, &revision, &id)
		return valid && id == start
	}
	return false
}

// isUpgrade reports whether a row is an upgraded entry that names the start of its transaction.
func isUpgrade(row, value []byte, start int64) bool {
	if len(row) != journalKeyBytes || row[0] != journalRow {
		return false
	}

	var parts, revision, history, named int64
	entry, _ := parseEtcdValue(value, &parts)
	_, valid := parseEtcdValue(entry, &revision, &history, &named)
	return valid && entry[0] == upgradedFormat && named == start
}

// parseEtcdValue reads the first numbers of a row's value.
func parseEtcdValue(value []byte, numbers ...*int64) (rest []byte, valid bool) {
	if len(value) == 0 || value[0] != etcdFormat && value[0] != upgradedFormat {
		return nil, false
	}

	rest = value[1:]
	for _, n := range numbers {
		var size int
		if *n, size = binary.Varint(rest); size <= 0 {
			return nil, false
		}
		rest = rest[size:]
	}
	return rest, true
}
