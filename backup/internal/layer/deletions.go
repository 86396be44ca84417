package layer

import (
	"bytes"
	"context"

	"github.com/flotillakv/flotilla/internal/keyspace"
)

// Deletions is the smallest range that covers some deletions of ranges.
type Deletions struct {
	keyspace.Range
	At uint64 // the time of the last; 0 if there is none
}

// Include adds a deletion.
func (d *Deletions) Include(keys keyspace.Range, at uint64) {
	if d.At == 0 || bytes.Compare(keys.Start, d.Start) < 0 {
		d.Start = bytes.Clone(keys.Start)
	}
	if d.At == 0 || len(keys.End) == 0 || len(d.End) > 0 && bytes.Compare(keys.End, d.End) > 0 {
		d.End = bytes.Clone(keys.End)
	}
	d.At = max(d.At, at)
}

// Add includes the deletion that has caused a change, if there is one. It can replace [Writer.Add].
func (d *Deletions) Add(_ context.Context, c Change) error {
	if c.DeletedAt != 0 {
		d.Include(c.Range(), c.DeletedAt)
	}
	return nil
}
