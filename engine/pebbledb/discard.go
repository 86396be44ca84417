package pebbledb

import (
	"context"

	"github.com/cockroachdb/pebble/v2"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/engine"
)

// DiscardRange implements engine.Engine: it cuts the range out of the tables.
// Under a range tombstone a damaged block would stay, until a compaction meets it and
// cannot go on.
func (e *Engine) DiscardRange(cf engine.CF, from, to []byte) error {
	switch {
	case !cf.Valid():
		return engine.ErrUnknownCF
	case e.opts.ReadOnly:
		return engine.ErrReadOnly
	}
	lower, upper := bounds(cf, from, to)
	e.inUse.RLock()
	defer e.inUse.RUnlock()
	if err := e.refusal(); err != nil {
		return err
	}
	if err := e.db.Excise(context.Background(), pebble.KeyRange{Start: lower, End: upper}); err != nil {
		return e.fail(errors.Wrap(err, "discard a range"))
	}
	return nil
}
