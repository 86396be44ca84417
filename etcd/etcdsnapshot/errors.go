package etcdsnapshot

import (
	"fmt"

	"github.com/flotillakv/flotilla/internal/errcode"
)

// BadFile is the error for a file that cannot be imported. Its text has no keys or values.
type BadFile struct{ text, advice string }

func (e *BadFile) Error() string { return e.text }

// Code returns "failed_precondition".
func (e *BadFile) Code() string { return errcode.FailedPrecondition }

// Advice says what to try instead.
func (e *BadFile) Advice() string { return e.advice }

func damaged(format string, args ...any) error {
	return &BadFile{"the file is damaged: " + fmt.Sprintf(format, args...), "copy the file again, or use another snapshot"}
}

func foreign(format string, args ...any) error {
	return &BadFile{
		"this is not a snapshot of etcd: " + fmt.Sprintf(format, args...),
		"a file of etcdctl snapshot save, uncompressed, or member/snap/db from the data directory of a stopped etcd",
	}
}

var errChanging = &BadFile{
	"the file has changed while it was read",
	"stop the etcd that uses it, or take a snapshot with etcdctl snapshot save",
}

// DiskError is the error of a Builder that cannot use its temporary files.
type DiskError struct {
	Dir   string
	Cause error
}

func (e *DiskError) Error() string {
	return fmt.Sprintf("the snapshot cannot be prepared in %s: %v", e.Dir, e.Cause)
}

func (e *DiskError) Unwrap() error { return e.Cause }
