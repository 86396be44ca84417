package backup

import (
	"context"

	"github.com/flotillakv/flotilla/backup/internal/layer"
	"github.com/flotillakv/flotilla/kv/client"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

// report tells the scheduler that a backup can restore the keys of some time.
func (c *creation) report(ctx context.Context, i Info, at client.Timestamp, lacksKeys bool) {
	report := scheduler.BackupReport{ID: i.ID, Time: at.Time().UTC(), Partial: lacksKeys || !c.whole(), Keys: i.Keys, Bytes: i.Bytes}
	if err := c.Scheduler.ReportBackup(ctx, report); err != nil && ctx.Err() == nil {
		c.notef("the backup is complete, but the scheduler has not recorded it: %v", err)
	}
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
		c.report(ctx, c.full.Info, client.Timestamp(m.UpTo), lacksRawKeys)
	}
}
