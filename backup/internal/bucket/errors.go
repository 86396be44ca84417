package bucket

import (
	"errors"
	"fmt"

	"github.com/flotillakv/flotilla/internal/errcode"
)

// problem says what is wrong and what the user can try. It wraps nothing, so that a missing
// bucket or credentials file is never taken for a missing object.
type problem struct{ text, advice string }

func (p problem) Error() string { return p.text }

// Advice returns what the user can try.
func (p problem) Advice() string { return p.advice }

type (
	badURL      struct{ problem }
	denied      struct{ problem }
	archived    struct{ problem }
	diskFull    struct{ problem }
	badSetting  struct{ problem }
	noBucket    struct{ problem }
	wrongClock  struct{ problem }
	noHandshake struct{ problem }
	unavailable struct{ problem }
	rejected    struct{ problem }
)

func (badURL) Code() string      { return errcode.Usage }
func (denied) Code() string      { return errcode.PermissionDenied }
func (archived) Code() string    { return errcode.PermissionDenied }
func (diskFull) Code() string    { return errcode.DiskFull }
func (badSetting) Code() string  { return errcode.InvalidConfig }
func (noBucket) Code() string    { return errcode.NotFound }
func (wrongClock) Code() string  { return errcode.FailedPrecondition }
func (noHandshake) Code() string { return errcode.HandshakeFailed }
func (unavailable) Code() string { return errcode.Unavailable }
func (rejected) Code() string    { return errcode.Rejected }

// IsArchived reports whether S3 has moved an object to a storage class that cannot be read.
func IsArchived(err error) bool { return errors.As(err, new(archived)) }

// objectError adds the object's place to err.
func objectError(b Bucket, name string, err error) error {
	return fmt.Errorf("%s in %s: %w", name, b, err)
}

func tooLarge(b Bucket, name string, limit int64) error {
	return objectError(b, name, fmt.Errorf("%w: it has more than %d bytes", ErrTooLarge, limit))
}
