package judge

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"time"
)

// limits end a run that would not end by itself. They are far above what a solution needs.
type limits struct {
	simulated, realTime time.Duration
	heapBytes           uint64
}

var usualLimits = limits{simulated: time.Minute, realTime: 10 * time.Minute, heapBytes: 2 << 30}

const (
	lookEvery  = 20 * time.Millisecond
	stackBytes = 64 << 20 // ends an endless recursion soon
)

// run carries out one run and its cleanups.
func (p plan) run(t *T) Result {
	done := make(chan struct{})
	go func() {
		defer close(done)
		if !guard(t, func() { p.check(t) }) {
			t.Error("the run ended early, by runtime.Goexit")
		}
		t.cancel()
		for f := t.nextCleanup(); f != nil; f = t.nextCleanup() {
			guard(t, f)
		}
	}()
	runaway := p.watch(done)
	if runaway != "" {
		stacks := make([]byte, 1<<20)
		t.Error(runaway + frames(string(stacks[:runtime.Stack(stacks, true)])))
	}
	t.timeline.End()
	r := t.outcome()
	r.runaway = runaway != ""
	return r
}

// guard reports whether f returned. A panic fails the run.
func guard(t *T, f func()) (returned bool) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer func() {
			if v := recover(); v != nil {
				t.decide(Crash(fmt.Sprintf("panic: %v\n\n%s", v, debug.Stack())))
			}
		}()
		f()
		returned = true
	}()
	<-done
	return returned
}

// watch waits for the end of a run, or returns the limit that the run has passed. It counts its
// own looks and not the clock, so the time in a debugger or a suspended machine does not count.
func (p plan) watch(done <-chan struct{}) string {
	limit := p.limits.simulated
	if p.realTime {
		limit = p.limits.realTime
	}
	ticker := time.NewTicker(lookEvery)
	defer ticker.Stop()
	heap := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	for range limit / lookEvery {
		select {
		case <-done:
			return ""
		case <-ticker.C:
		}
		if metrics.Read(heap); heap[0].Value.Uint64() > p.limits.heapBytes {
			return fmt.Sprintf("the run holds more than %d MiB of memory: look for a loop that appends without end", p.limits.heapBytes>>20)
		}
	}
	return fmt.Sprintf("the run has not ended after %v: look for an endless loop, or a wait for something that never comes", limit)
}
