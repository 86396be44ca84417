package bulk

import (
	"fmt"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/scanopts"
	"github.com/flotillakv/flotilla/kv/client"
)

// Deleted means that rows of a timestamp cannot be read any more. The deletion of a range removes
// all versions of its keys, whatever holds there are.
type Deleted struct{ At client.Timestamp }

func (e *Deleted) Error() string {
	return fmt.Sprintf("a range of keys was deleted with its history at %s, so the keys of an earlier time may be incomplete",
		e.At.Time().UTC().Format("2006-01-02T15:04:05.000Z"))
}

// Code returns "failed_precondition".
func (e *Deleted) Code() string { return errcode.FailedPrecondition }

// Advice returns what the user can try.
func (e *Deleted) Advice() string { return "the command again, for a time after the deletion" }

// CheckPage returns a *Deleted if a page may lack the rows of a deleted range. It fits
// scanopts.Options.OnPage, and keeps a copy of transactional keys from being incomplete.
func CheckPage(p scanopts.Page) error {
	if p.DeletedAt != 0 {
		return &Deleted{client.Timestamp(p.DeletedAt)}
	}
	return nil
}
