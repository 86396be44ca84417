package layer

import (
	"bytes"
	"context"
	"time"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/client"
)

// maxDeletions limits the size of an index.
const maxDeletions = 256

// Deletion is a range whose keys are unknown before a time. An empty End is no bound.
type Deletion struct {
	Start []byte `json:"from,omitempty"`
	End   []byte `json:"to,omitempty"`
	At    uint64 `json:"at,string"`
}

// Range returns the deleted keys.
func (d Deletion) Range() keyspace.Range { return keyspace.Range{Start: d.Start, End: d.End} }

// widen makes d cover another deletion too. The zero value covers nothing.
func (d *Deletion) widen(keys keyspace.Range, at uint64) {
	if d.At == 0 || bytes.Compare(keys.Start, d.Start) < 0 {
		d.Start = bytes.Clone(keys.Start)
	}
	if d.At == 0 || len(keys.End) == 0 || len(d.End) > 0 && bytes.Compare(keys.End, d.End) > 0 {
		d.End = bytes.Clone(keys.End)
	}
	d.At = max(d.At, at)
}

// Deletions collects deletions of ranges.
type Deletions struct {
	Deletion            // the smallest that covers them all; At is 0 if there is none
	Each     []Deletion // beyond maxDeletions, the last covers the rest
}

// Include adds a deletion.
func (d *Deletions) Include(keys keyspace.Range, at uint64) {
	d.widen(keys, at)

	n := len(d.Each)
	continues := n > 0 && d.Each[n-1].At == at && len(keys.Start) > 0 && bytes.Equal(d.Each[n-1].End, keys.Start)
	if !continues && n < maxDeletions {
		d.Each = append(d.Each, Deletion{})
	}
	d.Each[len(d.Each)-1].widen(keys, at)
}

// Add includes the deletion that has caused a change, if there is one. It can replace [Writer.Add].
func (d *Deletions) Add(_ context.Context, c Change) error {
	if c.DeletedAt != 0 {
		d.Include(c.Range(), c.DeletedAt)
	}
	return nil
}

// DropTime returns a time in (after, upTo] by which a keyspace that was dropped in this interval
// was gone. Its tombstone has the second of that. Without one, the result is upTo.
func DropTime(c *keyspace.Catalog, id uint32, after, upTo uint64) uint64 {
	k := c.WithID(id)
	if k == nil || k.State != keyspace.Tombstone {
		return upTo
	}

	at := uint64(client.TimestampOf(time.Unix(k.StateChangedAt+1, 0)))
	if at <= after { // the timestamps are ahead of the scheduler's clock
		return upTo
	}
	return min(at, upTo)
}
