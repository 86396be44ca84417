package lab6

import (
	"slices"

	suite "github.com/flotillakv/flotilla/tests/labs/suites/lab6"
)

// Latches implements suite.Latches: one latch for each key of a store.
//
//lab:gap 6b.1
type Latches struct {
	newEvent func() suite.Event
	held     map[string]suite.Event // happens when the key's holder releases it
}

// NewLatches returns a *Latches in which all keys are free. Events from newEvent are its only way
// to wait; suite.Requests says why.
//
//lab:gap 6b.1
func (s *Steps) NewLatches(newEvent func() suite.Event) suite.Latches {
	return &Latches{newEvent: newEvent, held: map[string]suite.Event{}}
}

// Acquire returns when the caller alone holds the latches of all keys, which it does until it calls
// release. The keys come in any order, and a key may occur twice. Callers never deadlock, and one
// that shares no key with another does not wait.
//
//lab:gap 6b.1
func (l *Latches) Acquire(keys []string) (release func()) {
	// All requests take their keys in the same order, so none can wait for another in a cycle.
	keys = slices.Compact(slices.Sorted(slices.Values(keys)))
	released := l.newEvent()
	for _, key := range keys {
		for l.held[key] != nil {
			l.held[key].Wait()
		}
		l.held[key] = released
	}
	return func() {
		for _, key := range keys {
			delete(l.held, key)
		}
		released.Wake()
	}
}
