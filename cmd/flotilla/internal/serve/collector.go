package serve

import (
	"context"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/quantity"
)

// Go collects garbage whenever the heap has doubled. A busy store with a small heap would do so
// every second or more often. So the heap may grow by what the store allocates in collectorPause, up
// to maxGarbage or a share of the memory limit. An idle store keeps Go's default.
const (
	collectorPause = 10 * time.Second
	maxGarbage     = 256 << 20
	garbageShare   = 16

	defaultGCPercent = 100
)

// paceCollector adapts the garbage collector to the load until ctx is done, unless the user has set
// GOGC. The runtime still keeps to the memory limit.
func paceCollector(ctx context.Context, limit quantity.Size) {
	if os.Getenv("GOGC") != "" {
		return
	}
	defer debug.SetGCPercent(defaultGCPercent)

	percent := defaultGCPercent
	before, _ := readHeap()
	for env.AwaitTick(ctx, env.Real(), time.Second) == nil {
		allocated, live := readHeap()
		if next := gcPercent(live, allocated-before, uint64(limit)); next != percent {
			percent = next
			debug.SetGCPercent(percent)
		}
		before = allocated
	}
}

// readHeap returns the bytes of all allocations so far, and those that the last collection has kept.
func readHeap() (allocated, live uint64) {
	samples := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}, {Name: "/gc/heap/live:bytes"}}
	metrics.Read(samples)
	return samples[0].Value.Uint64(), samples[1].Value.Uint64()
}

// gcPercent returns the value of GOGC for a live heap and the bytes allocated in a second. It has
// coarse steps, because each change briefly stops all goroutines. It has a maximum, because the
// live heap may grow before the next change.
func gcPercent(live, perSecond, limit uint64) int {
	const step, most = 50, 400

	garbage := min(perSecond*uint64(collectorPause/time.Second), maxGarbage, limit/garbageShare)
	percent := min(garbage*100/max(live, 1), most)
	return max(int(percent)/step*step, defaultGCPercent)
}
