package raw

import (
	"context"

	"github.com/flotillakv/flotilla/engine"
)

// Follow returns an engine whose changes keep x up to date. It is engine.Follow without the copy
// of each batch's operations, for which every put would pay.
func (x *Expiries) Follow(e engine.Engine) engine.Engine {
	ranges := engine.Follow(e, engine.Raw, x)
	f := &followed{Engine: ranges, plain: e, expiries: x}
	if t, ok := ranges.(tables); ok {
		return struct {
			*followed
			tables
		}{f, t}
	}
	return f
}

// tables are the optional interfaces of an engine that change rows.
type tables interface {
	engine.RangeIngester
	engine.RangeDiscarder
}

// followed passes batches to plain, and all other calls to Engine.
type followed struct {
	engine.Engine
	plain    engine.Engine
	expiries *Expiries
}

// Write implements engine.Engine.
func (f *followed) Write(b *engine.Batch) (seq uint64, err error) {
	if seq, err = f.plain.Write(b); err == nil {
		f.expiries.Applied(b.Ops())
	}
	return seq, err
}

// Compact implements engine.Compactor.
func (f *followed) Compact(ctx context.Context) error { return engine.Compact(ctx, f.plain) }
