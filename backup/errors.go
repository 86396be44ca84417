package backup

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/flotillakv/flotilla/internal/errcode"
)

// The reasons for which a backup is not read or restored. Match them with errors.Is. All errors of
// this package that a user can remove have a method Code() string, as in package kv/client.
var (
	// ErrNotFound means that the URL has no such backup, or that the backup or the cluster has no such keyspace.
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

// problem is an error with advice that only the command shows. The types that embed it add a code.
type problem struct {
	text, advice string
	is           error // one of the exported errors, or nil
}

func (e problem) Error() string  { return e.text }
func (e problem) Advice() string { return e.advice }
func (e problem) Unwrap() error  { return e.is }

type (
	unmet     struct{ problem }
	misuse    struct{ problem }
	absent    struct{ problem }
	wrongKind struct{ problem }
	forbidden struct{ problem }
)

func (unmet) Code() string     { return errcode.FailedPrecondition }
func (misuse) Code() string    { return errcode.Usage }
func (absent) Code() string    { return errcode.NotFound }
func (wrongKind) Code() string { return errcode.WrongDataKind }
func (forbidden) Code() string { return errcode.PermissionDenied }

// because returns an error that matches one of the exported errors.
func because(reason error, advice, format string, args ...any) error {
	p := problem{fmt.Sprintf(format, args...), advice, reason}
	switch reason {
	case ErrNotFound:
		return absent{p}
	case ErrWrongKind:
		return wrongKind{p}
	}
	return unmet{p}
}

func notMet(advice, format string, args ...any) error { return because(nil, advice, format, args...) }

func invalid(advice, format string, args ...any) error {
	return misuse{problem{text: fmt.Sprintf(format, args...), advice: advice}}
}

func denied(advice, format string, args ...any) error {
	return forbidden{problem{text: fmt.Sprintf(format, args...), advice: advice}}
}

func noKeyspace(advice, where, name string) error {
	return because(ErrNotFound, advice, "%s has no keyspace %q", where, name)
}

// listed names one or more keyspaces in a message.
func listed(names []string) string {
	const most = 20
	var quoted []string
	for _, name := range names[:min(len(names), most)] {
		quoted = append(quoted, strconv.Quote(name))
	}
	switch text := strings.Join(quoted, ", "); {
	case len(names) == 1:
		return "keyspace " + text
	case len(names) > most:
		return fmt.Sprintf("keyspaces %s and %d more", text, len(names)-most)
	default:
		return "keyspaces " + text
	}
}
