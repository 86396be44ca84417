package backup

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"time"

	"github.com/flotillakv/flotilla/backup/internal/bucket"
	"github.com/flotillakv/flotilla/backup/internal/layer"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/kind"
)

const (
	// maxReportedIDs keeps a report small. The scheduler lists far fewer backups.
	maxReportedIDs = 1024

	// reportListTimeout keeps a slow destination from delaying a report for long.
	reportListTimeout = 5 * time.Second
)

// report tells the scheduler that a backup can restore the keys at the end of a layer.
func (c *creation) report(ctx context.Context, i Info, last *layer.Manifest, lacksKeys bool) {
	at := client.Timestamp(last.UpTo)
	report := extpb.BackupReport{ID: i.ID, Time: at.Time().UTC(), Partial: lacksKeys || !c.whole(), Keys: i.Keys, Bytes: i.Bytes}
	details := c.details(ctx, i, at, last.Gaps)
	details.Changes = last.ChainChanges
	if err := c.Scheduler.ReportBackupDetails(ctx, report, details); err != nil && ctx.Err() == nil {
		c.notef("the backup is complete, but the scheduler has not recorded it: %v", err)
	}
}

// details returns the times that a backup can restore, and the backups that are still beside it.
// Prune needs no cluster, so only this tells the scheduler what was removed.
func (c *creation) details(ctx context.Context, i Info, end client.Timestamp, gaps layer.Gaps) extpb.BackupDetails {
	url := sha256.Sum256([]byte(c.bucket.String()))
	d := extpb.BackupDetails{Destination: hex.EncodeToString(url[:8]), Keyspace: i.Keyspace}
	if i.Kind != kind.Raw {
		for from, to := range gaps.Around(i.Timestamp, uint64(end)) {
			d.Restorable = append(d.Restorable, [2]time.Time{timeOf(from), timeOf(to)})
		}
	}

	ctx, cancel := context.WithTimeout(ctx, reportListTimeout)
	defer cancel()
	if ids, err := listIDs(ctx, c.bucket); err == nil { // otherwise a later report has them
		d.Present = ids[max(0, len(ids)-maxReportedIDs):]
	}
	return d
}

// withdraw tells the scheduler that a backup can no longer restore what was reported.
func (c *creation) withdraw(ctx context.Context, id string) {
	// A chain of all keys is reported as partial too, once its layers lack raw keys.
	err := c.Scheduler.WithdrawBackup(ctx, id, true)
	if err == nil && c.whole() {
		err = c.Scheduler.WithdrawBackup(ctx, id, false)
	}
	if err != nil && ctx.Err() == nil {
		c.notef("flotilla status may still count backup %s: %v", id, err)
	}
}

// reportLayer reports the end of a layer, unless it lies in a gap.
func (c *chainWriter) reportLayer(ctx context.Context, m *layer.Manifest, lacksRawKeys bool) {
	if !m.Gaps.Contains(m.UpTo) {
		c.report(ctx, c.full.Info, m, lacksRawKeys)
	}
}

// Location returns the form of a URL that messages show. It has no secrets, and a path is absolute.
func Location(ctx context.Context, url string) (string, error) {
	b, err := bucket.Open(ctx, url)
	if err != nil {
		return "", err
	}
	return b.String(), nil
}
