package plan

import (
	"fmt"

	"github.com/flotillakv/flotilla/internal/errcode"
)

// Rejected means that the state of the cluster or of the plan does not allow a request.
type Rejected struct{ Why string }

func (e *Rejected) Error() string { return e.Why }

// Code returns "failed_precondition".
func (e *Rejected) Code() string { return errcode.FailedPrecondition }

// Reject returns a *Rejected.
func Reject(format string, args ...any) error { return &Rejected{fmt.Sprintf(format, args...)} }

// invalid means that a request is malformed.
type invalid struct{ why string }

func (e *invalid) Error() string { return e.why }

func (e *invalid) Code() string { return errcode.InvalidRequest }

func malformed(format string, args ...any) error { return &invalid{fmt.Sprintf(format, args...)} }
