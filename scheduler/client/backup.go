package client

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/extpb"
	"github.com/flotillakv/flotilla/internal/feature"
	"github.com/flotillakv/flotilla/internal/schedulerpb"
)

// BackupReport describes a backup that has succeeded.
type BackupReport struct {
	ID          string    // at most 128 visible ASCII characters
	Time        time.Time // the moment that the data shows
	Partial     bool      // the backup has only the keys with a prefix
	Keys, Bytes uint64
}

// BackupDetails lets the scheduler list a backup beside the earlier ones.
type BackupDetails struct {
	// Destination is equal for all backups at one URL. It has 1 to 128 visible ASCII characters.
	Destination string

	// Keyspace is set if the backup has only keys of that keyspace.
	Keyspace string

	// Present has the ids of the backups at that URL, and the scheduler forgets its other ones. It is
	// empty if they are unknown.
	Present []string

	// Restorable has the first and the last time of each period that can be restored, in order.
	Restorable [][2]time.Time
}

// ReportBackup tells the scheduler about a backup, so that its status and metrics show the age of
// the last one. It does nothing if the scheduler's release does not keep such reports, or if
// a newer backup was reported.
func (c *Client) ReportBackup(ctx context.Context, r BackupReport) error {
	args := extpb.BackupReport(r).Fields()
	args.AddLevel(feature.Newest)
	_, err := c.agree(ctx, schedulerpb.SchedulerClient.ReportBackup, args)
	return err
}

// ReportBackupDetails is like ReportBackup, and also updates the scheduler's list of backups.
func (c *Client) ReportBackupDetails(ctx context.Context, r BackupReport, d BackupDetails) error {
	details, err := json.Marshal(extpb.BackupDetails(d))
	if err != nil {
		return err
	}

	args := extpb.BackupReport(r).Fields()
	args.AddLevel(feature.Newest)
	args.AddBackupDetails(details)
	_, err = c.agree(ctx, schedulerpb.SchedulerClient.ReportBackup, args)
	return err
}

// WithdrawBackup takes back the report of a backup that can no longer be restored. It does nothing
// if another backup was reported since. A scheduler of release 0.3.0 rejects it.
func (c *Client) WithdrawBackup(ctx context.Context, id string, partial bool) error {
	_, err := c.agree(ctx, schedulerpb.SchedulerClient.ReportBackup, extpb.BackupWithdrawal(id, partial))
	if status.Code(err) == codes.InvalidArgument {
		return errors.New("the scheduler's release cannot withdraw the report of a backup; upgrade it")
	}
	return err
}
