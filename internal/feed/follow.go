package feed

import (
	"context"

	"github.com/flotillakv/flotilla/engine"
)

// Follow returns an engine whose changes n notes. Unlike engine.Follow it reports a change before making
// it. So a watch that finds that a lock is gone, in memory or in the engine, also finds its version noted.
func (n *Notes) Follow(e engine.Engine) engine.Engine {
	f := &followed{e, n}
	if t, ok := e.(tables); ok {
		return &followedTables{f, t}
	}
	return f
}

type followed struct {
	engine.Engine
	notes *Notes
}

// Write implements engine.Engine.
func (f *followed) Write(b *engine.Batch) (seq uint64, err error) {
	f.notes.record(b.Ops())
	return f.Engine.Write(b)
}

// DeleteRange implements engine.Engine.
func (f *followed) DeleteRange(cf engine.CF, from, to []byte) (seq uint64, err error) {
	f.notes.replacing(cf, from, to)
	return f.Engine.DeleteRange(cf, from, to)
}

// Compact implements engine.Compactor.
func (f *followed) Compact(ctx context.Context) error { return engine.Compact(ctx, f.Engine) }

// tables are the optional interfaces of an engine that change rows.
type tables interface {
	engine.RangeIngester
	engine.RangeDiscarder
}

type followedTables struct {
	*followed
	tables tables
}

// IngestRange implements engine.RangeIngester.
func (f *followedTables) IngestRange(ctx context.Context, cf engine.CF, from, to []byte, next func() (key, value []byte, err error)) (uint64, error) {
	f.notes.replacing(cf, from, to)
	defer f.notes.replacing(cf, from, to) // only then is the latest commit time known
	return f.tables.IngestRange(ctx, cf, from, to, func() (key, value []byte, err error) {
		key, value, err = next()
		f.notes.raiseLatest(cf, key)
		return key, value, err
	})
}

// DiscardRange implements engine.RangeDiscarder.
func (f *followedTables) DiscardRange(cf engine.CF, from, to []byte) error {
	f.notes.replacing(cf, from, to)
	return f.tables.DiscardRange(cf, from, to)
}
