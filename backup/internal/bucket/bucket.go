package bucket

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"time"
)

// Object describes an object in a listing.
type Object struct {
	Name     string
	Size     int64
	Modified time.Time
}

// Bucket is a place for objects. Names are relative and use slashes. Calls may be concurrent.
type Bucket interface {
	// Put writes an object atomically and durably, and replaces one of the same name.
	Put(ctx context.Context, name string, data []byte) error

	// Create is like Put, but replaces nothing. If the object exists with other bytes, the error
	// is fs.ErrExist. The same bytes are a success, so the call can be repeated after a lost
	// response or a crash.
	Create(ctx context.Context, name string, data []byte) error

	// Get reads an object. The error is fs.ErrNotExist if it is missing, and ErrTooLarge if it has
	// more than limit bytes.
	Get(ctx context.Context, name string, limit int64) ([]byte, error)

	// List returns the objects and the directories directly below dir, sorted, and named without
	// dir. The top is "". A missing directory is empty. A listed directory may be empty
	// too: SeaweedFS, for example, keeps one for a while after its last object was deleted.
	List(ctx context.Context, dir string) (objects []Object, dirs []string, err error)

	// Delete removes an object, and its directory if that becomes empty. A missing object is no
	// error.
	Delete(ctx context.Context, name string) error

	// String returns the URL, or a directory's absolute path. It identifies the bucket, and never
	// contains a secret.
	String() string
}

// ErrTooLarge means that an object exceeds the limit of Get.
var ErrTooLarge = errors.New("the file is too large")

// checkName rejects a name that would leave the bucket, or that a listing would hide. Names come
// from manifests, so they cannot be trusted.
func checkName(name string) error {
	if !fs.ValidPath(name) || name == "." || strings.ContainsAny(name, "\\\x00") || strings.HasPrefix(name, tempPrefix) {
		return fmt.Errorf("%q is not a valid name for a file of a backup", name)
	}
	return nil
}

// checkDir is checkName for the argument of List.
func checkDir(dir string) error {
	if dir == "" {
		return nil
	}
	return checkName(dir)
}

// compareExisting returns the result of Create for an object that may exist already. The error is
// fs.ErrNotExist if it does not.
func compareExisting(ctx context.Context, b Bucket, name string, data []byte) error {
	found, err := b.Get(ctx, name, int64(len(data)))
	if errors.Is(err, ErrTooLarge) || err == nil && !bytes.Equal(found, data) {
		return objectError(b, name, fs.ErrExist)
	}
	return err
}

// compareTaken is compareExisting after a write has found the name in use.
func compareTaken(ctx context.Context, b Bucket, name string, data []byte) error {
	err := compareExisting(ctx, b, name, data)
	if errors.Is(err, fs.ErrNotExist) { // it was deleted meanwhile, or is a directory
		return objectError(b, name, fs.ErrExist)
	}
	return err
}
