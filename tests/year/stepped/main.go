//go:build stepped && linux && amd64

// Command stepped is the flotilla command with a date that a test can change, although all hosts of
// the campaign share one kernel. It adds the seconds in the file /run/clock-step to the machine's date,
// as after settimeofday. Its monotonic clock is not changed.
//
// It replaces the runtime's pointer to clock_gettime, so link it with -checklinkname=0.
package main

import (
	"context"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/flotillakv/flotilla/cmd/flotilla/cli"
	"github.com/flotillakv/flotilla/env"
)

// The assembly code reads these variables.
var (
	stepSeconds int64
	realGettime uintptr
)

func install()
func steppedGettime()

func readStep() {
	text, _ := os.ReadFile("/run/clock-step") // a missing file changes nothing
	if seconds, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64); err == nil {
		atomic.StoreInt64(&stepSeconds, seconds)
	}
}

// version is set by the Makefile.
var version string

func main() {
	readStep()
	install()
	go func() {
		for env.Real().Sleep(context.Background(), 100*time.Millisecond) == nil {
			readStep()
		}
	}()
	cli.Main(cli.Options{Version: version})
}
