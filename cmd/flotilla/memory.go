package main

import (
	"os"
	"runtime/debug"

	"github.com/flotillakv/flotilla/quantity"
)

// limitMemory tells the Go runtime what the stores of this process may take together: near it
// the runtime collects garbage sooner. A limit that the user gives the runtime stays.
func limitMemory(limit quantity.Size) {
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(int64(limit))
	}
}
