package etcdstore

import (
	"bytes"
	"context"
	"errors"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/kv/client"
)

const (
	trimTick = 2 * time.Second
	trimRows = 1024 // in one transaction
)

// trimmer compacts old revisions, and deletes the entries that nothing needs any more.
type trimmer struct {
	*Store
	history client.Timestamp

	// The two ranges of trim are empty below these rows. A scan there would pass many deleted rows.
	before, after []byte

	done checkpoint // the base of the last step that has succeeded

	lastCompaction time.Time // by the cluster's clock
}

func (t *trimmer) step(ctx context.Context, st *state) error {
	t.past.dropUnused()
	if !t.writesItself() || st.base.at == t.done.at {
		return nil
	}

	err := t.compactOld(ctx, st)
	if st.base.history != t.done.history || st.base.folded != t.done.folded {
		err = errors.Join(err, t.trim(ctx, st))
	}
	if err == nil {
		t.done = st.base
	}
	return err
}

// compactOld compacts up to the revision of three quarters of gc.life-time ago. Reads of old revisions
// need the snapshots of their time, and a compaction never holds back garbage collection.
func (t *trimmer) compactOld(ctx context.Context, st *state) error {
	if st.compacted == st.revision {
		return nil
	}
	kept := t.lifeTime() / 4 * 3
	then := client.TimestampOf(st.base.at.Time().Add(-kept))
	if kept <= 0 || then <= st.base.history.id {
		return nil
	}

	var old checkpoint
	err := t.kv.ViewWith(ctx, client.ViewOptions{At: then}, func(tx *client.Tx) (err error) {
		old, err = readCheckpoint(ctx, tx)
		return err
	})
	if err == nil && old.history == st.base.history && old.folded.revision > st.compacted {
		err = t.compactWithSummary(ctx, st, old.folded.revision)
	}

	// The snapshot is gone if the setting was raised recently.
	if errors.Is(err, client.ErrTooOld) || errors.Is(err, errNoHistory) || errors.Is(err, rpctypes.ErrGRPCCompacted) {
		return nil
	}
	return err
}

// trim deletes the entries before the one that has the compacted revision, at which a watch may still
// start. It also deletes those after it, up to the next revision: renewals of leases would otherwise
// fill a keyspace whose keys do not change.
//
// It keeps the entries that the base lacks, and always the last one.
func (t *trimmer) trim(ctx context.Context, st *state) error {
	if t.history != st.base.history.id {
		t.history, t.before, t.after = st.base.history.id, nil, nil
	}

	// The base's own compacted revision is folded. It is also old enough for other stores to have it.
	compacted := st.base.compacted
	if compacted <= 0 {
		return nil
	}

	var kept, next position
	err := t.kv.ViewWith(ctx, client.ViewOptions{At: st.base.at}, func(tx *client.Tx) (err error) {
		journal := journalReader{tx: tx}
		if kept, err = journal.find(ctx, compacted); err == nil {
			next, err = journal.find(ctx, compacted+1)
		}
		return err
	})
	if err != nil {
		return err
	}
	next.index = min(next.index, st.base.folded.index)

	if err := t.deleteOnce(ctx, &t.before, rowKey(etcdrow.Journal), journalRow(kept)); err != nil {
		return err
	}
	return t.deleteOnce(ctx, &t.after, rowKey(etcdrow.Journal, compacted), journalRow(next))
}

// deleteOnce deletes the rows in [from, to) that are not below done, and advances done.
func (t *trimmer) deleteOnce(ctx context.Context, done *[]byte, from, to []byte) (err error) {
	if bytes.Compare(*done, from) < 0 {
		*done = from
	}
	*done, err = deleteRows(ctx, t.kv, t.history, *done, to)
	return err
}

// deleteRows deletes the rows in [from, to) in several transactions, as long as the keyspace has the
// given history. It returns the row at which it has stopped.
func deleteRows(ctx context.Context, kv *client.Client, history client.Timestamp, from, to []byte) ([]byte, error) {
	for bytes.Compare(from, to) < 0 {
		var next []byte
		err := kv.UpdateWith(ctx, snapshotIsolation, func(tx *client.Tx) error {
			next = to
			rows := 0
			for row, err := range tx.Range(ctx, client.Scan{From: from, To: to, KeyOnly: true, Limit: trimRows}) {
				if err == nil {
					err = tx.Delete(row.Key)
				}
				if err != nil {
					return err
				}

				rows++
				if rows == trimRows {
					next = base.NextKey(row.Key)
				}
			}
			return expectHistory(ctx, tx.Get, history)
		})
		if err != nil {
			return from, err
		}
		from = next
	}
	return from, nil
}
