package pebbledb

import "github.com/flotillakv/flotilla/engine"

// LastSeq implements engine.Engine.
func (e *Engine) LastSeq() uint64 { return e.last.Load() }

// Limits implements engine.Engine.
func (e *Engine) Limits() engine.Limits { return limits }

// Stats implements engine.Engine.
func (e *Engine) Stats() engine.Stats {
	s := engine.Stats{
		Writes:       e.writes.Load(),
		WrittenBytes: e.written.Load(),
		Flushes:      e.flushes.Load(),
		Stalls:       e.stalls.Load(),
	}
	e.inUse.RLock()
	defer e.inUse.RUnlock()
	if e.refusal() == nil {
		m := e.db.Metrics()
		// Pebble 2.1.7 starts its count of local value files at zero, whatever it finds on the disk.
		s.DiskBytes = m.DiskSpaceUsage() - m.BlobFiles.Local.LiveSize + m.BlobFiles.LiveSize
		s.Compactions = uint64(m.Compact.Count)
		s.CacheHits, s.CacheMisses = uint64(m.BlockCache.Hits), uint64(m.BlockCache.Misses)
		s.MemtableBytes, s.CacheBytes = m.MemTable.Size+m.MemTable.ZombieSize, uint64(m.BlockCache.Size)
	}
	return s
}
