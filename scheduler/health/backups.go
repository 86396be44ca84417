package health

import "time"

// Backups holds the newest backups that have succeeded. They are kept apart, so that a backup of a
// prefix does not hide the age of the last whole one.
type Backups struct {
	Whole   *Backup `json:"whole,omitempty"`   // of all keys
	Partial *Backup `json:"partial,omitempty"` // of a prefix
}

// Backup describes a backup as its job has reported it.
type Backup struct {
	ID    string    `json:"id"`
	Time  time.Time `json:"time"` // the moment that the data shows
	Keys  uint64    `json:"keys"`
	Bytes uint64    `json:"bytes"`
	Age   string    `json:"age,omitempty"` // by the scheduler's clock, such as "3h2m5s"; empty if Time is in the future

	// Keys and Bytes are those of the full backup, and Changes counts the changes in the layers after
	// it. It is nil without layers, and if an earlier release has written some of them.
	Changes *uint64 `json:"changes,omitempty"`
}
