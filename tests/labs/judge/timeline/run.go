package timeline

import (
	"fmt"
	"slices"
)

const (
	keptEvents = 10_000

	// Of lines that are printed with no event between them, this many are kept at either end. So a
	// loop that prints without end does not displace the events that led to it.
	keptLines = 100
)

// run is the end of one run, up to its failure.
type run struct {
	events      []event
	dropped     int   // events before those
	first, last state // before and after the events
	hasLanes    bool
	lines       int // printed since the last event

	clock, blamed string
	failed, ended bool
	afterwards    []string // printed after the failure
}

func newRun() *run { return &run{first: newState(), last: newState()} }

func (r *run) add(e event) {
	switch {
	case r.ended || e.Kind == ended:
		r.ended = true
	case r.failed || e.Kind == failed:
		r.failed = true
		if (e.Kind == printed || e.Kind == told && !r.hasLanes) && len(r.afterwards) < keptLines {
			r.afterwards = append(r.afterwards, e.Text)
		}
	case e.Kind == clocked:
		r.clock = e.Text
	case e.Kind == blamed:
		r.blamed = e.Lane
	case e.Kind == told && r.hasLanes:
	case r.last.apply(e):
		r.keep(e)
	}
}

func (r *run) keep(e event) {
	if e.Lane != "" && !r.hasLanes {
		r.hasLanes = true
		r.events = slices.DeleteFunc(r.events, func(e event) bool { return e.Kind == told })
	}
	if r.lines++; e.Kind != printed {
		r.lines = 0
	}
	e.time = r.clock
	r.events = append(r.events, e)
	if left := r.lines - 2*keptLines; left > 1 {
		gap := len(r.events) - keptLines - 2
		r.events[gap].Kind, r.events[gap].Text = noted, fmt.Sprintf("%d printed lines are left out", left)
		r.events = slices.Delete(r.events, gap+1, gap+2)
	}
	if len(r.events) > keptEvents {
		r.first.apply(r.events[0])
		r.events = r.events[1:]
		r.dropped++
	}
}
