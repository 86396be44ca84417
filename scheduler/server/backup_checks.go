package server

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/internal/display"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

const maxBackupChecks = 16

// backupChecks keeps the last result of flotilla backup check for each location, so that the success
// of one job does not hide the failure of another. Each term of a leader loads them again.
type backupChecks struct {
	kv storage.KV

	writing sync.Mutex
	stored  atomic.Pointer[[]admin.BackupCheck] // the newest first
}

// loadBackupChecks takes an invalid value for an empty list, because it is no reason for a cluster to
// have no leader.
func loadBackupChecks(ctx context.Context, kv storage.KV) (*backupChecks, error) {
	item, err := kv.Get(ctx, storage.BackupChecksPath)
	if err != nil {
		return nil, err
	}

	var all []admin.BackupCheck
	if item == nil || json.Unmarshal(item.Value, &all) != nil {
		all = []admin.BackupCheck{}
	}
	c := &backupChecks{kv: kv}
	c.stored.Store(&all)
	return c, nil
}

// show returns a list that the caller must not change.
func (c *backupChecks) show() []admin.BackupCheck { return *c.stored.Load() }

// add stores the JSON of an extpb.BackupCheck.
func (c *backupChecks) add(ctx context.Context, encoded []byte, now time.Time) error {
	var report extpb.BackupCheck
	if err := json.Unmarshal(encoded, &report); err != nil {
		return fmt.Errorf("%w: %w", errInvalidBackupReport, err)
	}

	c.writing.Lock()
	defer c.writing.Unlock()
	all := withCheck(c.show(), report, now)
	value, err := json.Marshal(all)
	if err != nil {
		return err
	}

	// The memory follows the storage even if the caller gives up.
	put := storage.Txn{Then: []storage.Op{storage.Put(storage.BackupChecksPath, value)}}
	if _, err := c.kv.Commit(context.WithoutCancel(ctx), put); err != nil {
		return err
	}
	c.stored.Store(&all)
	return nil
}

// withCheck returns a new list, in which a report replaces the result of its location.
func withCheck(old []admin.BackupCheck, report extpb.BackupCheck, now time.Time) []admin.BackupCheck {
	added := admin.BackupCheck{
		Location: display.Line(report.Location), Host: display.Line(report.Host),
		Fault: display.Line(report.Fault), Time: now.UTC(),
	}

	// A URL that could not be opened has no location, so any later report replaces its result.
	all := slices.DeleteFunc(slices.Clone(old), func(c admin.BackupCheck) bool {
		return c.Location == added.Location || c.Location == ""
	})
	if report.Forget {
		return all
	}

	if len(all) >= maxBackupChecks {
		dropped := len(all) - 1
		for i := range all {
			if all[i].Fault == "" { // the oldest success goes before any failure
				dropped = i
			}
		}
		all = slices.Delete(all, dropped, dropped+1)
	}
	return slices.Insert(all, 0, added)
}
