package client

import (
	"context"
	"encoding/json"

	"github.com/flotillakv/flotilla/internal/feature"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/internal/pb/schedulerpb"
)

// ReportBackup tells the scheduler about a backup, so that its status and metrics show the age of
// the last one. It does nothing with PD, or if a newer backup was reported.
func (c *Client) ReportBackup(ctx context.Context, r extpb.BackupReport) error {
	args := r.Fields()
	args.AddLevel(feature.Newest)
	_, err := c.agree(ctx, schedulerpb.SchedulerClient.ReportBackup, args)
	return err
}

// ReportBackupDetails is like ReportBackup, and also updates the scheduler's list of backups.
func (c *Client) ReportBackupDetails(ctx context.Context, r extpb.BackupReport, d extpb.BackupDetails) error {
	details, err := json.Marshal(d)
	if err != nil {
		return err
	}

	args := r.Fields()
	args.AddLevel(feature.Newest)
	args.AddBackupDetails(details)
	_, err = c.agree(ctx, schedulerpb.SchedulerClient.ReportBackup, args)
	return err
}

// WithdrawBackup takes back the report of a backup that can no longer be restored. It does nothing
// if another backup was reported since.
func (c *Client) WithdrawBackup(ctx context.Context, id string, partial bool) error {
	_, err := c.agree(ctx, schedulerpb.SchedulerClient.ReportBackup, extpb.BackupWithdrawal(id, partial))
	return err
}

// ReportBackupCheck replaces the result that the scheduler has for a location.
func (c *Client) ReportBackupCheck(ctx context.Context, check extpb.BackupCheck) error {
	encoded, err := json.Marshal(check)
	if err != nil {
		return err
	}

	var args extpb.GetClusterConfigRequestFields
	args.AddLevel(feature.Newest)
	args.AddBackupCheck(encoded)
	_, err = c.agree(ctx, schedulerpb.SchedulerClient.ReportBackup, args)
	return err
}
