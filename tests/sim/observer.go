package sim

import (
	"fmt"
	"time"
)

// Observer follows a run in order to draw it. It must not change the run.
type Observer interface {
	// Clock gives the time of what follows.
	Clock(now time.Duration)
	// Running reports that the process of a machine starts or ends.
	Running(machine int, up bool)
	// Sent returns nil, or a function to call whenever a copy of the message reaches its machine.
	Sent(from, to int, message []byte) (arrived func())
	// Role reports the role of a machine in a region. It is empty if the replica is gone.
	Role(machine int, region uint64, role string, term uint64)
	// Remark reports anything else about a machine, or about all if machine is 0.
	Remark(machine int, text string)
}

// unobserved is the observer of a run that has none.
type unobserved struct{}

func (unobserved) Clock(time.Duration)              {}
func (unobserved) Running(int, bool)                {}
func (unobserved) Sent(int, int, []byte) func()     { return nil }
func (unobserved) Role(int, uint64, string, uint64) {}
func (unobserved) Remark(int, string)               {}

// NewWorld returns the empty world of a run.
func (r Run) NewWorld() *World {
	w := NewWorld(r.Seed, r.Line)
	if r.Observer != nil {
		w.Observer = r.Observer
	}
	return w
}

// Remarkf is Sayf for a line that the observer gets too.
func (w *World) Remarkf(machine int, format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	w.Sayf("%s", text)
	w.Observer.Remark(machine, text)
}
