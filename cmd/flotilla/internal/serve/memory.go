package serve

import (
	"context"
	"os"
	"runtime/debug"

	"github.com/flotillakv/flotilla/quantity"
)

// budgetMemory gives the process its memory limit, and paces the garbage collector until stop is called.
func budgetMemory(limit quantity.Size) (stop func()) {
	limitMemory(limit)
	ctx, stop := context.WithCancel(context.Background())
	go paceCollector(ctx, limit)
	return stop
}

// limitMemory sets the Go runtime's soft memory limit, unless the user has set GOMEMLIMIT.
func limitMemory(limit quantity.Size) {
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(int64(limit))
	}
}
