package badgerdb

import (
	"context"
	"errors"

	"github.com/flotillakv/flotilla/engine"
)

// LastSeq implements engine.Engine.
func (e *Engine) LastSeq() uint64 { return e.last.Load() }

// DurableSeq implements engine.Engine.
func (e *Engine) DurableSeq() uint64 { return e.durable.Load() }

// Limits implements engine.Engine.
func (e *Engine) Limits() engine.Limits { return e.limits.Limits }

// Stats implements engine.Engine.
func (e *Engine) Stats() engine.Stats {
	s := engine.Stats{
		Writes:       e.writes.Load(),
		WrittenBytes: e.written.Load(),
		Flushes:      e.flushes.Load(),
		Compactions:  e.compactions.Load(),
		Stalls:       e.stalls.Load(),

		MemtableBytes: uint64(max(0, e.unflushed.Load())),
	}
	e.inUse.RLock()
	defer e.inUse.RUnlock()
	if e.refusal() == nil {
		for _, t := range e.db.Tables() {
			s.DiskBytes += uint64(t.OnDiskSize)
		}
		if e.blobs != nil {
			s.DiskBytes += uint64(e.blobs.Bytes())
		}
		cache := e.db.IndexCacheMetrics() // nil, and all 0, without a cache
		s.CacheHits, s.CacheMisses = cache.Hits(), cache.Misses()
	}
	return s
}

// IngestRange implements engine.Engine. It is not supported.
func (*Engine) IngestRange(context.Context, engine.CF, []byte, []byte, func() (key, value []byte, err error)) (uint64, error) {
	return 0, errors.ErrUnsupported
}

// DiscardRange implements engine.Engine. It is not supported.
func (*Engine) DiscardRange(engine.CF, []byte, []byte) error { return errors.ErrUnsupported }
