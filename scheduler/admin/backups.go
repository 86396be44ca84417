package admin

import "time"

// Backups lists the backups that jobs have reported, the newest first. The scheduler does not read
// their files, so a removed backup stays until the next report of a job with the same URL.
type Backups struct {
	Whole   []Backup `json:"whole"`   // of all keys
	Partial []Backup `json:"partial"` // of a keyspace or a prefix, or without the changes of raw keys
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

	// Restorable has the first and the last time of the newest periods that can be restored, in
	// order. It is empty for a raw cluster, and for a job of an earlier release.
	Restorable     [][2]time.Time `json:"restorable,omitempty"`
	OmittedPeriods int            `json:"omitted_periods,omitempty"`
}
