package command

import (
	"context"
	"errors"
	"slices"

	"github.com/flotillakv/flotilla/cmd/flotilla/config"
	"github.com/flotillakv/flotilla/internal/errcode"
)

// Usage marks err as a mistake in the command line.
func Usage(err error) error { return &usageError{err} }

// BadConfig marks err as a configuration with which a store or a scheduler cannot start.
func BadConfig(err error) error { return &badConfig{err} }

// NotFound returns the error for an object that does not exist, such as "store 7".
func NotFound(what string) error { return &notFound{what} }

// NotMet returns the error for a precondition of the command that does not hold.
func NotMet(message string) error { return &notMet{message} }

// OutOfTime returns the error for a timeout that has ended both the command and its operation.
func OutOfTime(message string) error { return &outOfTime{message} }

// Advise replaces the advice for err. The exit code stays the same.
func Advise(err error, try string) error { return &advised{err, try} }

// Temporary gives a server's error the exit code after which systemd starts the server again. The
// message, the error code and the advice stay the same.
func Temporary(err error) error { return &temporary{err} }

type temporary struct{ error }

func (e *temporary) Unwrap() error { return e.error }

// usageError is an invalid command line.
type usageError struct{ cause error }

func (e *usageError) Error() string { return e.cause.Error() }

func (e *usageError) Code() string  { return errcode.Usage }
func (e *usageError) Unwrap() error { return e.cause }

// badConfig is a configuration with which a role cannot start.
type badConfig struct{ cause error }

func (e *badConfig) Error() string { return e.cause.Error() }

func (e *badConfig) Code() string  { return errcode.InvalidConfig }
func (e *badConfig) Unwrap() error { return e.cause }

// unknownKey reports whether one of the errors is an unknown key.
func (e *badConfig) unknownKey() bool {
	var all config.Errors
	errors.As(e.cause, &all)
	return slices.ContainsFunc(all, func(err error) bool {
		var one *config.Error
		return errors.As(err, &one) && one.Unknown
	})
}

// badCertificate means that a command cannot use the given certificates.
type badCertificate struct{ cause error }

func (e *badCertificate) Error() string { return e.cause.Error() }

func (e *badCertificate) Code() string  { return errcode.InvalidConfig }
func (e *badCertificate) Unwrap() error { return e.cause }

// notFound means that the requested object does not exist.
type notFound struct{ what string }

func (e *notFound) Error() string { return e.what + ": not found" }

func (e *notFound) Code() string { return errcode.NotFound }

// notMet means that a precondition of the command does not hold.
type notMet struct{ what string }

func (e *notMet) Error() string { return e.what }

func (e *notMet) Code() string { return errcode.FailedPrecondition }

// outOfTime means that the time limit has ended the command and its operation.
type outOfTime struct{ what string }

func (e *outOfTime) Error() string { return e.what }

func (e *outOfTime) Code() string { return errcode.Timeout }

func (e *outOfTime) Advice() string { return "a longer --timeout" }

// advised replaces the advice for an error. The exit code stays the same.
type advised struct {
	cause error
	try   string
}

func (e *advised) Error() string { return e.cause.Error() }
func (e *advised) Unwrap() error { return e.cause }

// Signaled means that a signal ended the command.
type Signaled struct {
	Name string
	Exit int // the exit code
}

func (e *Signaled) Error() string { return "ended by " + e.Name }

// Code returns "interrupted".
func (e *Signaled) Code() string { return errcode.Interrupted }

// stillRunning means that the command stopped waiting for an operation that is still running.
type stillRunning struct {
	line  string    // the operation's progress
	look  string    // the commands that show or cancel it
	ended *Signaled // nil after a time-out
}

// StoppedWaiting converts err to a *stillRunning if a signal or a time-out caused it.
func StoppedWaiting(ctx context.Context, err error, line, look string) error {
	left := &stillRunning{line: line, look: look}
	if err == nil {
		return nil
	}
	if errors.As(context.Cause(ctx), &left.ended) || errors.Is(err, context.DeadlineExceeded) {
		return left
	}
	return err
}

func (e *stillRunning) Error() string {
	if e.ended != nil {
		return e.ended.Error() + "; " + e.line + "; the operation continues"
	}
	return e.line + "; the operation continues"
}

func (e *stillRunning) Code() string {
	if e.ended != nil {
		return errcode.Interrupted
	}
	return errcode.StillRunning
}

func (e *stillRunning) Advice() string {
	if e.ended != nil {
		return e.look
	}
	return "a longer --timeout, or " + e.look
}

// Unwrap returns the signal, if there was one.
func (e *stillRunning) Unwrap() error {
	if e.ended != nil {
		return e.ended
	}
	return nil
}
