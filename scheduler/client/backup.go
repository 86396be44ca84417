package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/internal/feature"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/internal/pb/schedulerpb"
	"github.com/flotillakv/flotilla/internal/phrase"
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

	// Changes counts the changes in all layers of a chain. It is nil if they are unknown.
	Changes *uint64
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
	if mistakenForReport(err) {
		return errors.New("the scheduler's release cannot withdraw the report of a backup; upgrade it")
	}
	return err
}

// BackupCheck is the result of a check of the backups at one URL. Every user of the cluster can
// read it.
type BackupCheck struct {
	Location string // the URL without secrets; empty if it could not be opened
	Host     string // on which the check has run
	Fault    string // empty if the check has passed
	Forget   bool   // the backups are no longer checked, so the scheduler deletes their result
}

// ReportBackupCheck replaces the result that the scheduler has for a location. The error matches
// [errors.ErrUnsupported] if the scheduler's release keeps no such results.
func (c *Client) ReportBackupCheck(ctx context.Context, check BackupCheck) error {
	encoded, err := json.Marshal(extpb.BackupCheck(check))
	if err != nil {
		return err
	}

	var args extpb.GetClusterConfigRequestFields
	args.AddLevel(feature.Newest) // otherwise an earlier scheduler asks for an upgrade of this program
	args.AddBackupCheck(encoded)
	_, err = c.agree(ctx, schedulerpb.SchedulerClient.ReportBackup, args)
	if mistakenForReport(err) {
		return fmt.Errorf("%w: the scheduler's release does not record checks of backups; upgrade it", errors.ErrUnsupported)
	}
	return err
}

// mistakenForReport reports whether a scheduler of an earlier release has taken a request for the
// report of a backup. Only the text shows that, because Refused has no code of gRPC.
func mistakenForReport(err error) bool {
	refused, is := errors.AsType[*Refused](err)
	return is && strings.HasPrefix(refused.Why, phrase.InvalidBackupReport)
}
