package lifecycle

import (
	"fmt"
	"time"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/proto/kind"
)

// retryAfter is the pause after a job has failed.
const retryAfter = time.Second

// Action is what a job does with its ranges.
type Action int

// The actions.
const (
	CheckUnused Action = iota // find a key that is locked, or that a snapshot can read
	Erase                     // end the transactions, and delete all rows
	CheckErased               // find a key that is locked or has a value
)

// Job is work on the stores. Its exported fields never change.
type Job struct {
	Action Action
	Kind   kind.Kind // of the cluster
	V2     bool      // the ranges are a raw and a transactional one of API V2
	Ranges []keyspace.Range

	ended time.Time
	err   error
}

// Finish records the result, which is a *NotEmpty if a check has found a key. It must not be called
// at the same time as a method of the machine.
func (j *Job) Finish(err error, now time.Time) { j.ended, j.err = now, err }

// NotEmpty means that a range has a key. Only an administrator may see its text.
type NotEmpty struct {
	Key []byte
	Old bool // the key is deleted, but a snapshot can read it
}

func (e *NotEmpty) Error() string {
	const need = `API V2 needs the keys that begin with "r\x00" and "x\x00", and `
	if e.Old {
		return fmt.Sprintf(need+"a snapshot can still read the deleted key %+.100q: try again after garbage collection (see flotilla gc show)", e.Key)
	}
	return fmt.Sprintf(need+"the key %+.100q is in use: move or delete such keys, or create a prefix keyspace", e.Key)
}

// Code returns "failed_precondition".
func (e *NotEmpty) Code() string { return errcode.FailedPrecondition }
