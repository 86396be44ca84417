package badgerdb

import (
	"math"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/flotillakv/flotilla/engine"
)

// pressure is what decides how eagerly the space of deleted rows is reclaimed: how fast writes
// arrive, and whether the disk is nearly full.
type pressure struct {
	rate   atomic.Int64 // bytes written per second
	tight  atomic.Bool
	tables atomic.Int64 // their size

	written []uint64 // Engine.written at the last samples, oldest first
}

// rateSamples is over how many intervals the rate of writes is measured.
const rateSamples = 5

// samplePressure is called once in each of Options.interval.
func (e *Engine) samplePressure() {
	p := &e.pressure
	p.written = append(p.written[max(0, len(p.written)-rateSamples):], e.written.Load())
	if len(p.written) > rateSamples {
		p.rate.Store(int64(float64(p.written[rateSamples]-p.written[0]) / (rateSamples * e.opts.interval).Seconds()))
	}
	var size int64
	for _, level := range e.db.Levels() {
		size += level.Size
	}
	p.tables.Store(size)
	if e.blobs != nil {
		size += e.blobs.Bytes()
	}
	// The disk may be shared. With much more free space than data, saving some gains nothing.
	usage, err := e.opts.values.GetDiskUsage(e.dir)
	p.tight.Store(err == nil && usage.AvailBytes < max(uint64(16*e.opts.MemtableBytes), min(usage.TotalBytes/8, uint64(size))))
}

// writesAtMost reports whether writers, at their present rate, add at most so many bytes in d.
func (p *pressure) writesAtMost(bytes int64, d time.Duration) bool {
	return float64(p.rate.Load())*d.Seconds() <= float64(bytes)
}

// isQuiet reports whether writers take more than a minute to fill the memtables.
func (e *Engine) isQuiet() bool { return e.pressure.writesAtMost(e.opts.MemtableBytes, time.Minute) }

// freeBytes returns the free disk space, or math.MaxInt64 if it is unknown.
func (e *Engine) freeBytes() int64 {
	usage, err := e.opts.values.GetDiskUsage(e.dir)
	if err != nil {
		return math.MaxInt64
	}
	return int64(min(usage.AvailBytes, math.MaxInt64))
}

// spareBytes is the disk space that the engine's own compactions leave to writers.
func (e *Engine) spareBytes() int64 { return e.opts.MemtableBytes / 2 }

// mustFit returns *engine.NoRoom unless so many bytes can be written.
func (e *Engine) mustFit(bytes int64) error {
	if bytes+e.spareBytes() > e.freeBytes() {
		return e.noRoom()
	}
	return nil
}

func (e *Engine) noRoom() error { return &engine.NoRoom{Dir: e.dir, Err: syscall.ENOSPC} }
