package undo

import (
	"context"
	"fmt"
	"time"

	"github.com/flotillakv/flotilla/backup"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/etcd/etcdstore"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/scanopts"
	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/kind"
)

const (
	backupAdvice = "--from-backup with the URL of a backup, or a later --at"
	rawAdvice    = "flotilla restore into an empty keyspace or prefix; see docs/reference/raw-keys.md#back-up-and-restore-raw-keys"
)

var errRaw = command.NotMet("raw keys have no versions, so an undo could not tell which of them clients write meanwhile")

// historyEnded is the error for a time before a recovery or a promotion. It matches client.ErrTooOld.
type historyEnded struct {
	recovery  client.Timestamp
	promotion bool
}

func (e historyEnded) Error() string {
	if e.promotion {
		return "this cluster was a standby, so its history begins with its promotion at " + command.WallTime(e.recovery.Time())
	}
	return "these keys may have lost versions in a recovery, so their history begins at " + command.WallTime(e.recovery.Time())
}

func (historyEnded) Unwrap() error { return client.ErrTooOld }

// checkTarget sets j.keyspace, and rejects the keys that cannot be put back.
func (j *Job) checkTarget(ctx context.Context) error {
	if err := command.CheckServing(ctx, j.cluster.Scheduler); err != nil {
		return err
	}

	own, err := j.cluster.KV.Keyspace(ctx)
	if err != nil {
		return err
	}
	if j.catalog, err = j.cluster.Scheduler.Catalog(ctx); err != nil {
		return err
	}
	if own.Name != "" {
		k := j.catalog.WithID(own.ID)
		if k == nil {
			return command.NotFound("keyspace " + own.Name)
		}
		j.keyspace = *k
	}

	switch is, _, err := command.KindOf(ctx, j.cluster.Scheduler); {
	case err != nil:
		return err
	case is == kind.Raw || own.Kind == kind.Raw:
		return command.Advise(errRaw, rawAdvice)
	case is != kind.Transactional:
		return command.Advise(command.NotMet("the cluster has never had a key"), "flotilla restore")
	case j.keyspace.DropAt != 0:
		return command.Advise(command.NotMet("keyspace "+own.Name+" is dropped"), "flotilla keyspace enable, which undoes the drop")
	case j.Etcd():
		return j.checkEtcd(ctx)
	case own.V2 && own.Kind == "" && !j.o.Txn && !j.o.Abandon:
		return j.checkNoRawKeys(ctx)
	}
	return nil
}

func (j *Job) checkNoRawKeys(ctx context.Context) error {
	from, to := client.PrefixRange(j.o.Prefix)
	switch raw, err := j.cluster.KV.Scan(ctx, client.Scan{From: from, To: to, Limit: 1, KeyOnly: true}); {
	case err != nil:
		return err
	case len(raw) > 0:
		return command.Advise(errRaw, "--txn for only the transactional keys, or "+rawAdvice)
	}

	j.notef("only transactional keys go back; if keyspace %s had raw keys, they need flotilla restore", j.keyspace.Name)
	return nil
}

// prepare chooses the two snapshots, and opens them.
func (j *Job) prepare(ctx context.Context) error {
	if err := j.choosePlan(ctx); err != nil {
		return err
	}
	if err := j.takeHold(ctx); err != nil {
		return err
	}

	// This follows the hold, which keeps the safe points from passing the time afterwards.
	if err := bulk.Retry(ctx, func() error { return j.checkHistory(ctx) }); err != nil {
		return err
	}

	earlier := j.rowsAt(j.At)
	if j.o.URL != "" {
		if err := j.openBackup(ctx); err != nil {
			return err
		}
		earlier = j.backup.Entries
	}
	if j.Etcd() {
		return j.openEtcd(ctx, earlier)
	}

	from, to := client.PrefixRange(j.o.Prefix)
	j.earlier = func(ctx context.Context) entries { return earlier(ctx, from, to) }
	j.previewed = func(ctx context.Context) entries { return j.rowsAt(j.Previewed)(ctx, from, to) }
	return nil
}

