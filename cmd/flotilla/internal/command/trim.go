package command

import (
	"context"
	"runtime/debug"
	"runtime/metrics"
	"time"
)

// An idle process keeps its garbage, because the collector waits for the heap to double. An
// engine's large arenas make that a lot of memory. Trimming returns it to the operating system.

const (
	trimInterval = 10 * time.Second
	trimQuiet    = 32 << 20 // an idle process allocates at most this much in an interval
	trimWorth    = 32 << 20 // this much must be allocated between two trims
)

// trimWhenIdle trims the process's memory until ctx ends.
func trimWhenIdle(ctx context.Context) {
	t := trimmer{}
	ticks := time.NewTicker(trimInterval)
	defer ticks.Stop()
	for {
		select {
		case <-ticks.C:
			if t.due(allocated()) {
				debug.FreeOSMemory()
			}
		case <-ctx.Done():
			return
		}
	}
}

// allocated returns the total number of bytes ever allocated on the heap.
func allocated() uint64 {
	sample := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}

// trimmer decides when a trim is worth a garbage collection.
type trimmer struct{ seen, trimmed uint64 }

// due reports whether to trim now. It is called once per interval with the total allocation.
func (t *trimmer) due(allocated uint64) bool {
	quiet := allocated-t.seen <= trimQuiet
	t.seen = allocated
	if !quiet || allocated-t.trimmed < trimWorth {
		return false
	}
	t.trimmed = allocated
	return true
}
