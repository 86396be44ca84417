package admin

import (
	"context"
	"encoding/json"
	"net/http"
	"time"
)

// Backups lists the backups that jobs have reported, the newest first. The scheduler does not read
// their files, so a removed backup stays until the next report of a job with the same URL.
type Backups struct {
	Whole   []Backup `json:"whole"`   // of all keys
	Partial []Backup `json:"partial"` // of a keyspace or a prefix, or without the changes of raw keys

	// Checks has the last check of each location.
	Checks []BackupCheck `json:"checks"`
}

// BackupCheck is a result of flotilla backup check.
type BackupCheck struct {
	Location string    `json:"location"` // empty if the URL could not be opened
	Host     string    `json:"host"`
	Time     time.Time `json:"time"`            // of the report, by the scheduler's clock
	Fault    string    `json:"fault,omitempty"` // empty if the check has passed
}

// Backup is a full backup with the layers that follow it.
type Backup struct {
	ID   string    `json:"id"`
	Time time.Time `json:"time"` // of its newest data

	// Keyspace is set if the backup has only keys of that keyspace.
	Keyspace string `json:"keyspace,omitempty"`

	// Keys and Bytes are those of the full backup.
	Keys  uint64 `json:"keys"`
	Bytes uint64 `json:"bytes"`

	// Changes counts the changes in all layers. It is nil without layers, and if an earlier release has
	// written some of them.
	Changes *uint64 `json:"changes,omitempty"`

	// Restorable has the first and the last time of the newest periods that can be restored, in
	// order. It is empty for a raw cluster, and for a job of an earlier release.
	Restorable     [][2]time.Time `json:"restorable,omitempty"`
	OmittedPeriods int            `json:"omitted_periods,omitempty"`
}

// Backups returns the backups and the checks that jobs have reported.
func (c *Client) Backups(ctx context.Context) (*Backups, json.RawMessage, error) {
	return call[Backups](ctx, c, http.MethodGet, "flotilla/backups", nil)
}
