// Package ingest lets a simulated engine take snapshots as Pebble does, so that the hooks around it do
// not see their rows as writes.
package ingest

import (
	"bytes"
	"context"
	"errors"
	"io"

	"github.com/flotillakv/flotilla/engine"
)

// Engine adds ingestion to an engine.
type Engine struct{ engine.Engine }

// Limits implements engine.Engine.
func (e Engine) Limits() engine.Limits {
	l := e.Engine.Limits()
	l.CanIngest, l.CanDiscard = true, true
	return l
}

// IngestRange implements engine.Engine.
func (e Engine) IngestRange(_ context.Context, cf engine.CF, from, to []byte, next func() (key, value []byte, err error)) (uint64, error) {
	var b engine.Batch
	for key, value, err := next(); !errors.Is(err, io.EOF); key, value, err = next() {
		if err != nil {
			return 0, err
		}
		b.Put(cf, bytes.Clone(key), bytes.Clone(value))
	}
	if seq, err := e.DeleteRange(cf, from, to); err != nil || b.Len() == 0 {
		return seq, err
	}
	return e.Write(&b)
}

// DiscardRange implements engine.Engine.
func (e Engine) DiscardRange(cf engine.CF, from, to []byte) error {
	if _, err := e.DeleteRange(cf, from, to); err != nil {
		return err
	}
	return e.Flush(context.Background())
}
