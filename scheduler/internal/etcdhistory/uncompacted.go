package etcdhistory

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/client"
)

// partBytes is the end of a journal's key, which numbers the rows of one entry.
const partBytes = 8

var errUnreadable = errors.New("its journal is damaged, or has the format of a later release")

// Uncompacted returns the oldest time that reads from the compacted revision on need, or 0 if
// nothing is compacted. tx belongs to a client of all keyspaces.
//
// A gateway reads an old revision in the snapshot that is named by the entry with the next
// revision. Later entries name later snapshots. Watches read the entries at the present time.
func Uncompacted(ctx context.Context, tx *client.Tx, id uint32) (uint64, error) {
	fold, _, err := tx.Get(ctx, append(keyspace.Txn.Prefix(id), etcdrow.Fold))
	if err != nil {
		return 0, err
	}

	// The row has no numbers during a restore.
	var ignored, compacted int64
	if _, valid := etcdrow.Parse(fold, &ignored, &ignored, &compacted); !valid || compacted <= 0 {
		return 0, nil
	}

	row, err := lastEntryBelow(ctx, tx, id, compacted+1)
	if row == nil || err != nil {
		return 0, err
	}

	var revision, snapshot int64
	entry, _ := etcdrow.Parse(row, &ignored)
	if _, valid := etcdrow.Parse(entry, &revision, &ignored, &snapshot); !valid {
		return 0, errUnreadable
	}
	if revision <= compacted { // the compacted revision is the present one
		return uint64(tx.StartTS()), nil
	}
	return uint64(snapshot), nil
}

// lastEntryBelow returns the first row of the last entry that begins below a revision, or nil.
// That entry has the revision, if any has it.
func lastEntryBelow(ctx context.Context, tx *client.Tx, id uint32, revision int64) (value []byte, _ error) {
	from := append(keyspace.Txn.Prefix(id), etcdrow.Journal)
	to := binary.BigEndian.AppendUint64(slices.Clone(from), uint64(revision))

	for row, err := range tx.Range(ctx, client.Scan{From: from, To: to, Reverse: true, KeyOnly: true, Limit: 1}) {
		if err != nil {
			return nil, err
		}
		if len(row.Key) < len(to)+partBytes {
			return nil, errUnreadable
		}

		first := slices.Clone(row.Key)
		clear(first[len(first)-partBytes:])
		if value, _, err = tx.Get(ctx, first); err != nil {
			return nil, err
		}
	}
	return value, nil
}
