package events

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/scheduler/admin"
)

// A store that keeps restarting or disconnecting must not push the other events out of the log. In
// each flapWindow it gets flapAllowance such events, and the others are only counted.
const (
	flapWindow    = time.Hour
	flapAllowance = 10
)

// flaps counts the restarts and disconnections of stores.
type flaps struct {
	mu      sync.Mutex
	windows map[uint64]*window // by store
}

type window struct {
	began time.Time
	count int
}

// admit returns what to record in place of an event: itself, a notice, or nothing.
func (f *flaps) admit(now time.Time, e admin.Event) []admin.Event {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.windows == nil {
		f.windows = make(map[uint64]*window)
	}
	if f.windows[e.Store] == nil {
		f.windows[e.Store] = &window{began: now}
	}
	w := f.windows[e.Store]
	switch w.count++; {
	case w.count <= flapAllowance:
		return []admin.Event{e}
	case w.count == flapAllowance+1:
		return []admin.Event{storeEvent(e.Store, "flapping", "is flapping: its restarts and disconnections are only counted until %s",
			w.began.Add(flapWindow).UTC().Format(time.RFC3339))}
	}
	return nil
}

// expire ends the windows that are over, and calls counted for each in which events were left out.
func (f *flaps) expire(now time.Time, counted func(store uint64, n int)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(f.windows)) {
		if w := f.windows[id]; now.Sub(w.began) >= flapWindow {
			delete(f.windows, id)
			if w.count > flapAllowance {
				counted(id, w.count-flapAllowance)
			}
		}
	}
}
