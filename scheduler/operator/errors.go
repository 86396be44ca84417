package operator

import (
	"fmt"

	"github.com/flotillakv/flotilla/internal/errcode"
)

// Impossible means that the requested change cannot be made, or can no longer be made.
type Impossible struct{ Why string }

func (e *Impossible) Error() string { return e.Why }

// Code returns "failed_precondition".
func (e *Impossible) Code() string { return errcode.FailedPrecondition }

func impossible(format string, args ...any) error {
	return &Impossible{Why: fmt.Sprintf(format, args...)}
}

// Busy means that the region has an operator of equal or higher priority.
type Busy struct {
	Region uint64
	Name   string
}

func (e *Busy) Error() string {
	return fmt.Sprintf("region %d: operator %s is under way", e.Region, e.Name)
}

// Code returns "failed_precondition".
func (e *Busy) Code() string { return errcode.FailedPrecondition }

// Limited means that a limit on automatic operators was reached.
type Limited struct{ Why string }

func (e *Limited) Error() string { return e.Why }

// Code returns "failed_precondition".
func (e *Limited) Code() string { return errcode.FailedPrecondition }

// NotFound means that the region has no operator.
type NotFound struct{ Region uint64 }

func (e *NotFound) Error() string { return fmt.Sprintf("region %d: has no operator", e.Region) }

// Code returns "not_found".
func (e *NotFound) Code() string { return errcode.NotFound }
