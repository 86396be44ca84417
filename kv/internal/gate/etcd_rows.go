package gate

import (
	"bytes"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"

	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/client"
)

// This is all that stores know of the rows that etcd/etcdstore/FORMAT.md describes.
const (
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
			_, valid := etcdrow.Parse(r.Value, &id, &firstEvent)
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
	mayReserve := all && bytes.Equal(bytes.TrimPrefix(p.PrimaryLock, prefix), []byte{etcdrow.Fold})

	for _, m := range p.Mutations {
		put, primary := m.GetOp() == kvrpcpb.Op_Put, bytes.Equal(m.GetKey(), p.PrimaryLock)
		switch {
		case put && beginsHistory(bytes.TrimPrefix(m.Key, prefix), m.Value, int64(p.StartVersion)):
		case put && isUpgrade(bytes.TrimPrefix(m.Key, prefix), m.Value, int64(p.StartVersion)):
		case mayReserve && primary && put && bytes.HasPrefix(m.Value, []byte{etcdrow.FirstVersion}):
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
	case bytes.Equal(row, []byte{etcdrow.Fold}):
		_, valid := etcdrow.Parse(value, &revision, &ignored, &compacted)
		return valid && revision == emptyRevision && compacted == neverCompacted
	case bytes.Equal(row, []byte{etcdrow.History}):
		_, valid := etcdrow.Parse(value, &id)
		return valid && id == start
	case bytes.Equal(row, []byte{etcdrow.Turn}):
		rest, valid := etcdrow.Parse(value, &ignored, &ignored)
		return valid && len(rest) == 0
	case len(row) == etcdrow.JournalKeyBytes && row[0] == etcdrow.Journal:
		entry, _ := etcdrow.Parse(value, &ignored)
		_, valid := etcdrow.Parse(entry, &revision, &id)
		return valid && id == start
	}
	return false
}

// isUpgrade reports whether a row is an upgraded entry that names the start of its transaction.
// The commands of 0.6.0 write one when they create, import or restore a keyspace.
func isUpgrade(row, value []byte, start int64) bool {
	if len(row) != etcdrow.JournalKeyBytes || row[0] != etcdrow.Journal {
		return false
	}

	var parts, revision, history, named int64
	entry, _ := etcdrow.Parse(value, &parts)
	_, valid := etcdrow.Parse(entry, &revision, &history, &named)
	return valid && entry[0] >= etcdrow.UpgradedVersion && named == start
}
