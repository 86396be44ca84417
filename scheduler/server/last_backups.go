package server

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/scheduler/health"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// maxBackupSkew is how far a job's clock may be ahead of the cluster's. Such a time is replaced by the
// cluster's, because a time in the future would hide the backups after it.
const maxBackupSkew = time.Minute

// validBackupID keeps an id small, and harmless on a terminal.
var validBackupID = regexp.MustCompile(`^[!-~]{1,128}$`)

// errInvalidBackupReport means that a report is rejected.
var errInvalidBackupReport = errors.New("invalid report of a backup")

// lastBackups keeps the newest backup of all keys, and the newest backup of a prefix, in the
// scheduler's storage.
//
// The reports are only shown to people and to monitoring. The scheduler decides nothing by them,
// and does not know where the files are. A job that finds them lost withdraws its report.
//
// Each term of a leader loads them again.
type lastBackups struct {
	kv  storage.KV
	log *slog.Logger

	mu     sync.Mutex
	newest map[string]storedBackup // by path; never ahead of the storage
}

// storedBackup is a backup with the revision of its record.
type storedBackup struct {
	health.Backup
	revision int64
}

// loadLastBackups reads the stored backups.
func loadLastBackups(ctx context.Context, kv storage.KV, log *slog.Logger) (*lastBackups, error) {
	r := &lastBackups{kv: kv, log: log, newest: make(map[string]storedBackup)}
	for _, path := range []string{storage.BackupPath, storage.PartialBackupPath} {
		if _, err := r.read(ctx, path); err != nil {
			return nil, err
		}
	}
	return r, nil
}

// read returns a stored backup, and remembers it. An invalid
// value counts as absent, because it is no reason for a cluster to have no leader.
func (r *lastBackups) read(ctx context.Context, path string) (storedBackup, error) {
	item, err := r.kv.Get(ctx, path)
	if item == nil || err != nil {
		return storedBackup{}, err
	}
	var b health.Backup
	if err := json.Unmarshal(item.Value, &b); err != nil {
		r.log.Warn("ignoring an invalid record of a backup", "path", path, "err", err)
		return storedBackup{revision: item.Revision}, nil
	}
	r.remember(path, storedBackup{b, item.Revision})
	return storedBackup{b, item.Revision}, nil
}

func (r *lastBackups) remember(path string, b storedBackup) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if b.revision > r.newest[path].revision {
		r.newest[path] = b
	}
}

// Add stores a report, given the time of a new timestamp and that of the scheduler's clock. A report
// that is older than the stored one changes nothing and is no error, because jobs may finish in any
// order.
func (r *lastBackups) Add(ctx context.Context, report extpb.BackupReport, changes *uint64, now, clock time.Time) error {
	switch {
	case !validBackupID.MatchString(report.ID):
		return fmt.Errorf("%w: its id must have 1 to 128 visible ASCII characters", errInvalidBackupReport)
	case report.Time.UnixMilli() <= 0:
		return fmt.Errorf("%w: it has no time", errInvalidBackupReport)
	case report.Time.Sub(now) > maxBackupSkew:
		return fmt.Errorf("%w: its time is %v ahead of the cluster's; check the clock of the backup job",
			errInvalidBackupReport, report.Time.Sub(now).Round(time.Second))
	case report.Time.After(now):
		report.Time = now
	}

	// Timestamps that are ahead of the clock stand still, so a backup with their time would not age.
	if inFuture(report.Time, clock) {
		report.Time = clock.Add(report.Time.Sub(now)).Truncate(time.Millisecond)
	}

	b := health.Backup{ID: report.ID, Time: report.Time.UTC(), Keys: report.Keys, Bytes: report.Bytes, Changes: changes}
	return r.store(ctx, backupPath(report), b, clock)
}

// Withdraw forgets a backup, unless another has been reported since.
func (r *lastBackups) Withdraw(ctx context.Context, report extpb.BackupReport) error {
	path := backupPath(report)
	for {
		last, err := r.read(ctx, path)
		if err != nil || last.ID == "" || last.ID != report.ID {
			return err
		}

		// The memory follows the storage even if the caller gives up.
		revision, err := r.kv.Commit(context.WithoutCancel(ctx), storage.Txn{
			If: []storage.Cond{{Key: path, Revision: last.revision}}, Then: []storage.Op{storage.Delete(path)},
		})
		if err == nil {
			r.log.Warn("the last backup can no longer be restored", "id", last.ID)
			r.remember(path, storedBackup{revision: revision})
		}
		if !errors.Is(err, storage.ErrConflict) {
			return err
		}
	}
}

func backupPath(report extpb.BackupReport) string {
	if report.Partial {
		return storage.PartialBackupPath
	}
	return storage.BackupPath
}

func inFuture(t, clock time.Time) bool { return t.Sub(clock) > maxBackupSkew }

// store compares with the storage and not with the memory, because a write whose caller has given
// up may still have taken effect.
func (r *lastBackups) store(ctx context.Context, path string, b health.Backup, clock time.Time) error {
	value, err := json.Marshal(b)
	if err != nil {
		return err
	}
	for {
		last, err := r.read(ctx, path)
		if err != nil || b.Time.Before(last.Time) && !inFuture(last.Time, clock) {
			return err
		}
		revision, err := r.kv.Commit(ctx, storage.Txn{
			If: []storage.Cond{{Key: path, Revision: last.revision}}, Then: []storage.Op{storage.Put(path, value)},
		})
		if err == nil {
			r.remember(path, storedBackup{b, revision})
		}
		if !errors.Is(err, storage.ErrConflict) {
			return err
		}
	}
}

// Show returns the newest backups with their ages. One that was recorded while the clock was ahead
// has no age, and any report replaces it.
func (r *lastBackups) Show(now time.Time) health.Backups {
	r.mu.Lock()
	defer r.mu.Unlock()
	show := func(path string) *health.Backup {
		b := r.newest[path]
		if b.ID == "" {
			return nil
		}
		if !inFuture(b.Time, now) {
			b.Age = max(0, now.Sub(b.Time)).Round(time.Second).String()
		}
		return &b.Backup
	}
	return health.Backups{Whole: show(storage.BackupPath), Partial: show(storage.PartialBackupPath)}
}
