package etcdstore

import (
	"context"
	"fmt"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"golang.org/x/sync/errgroup"

	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/request"
)

// importBytes is the size of one transaction of an import. A store takes 8 MiB of direct writes to
// an etcd keyspace at a time, and rejects further requests only after it has received them.
const importBytes = 7 << 20

// Import fills a keyspace with the keys and leases that an etcd has at one revision. No Store serves
// the keyspace until it has finished. An Import is not safe for concurrent use, or after an error.
//
// One transaction is written in the background, while the caller adds the rows of the next. So a call
// may return the error of an earlier call, and all calls should have the same context.
type Import struct {
	kv      *client.Client
	history client.Timestamp
	version byte      // of the keyspace
	began   time.Time // before the timestamp of history was taken
	leases  map[int64]bool
	newest  int64 // the highest revision of a key

	rows []client.Pair // not yet written
	size int

	writing errgroup.Group // has at most one goroutine, because the transactions would conflict
}

// BeginImport starts an import into a keyspace that is empty or has never been used. It also replaces
// an import that has not finished.
func BeginImport(ctx context.Context, kv *client.Client) (*Import, error) {
	i := &Import{kv: kv, began: time.Now(), leases: make(map[int64]bool), newest: emptyRevision}
	err := updateHistory(ctx, kv, func(tx *client.Tx, st *state) error {
		if err := checkImportable(ctx, kv, st); err != nil {
			return err
		}

		i.history, i.version = tx.StartTS(), st.version
		return beginFoldedHistory(tx, st, history{firstEvent: unfinished}, emptyRevision, neverCompacted)
	})
	if err != nil {
		return nil, err
	}

	if _, err := deleteRows(ctx, kv, i.history, rowKey(etcdrow.Lease), rowKey(etcdrow.Journal)); err != nil {
		return nil, err
	}
	return i, nil
}

// CheckImport returns the error that BeginImport would return, and changes no row. It locks one, so that
// the stores check the caller's permission to write.
func CheckImport(ctx context.Context, kv *client.Client) error {
	return updateHistory(ctx, kv, func(tx *client.Tx, st *state) error {
		if err := checkImportable(ctx, kv, st); err != nil {
			return err
		}
		_, _, err := tx.GetForUpdate(ctx, rowKey(etcdrow.History))
		return err
	})
}

func checkImportable(ctx context.Context, kv *client.Client, st *state) error {
	switch {
	case st.base.history.isUndoing():
		return errUndoing
	case st.revision == 0 || st.base.history.firstEvent == unfinished:
		return nil
	}
	return checkUnused(ctx, kv, st)
}

// CheckImportedKey returns an error if a key and its value do not fit a row. The error continues a
// sentence that begins with the key.
func CheckImportedKey(kv *mvccpb.KeyValue) error {
	switch {
	case len(kv.Key) > MaxKey:
		return fmt.Errorf("has %d bytes, but the limit is %d", len(kv.Key), MaxKey)
	case len(kv.Value) > MaxValue && len(encodeKeyValue(kv, etcdrow.FirstVersion)) > request.DefaultLimits().ValueBytes:
		return fmt.Errorf("has a value of %d bytes, but the limit is %d", len(kv.Value), MaxValue)
	}
	return nil
}

func checkUnused(ctx context.Context, kv *client.Client, st *state) error {
	used := st.revision != emptyRevision
	err := st.scan(ctx, kv, client.Prefix(rowKey(etcdrow.Lease)), func(_, _ []byte) (more bool) {
		used = true
		return false
	})
	if used {
		return errInUse
	}
	return err
}

// AddLease adds a lease, before any of its keys. The times are seconds. A lease that has none left
// ends soon after the import.
func (i *Import) AddLease(ctx context.Context, id, grantedTTL, remainingTTL int64) error {
	if i.leases[id] {
		return nil
	}
	i.leases[id] = true

	// etcd rounds the remaining time down. The scheduler's clock may be ahead of this machine's.
	now := max(time.Now().UnixMilli(), i.history.Time().Add(time.Since(i.began)).UnixMilli())
	l := lease{id: id, ttl: max(grantedTTL, minTTL)}
	if grantedTTL > 0 {
		l.deadline = now + 1000*(min(max(remainingTTL, 0), grantedTTL)+1)
	}

	i.add(leaseRow(id), l.encode())
	i.add(l.dueRow(), l.encode())
	return i.flushIfFull(ctx)
}

// AddKey adds a key with its revisions, its version and its lease.
func (i *Import) AddKey(ctx context.Context, kv *mvccpb.KeyValue) error {
	if err := CheckImportedKey(kv); err != nil {
		return fmt.Errorf("the key of revision %d %w", kv.ModRevision, err)
	}
	if kv.Lease != 0 && !i.leases[kv.Lease] {
		return fmt.Errorf("the key of revision %d has lease %x, which was not imported", kv.ModRevision, kv.Lease)
	}

	i.newest = max(i.newest, kv.ModRevision)
	i.add(keyRow(kv.Key), encodeKeyValue(kv, i.version))
	if kv.Lease != 0 {
		i.add(boundRow(kv.Lease, kv.Key), boundValue)
	}
	return i.flushIfFull(ctx)
}

func (i *Import) add(row, value []byte) {
	i.rows = append(i.rows, client.Pair{Key: row, Value: value})
	i.size += rowOverhead + len(row) + len(value)
}

func (i *Import) flushIfFull(ctx context.Context) error {
	if i.size < importBytes {
		return nil
	}
	return i.startWrite(ctx)
}

// startWrite waits for the previous transaction, and starts the next.
func (i *Import) startWrite(ctx context.Context) error {
	if err := i.writing.Wait(); err != nil {
		return err
	}

	rows := i.rows
	i.rows, i.size = nil, 0
	i.writing.Go(func() error { return i.write(ctx, rows) })
	return nil
}

// flush returns when all rows are written.
func (i *Import) flush(ctx context.Context) error {
	if err := i.startWrite(ctx); err != nil {
		return err
	}
	return i.writing.Wait()
}

// write also locks the history, so that it adds no rows after another import has begun.
func (i *Import) write(ctx context.Context, rows []client.Pair) error {
	return updateHistory(ctx, i.kv, func(tx *client.Tx, _ *state) error {
		err := expectHistory(ctx, tx.GetForUpdate, i.history)
		for _, r := range rows {
			if err == nil {
				err = tx.Put(r.Key, r.Value)
			}
		}
		return err
	})
}

// Finish lets stores serve the keyspace from the revision after that at which the keys were read.
// Earlier revisions are compacted.
func (i *Import) Finish(ctx context.Context, revision int64) error {
	if revision < i.newest {
		return fmt.Errorf("the import is of revision %d, but has a key of revision %d", revision, i.newest)
	}
	if err := i.flush(ctx); err != nil {
		return err
	}

	return updateHistory(ctx, i.kv, func(tx *client.Tx, st *state) error {
		if st.base.history.id != i.history {
			return errOtherHistory
		}

		// Clients such as Patroni watch from the current revision. The events of etcd's last one were
		// not imported, so the history begins with the next, which has none.
		first := revision + 1
		h := history{firstEvent: first, origin: originOf(tx, first)}
		return beginFoldedHistory(tx, st, h, first, first)
	})
}
