package backup

import (
	"context"
	"errors"

	"github.com/flotillakv/flotilla/backup/internal/problem"
	"github.com/flotillakv/flotilla/internal/errcode"
)

// The reasons for which a backup is not read or restored. Match them with errors.Is. All errors of
// this package that a user can remove have a method Code() string, as in package kv/client.
var (
	// ErrNotFound means that the URL has no such backup, that the backup or the cluster has no such
	// keyspace, or that no key has the prefix to back up.
	ErrNotFound = errcode.New(errcode.NotFound, "no such backup")
	// ErrWrongKey means that the backup is encrypted, and none of the identities opens it.
	ErrWrongKey = errcode.New(errcode.FailedPrecondition, "no key opens the backup")
	// ErrNotEmpty means that the range to restore into has keys that the restore did not write, or
	// that another restore or client is using it.
	ErrNotEmpty = errcode.New(errcode.FailedPrecondition, "the range is not empty")
	// ErrNotRestorable means that no backup has the selected keys at the requested time.
	ErrNotRestorable = errcode.New(errcode.FailedPrecondition, "the time cannot be restored")
	// ErrWrongKind means that one of backup and cluster is raw, and the other transactional, or that a
	// cluster cannot have a chain because it is not transactional.
	ErrWrongKind = errcode.New(errcode.WrongDataKind, "the cluster holds the other kind of data")
)

var errLaterFormat = errors.New("a later release has written the backup")

// Damaged means that a file of a backup is missing, or is not as it was written.
type Damaged struct {
	File string // relative to the URL
	Why  string
}

func (e *Damaged) Error() string { return e.File + " " + e.Why }

// Code returns "backup_damaged".
func (e *Damaged) Code() string { return errcode.BackupDamaged }

// unreadable is a failure to read one backup that says nothing about the others: its files may be
// archived, belong to another user, or lie on a bad part of a disk.
type unreadable struct{ error }

func (e unreadable) Unwrap() error { return e.error }

// Advice passes on that of the bucket, which a command would miss in an error without a code.
func (e unreadable) Advice() string {
	if source, ok := e.error.(interface{ Advice() string }); ok {
		return source.Advice()
	}
	return ""
}

func isUnreadable(err error) bool { return errors.As(err, new(unreadable)) }

// readError marks an error of a bucket as unreadable, unless it is likely to pass.
func readError(ctx context.Context, err error) error {
	if err == nil || ctx.Err() != nil {
		return err
	}
	if entry, _ := errcode.Of(err); entry.Code == errcode.Unavailable {
		return err
	}
	return unreadable{err}
}

// chainUnavailable means that a job keeps a chain which it cannot read at present.
type chainUnavailable struct {
	id    string
	cause error
}

func (e chainUnavailable) Error() string {
	return "chain " + e.id + " cannot be read at present: " + e.cause.Error()
}

func (chainUnavailable) Code() string { return errcode.Unavailable }

func (chainUnavailable) Advice() string {
	return "the same command when the files can be read again, or --new-chain, which leaves a gap"
}

func noKeyspace(advice, where, name string) error {
	return problem.Because(ErrNotFound, advice, "%s has no keyspace %q", where, name)
}