// checkHistory rejects a time of which the cluster would show too few keys, or soon none.
func (j *Job) checkHistory(ctx context.Context) error {
	created := int64(j.cluster.Scheduler.ClusterID() >> 32) // as in PD, the id begins with Unix seconds
	switch k := &j.keyspace; {
	case j.oldest().Time().Unix() < created && created <= j.Previewed.Time().Unix():
		return command.Advise(command.NotMet("the cluster was created after that time"), backupAdvice)
	case k.V2() && j.oldest().Time().Unix() < k.CreatedAt:
		return command.Advise(command.NotMet("keyspace "+k.Name+" was created after that time"), backupAdvice)
	case j.oldest() < j.recoveredAt():
		return historyEnded{recovery: j.recoveredAt(), promotion: uint64(j.recoveredAt()) == j.catalog.Standby.Promoted}
	}

	_, points, err := j.cluster.Scheduler.CollectPoints(ctx)
	if err != nil {
		return err
	}
	for _, k := range j.catalog.Keyspaces {
		if uint64(j.oldest()) < points[k.ID] && j.reads(&k) {
			return fmt.Errorf("keyspace %s has a shorter history than the cluster: %w", k.Name, client.ErrTooOld)
		}
	}
	return nil
}

// recoveredAt returns the time of the last recovery that may have lost writes of the job's keys, or 0.
func (j *Job) recoveredAt() client.Timestamp {
	if j.keyspace.Name == "" {
		return client.Timestamp(j.catalog.HistoryFrom)
	}
	return client.Timestamp(max(j.keyspace.HistoryFrom, j.keyspace.RecoveredAt))
}

func (j *Job) reads(k *keyspace.Keyspace) bool {
	if j.keyspace.Name != "" {
		return k.ID == j.keyspace.ID
	}
	return !k.V2() && keyspace.PrefixRange(k.Prefix).Overlaps(keyspace.PrefixRange(j.o.Prefix))
}

func (j *Job) openBackup(ctx context.Context) (err error) {
	o := backup.SnapshotOptions{
		Options: j.o.Options, ID: j.Backup, AtTimestamp: uint64(j.At), Identities: j.o.Identities,
		Keyspace: j.keyspace.Name, Prefix: j.o.Prefix,
	}
	o.StateDir = j.journal.Dir()
	if !j.isRecorded() {
		timestamp, wall := j.o.At.Absolute(time.Now())
		o.ID, o.AtTimestamp, o.At = j.o.BackupID, uint64(timestamp), wall
	}

	if j.backup, err = backup.OpenSnapshot(ctx, j.o.URL, o); err != nil {
		return err
	}
	j.Backup, j.At = j.backup.Backup.ID, client.Timestamp(j.backup.Timestamp)

	if j.backup.Etcd != j.Etcd() {
		return command.Advise(command.NotMet("only one of the backup's keyspace and the cluster's is for etcd's API"),
			"flotilla restore into another keyspace")
	}
	if id := j.backup.Backup.ClusterID; id != j.cluster.Scheduler.ClusterID() {
		j.notef("warning: backup %s is of another cluster, %d", j.Backup, id)
	}
	if recovery := j.recoveredAt(); recovery != 0 && recovery < j.At && !j.o.At.Given() {
		j.notef("the backup's latest moment follows the recovery at %s: the writes that were lost then need an earlier --at",
			command.WallTime(recovery.Time()))
	}
	return nil
}

// rowsAt reads a snapshot of the cluster. It fails where a range was deleted since.
func (j *Job) rowsAt(at client.Timestamp) etcdstore.Rows {
	return func(ctx context.Context, from, to []byte) entries {
		guarded := &scanopts.Options{OnPage: bulk.CheckPage}
		return func(yield func(client.Entry, error) bool) {
			for row, err := range j.cluster.RowsWith(ctx, at, from, to, guarded) {
				if !yield(client.Entry{Key: row.Key, Value: row.Value, Deadline: row.Expiry()}, err) {
					return
				}
			}
		}
	}
}
