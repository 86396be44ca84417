package serve

import (
	"os"
	"runtime/debug"

	"github.com/flotillakv/flotilla/quantity"
)

// limitMemory sets the Go runtime's soft memory limit, unless the user has set GOMEMLIMIT.
func limitMemory(limit quantity.Size) {
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(int64(limit))
	}
}
