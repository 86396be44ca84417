package memdb

import (
	"context"
	"errors"

	"github.com/flotillakv/flotilla/engine"
)

// IngestRange implements engine.Engine. It is not supported.
func (*Engine) IngestRange(context.Context, engine.CF, []byte, []byte, func() (key, value []byte, err error)) (uint64, error) {
	return 0, errors.ErrUnsupported
}

// DiscardRange implements engine.Engine. It is not supported.
func (*Engine) DiscardRange(engine.CF, []byte, []byte) error { return errors.ErrUnsupported }

// Compact implements engine.Engine. There are no files to compact.
func (*Engine) Compact(context.Context) error { return errors.ErrUnsupported }
