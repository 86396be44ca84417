package lastbackup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/internal/backupreport"
	"github.com/flotillakv/flotilla/scheduler/health"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// maxSkew is how far a job's clock may be ahead of the cluster's. Such a time is replaced by the
// cluster's, because a time in the future would hide the backups after it.
const maxSkew = time.Minute

// validID keeps an id small, and harmless on a terminal.
var validID = regexp.MustCompile(`^[!-~]{1,128}$`)

// ErrInvalid means that a report is rejected.
var ErrInvalid = errors.New("invalid report of a backup")

// Record holds the newest backups during one term of a leader.
type Record struct {
	kv  storage.KV
	log *slog.Logger

	mu     sync.Mutex
	newest map[string]stored // by path; never ahead of the storage
}

// stored is a backup with the revision of its record.
type stored struct {
	health.Backup
	revision int64
}

// Load reads the stored backups.
func Load(ctx context.Context, kv storage.KV, log *slog.Logger) (*Record, error) {
	r := &Record{kv: kv, log: log, newest: make(map[string]stored)}
	for _, path := range []string{storage.BackupPath, storage.PartialBackupPath} {
		if _, err := r.read(ctx, path); err != nil {
			return nil, err
		}
	}
	return r, nil
}

// read returns a stored backup, and remembers it. An invalid
// value counts as absent, because it is no reason for a cluster to have no leader.
func (r *Record) read(ctx context.Context, path string) (stored, error) {
	item, err := r.kv.Get(ctx, path)
	if item == nil || err != nil {
		return stored{}, err
	}
	var b health.Backup
	if err := json.Unmarshal(item.Value, &b); err != nil {
		r.log.Warn("ignoring an invalid record of a backup", "path", path, "err", err)
		return stored{revision: item.Revision}, nil
	}
	r.remember(path, stored{b, item.Revision})
	return stored{b, item.Revision}, nil
}

func (r *Record) remember(path string, b stored) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if b.revision > r.newest[path].revision {
		r.newest[path] = b
	}
}

// Add stores a report, given the time of a new timestamp and that of the scheduler's clock. A report
// that is older than the stored one changes nothing and is no error, because jobs may finish in any
// order.
func (r *Record) Add(ctx context.Context, report backupreport.Report, now, clock time.Time) error {
	switch {
	case !validID.MatchString(report.ID):
		return fmt.Errorf("%w: its id must have 1 to 128 visible ASCII characters", ErrInvalid)
	case report.Time.UnixMilli() <= 0:
		return fmt.Errorf("%w: it has no time", ErrInvalid)
	case report.Time.Sub(now) > maxSkew:
		return fmt.Errorf("%w: its time is %v ahead of the cluster's; check the clock of the backup job",
			ErrInvalid, report.Time.Sub(now).Round(time.Second))
	case report.Time.After(now):
		report.Time = now
	}

	// Timestamps that are ahead of the clock stand still, so a backup with their time would not age.
	if inFuture(report.Time, clock) {
		report.Time = clock.Add(report.Time.Sub(now)).Truncate(time.Millisecond)
	}

	return r.store(ctx, pathOf(report), health.Backup{ID: report.ID, Time: report.Time.UTC(), Keys: report.Keys, Bytes: report.Bytes}, clock)
}

// Withdraw forgets a backup, unless another has been reported since.
func (r *Record) Withdraw(ctx context.Context, report backupreport.Report) error {
	path := pathOf(report)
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
			r.remember(path, stored{revision: revision})
		}
		if !errors.Is(err, storage.ErrConflict) {
			return err
		}
	}
}

func pathOf(report backupreport.Report) string {
	if report.Partial {
		return storage.PartialBackupPath
	}
	return storage.BackupPath
}

func inFuture(t, clock time.Time) bool { return t.Sub(clock) > maxSkew }

// store compares with the storage and not with the memory, because a write whose caller has given
// up may still have taken effect.
func (r *Record) store(ctx context.Context, path string, b health.Backup, clock time.Time) error {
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
			r.remember(path, stored{b, revision})
		}
		if !errors.Is(err, storage.ErrConflict) {
			return err
		}
	}
}

// Show returns the newest backups with their ages. One that was recorded while the clock was ahead
// has no age, and any report replaces it.
func (r *Record) Show(now time.Time) health.Backups {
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
