package backup

import (
	"fmt"

	"github.com/flotillakv/flotilla/internal/errcode"
)

// The reasons for which a backup is not read or restored. Match them with errors.Is. All errors of
// this package that a user can remove have a method Code() string, as in package kv/client.
var (
	// ErrNotFound means that the URL has no such backup.
	ErrNotFound = errcode.New(errcode.NotFound, "no such backup")
	// ErrWrongKey means that the backup is encrypted, and none of the identities opens it.
	ErrWrongKey = errcode.New(errcode.FailedPrecondition, "no key opens the backup")
	// ErrNotEmpty means that the range to restore into has keys that the restore did not write.
	ErrNotEmpty = errcode.New(errcode.FailedPrecondition, "the range is not empty")
	// ErrWrongKind means that one of backup and cluster is raw, and the other transactional.
	ErrWrongKind = errcode.New(errcode.WrongDataKind, "the cluster holds the other kind of data")
)

// Damaged means that a file of a backup is missing, or is not as it was written.
type Damaged struct {
	File string // relative to the URL
	Why  string
}

func (e *Damaged) Error() string { return e.File + " " + e.Why }

// Code returns "backup_damaged".
func (e *Damaged) Code() string { return errcode.BackupDamaged }

// problem is an error with a code, and with advice that only the command shows.
type problem struct {
	code, text, advice string
	is                 error
}

func (e *problem) Error() string  { return e.text }
func (e *problem) Code() string   { return e.code }
func (e *problem) Advice() string { return e.advice }
func (e *problem) Unwrap() error  { return e.is }

// because returns an error that matches one of the exported errors.
func because(reason error, advice, format string, args ...any) error {
	entry, _ := errcode.Of(reason)
	return &problem{entry.Code, fmt.Sprintf(format, args...), advice, reason}
}

func notMet(advice, format string, args ...any) error {
	return &problem{code: errcode.FailedPrecondition, text: fmt.Sprintf(format, args...), advice: advice}
}

func invalid(advice, format string, args ...any) error {
	return &problem{code: errcode.Usage, text: fmt.Sprintf(format, args...), advice: advice}
}
