package server

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/health"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// These limits keep a list small, because a continuous backup rewrites it several times a minute.
const (
	maxListedBackups = 32
	maxListedPeriods = 16
)

// backupList is the stored list of the backups of all keys, or that of the partial ones. They are
// apart, so that the user of one keyspace cannot displace the backups of the cluster.
type backupList struct {
	kv   storage.KV
	path string
}

type listedBackup struct {
	admin.Backup
	Destination string `json:"destination"`

	// Doubted hides a backup after another one at its destination was lost, until a job has seen it
	// again. All of them may have vanished together.
	Doubted bool `json:"doubted,omitempty"`
}

func (r *lastBackups) list(partial bool) backupList {
	if partial {
		return backupList{r.kv, storage.PartialBackupListPath}
	}
	return backupList{r.kv, storage.BackupListPath}
}

// add records a valid report with the JSON of its details, and forgets the backups that have left
// its destination.
func (l backupList) add(ctx context.Context, report extpb.BackupReport, details []byte) error {
	if len(details) == 0 {
		return nil
	}
	var d extpb.BackupDetails
	if err := json.Unmarshal(details, &d); err != nil || !validBackupID.MatchString(d.Destination) {
		return fmt.Errorf("%w: its details need a destination of 1 to 128 visible ASCII characters",
			errInvalidBackupReport)
	}
	if d.Keyspace != "" && !validBackupID.MatchString(d.Keyspace) {
		return fmt.Errorf("%w: %.100q is not the name of a keyspace", errInvalidBackupReport, d.Keyspace)
	}

	omitted := max(0, len(d.Restorable)-maxListedPeriods)
	added := listedBackup{Destination: d.Destination, Backup: admin.Backup{
		ID: report.ID, Time: report.Time, Keyspace: d.Keyspace, Keys: report.Keys, Bytes: report.Bytes,
		Restorable: d.Restorable[omitted:], OmittedPeriods: omitted, Changes: d.Changes,
	}}

	return l.change(ctx, func(old []listedBackup) []listedBackup {
		kept := []listedBackup{added}
		for _, b := range old {
			switch {
			case b.ID == added.ID:
			case slices.Contains(d.Present, b.ID):
				// A directory may be mounted at another path now, and only reports from there
				// will show that the backup was pruned.
				b.Destination, b.Doubted = d.Destination, false
				kept = append(kept, b)
			case b.Destination != d.Destination || len(d.Present) == 0:
				kept = append(kept, b)
			}
		}

		slices.SortStableFunc(kept, func(a, b listedBackup) int { return b.Time.Compare(a.Time) })
		return kept[:min(len(kept), maxListedBackups)]
	})
}

// withdraw forgets a backup, and doubts the others at its destination.
func (l backupList) withdraw(ctx context.Context, id string) error {
	return l.change(ctx, func(all []listedBackup) []listedBackup {
		lost := slices.IndexFunc(all, func(b listedBackup) bool { return b.ID == id })
		if lost < 0 {
			return all
		}

		for i := range all {
			if all[i].Destination == all[lost].Destination {
				all[i].Doubted = true
			}
		}
		return slices.Delete(all, lost, lost+1)
	})
}

// show returns the list. It adds the last backup, which may be nil, if that was reported without
// details.
func (l backupList) show(ctx context.Context, last *health.Backup) ([]admin.Backup, error) {
	all, _, err := l.read(ctx)
	if err != nil {
		return nil, err
	}

	shown := []admin.Backup{}
	if last != nil && !slices.ContainsFunc(all, func(b listedBackup) bool { return b.ID == last.ID }) {
		shown = append(shown, admin.Backup{ID: last.ID, Time: last.Time, Keys: last.Keys, Bytes: last.Bytes})
	}
	for _, b := range all {
		if !b.Doubted {
			shown = append(shown, b.Backup)
		}
	}
	return shown, nil
}

// read takes an invalid value for an empty list, which the next report replaces.
func (l backupList) read(ctx context.Context) (all []listedBackup, revision int64, err error) {
	item, err := l.kv.Get(ctx, l.path)
	if item == nil || err != nil {
		return nil, 0, err
	}
	if json.Unmarshal(item.Value, &all) != nil {
		return nil, item.Revision, nil
	}
	return all, item.Revision, nil
}

// change stores the result of edit, and begins again if another report has come between.
func (l backupList) change(ctx context.Context, edit func([]listedBackup) []listedBackup) error {
	for {
		all, revision, err := l.read(ctx)
		if err != nil {
			return err
		}
		all = edit(all)
		if revision == 0 && len(all) == 0 {
			return nil
		}

		value, err := json.Marshal(all)
		if err != nil {
			return err
		}

		_, err = l.kv.Commit(ctx, storage.Txn{
			If: []storage.Cond{{Key: l.path, Revision: revision}}, Then: []storage.Op{storage.Put(l.path, value)},
		})
		if !errors.Is(err, storage.ErrConflict) {
			return err
		}
	}
}
