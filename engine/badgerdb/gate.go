package badgerdb

import (
	"sync/atomic"
	"time"
)

// gate counts the open iterators, and can keep new ones from opening. An iterator keeps the files of
// all tables of its family on the disk, also of those that have been dropped.
type gate struct {
	open   atomic.Int64
	closed atomic.Pointer[chan struct{}] // nil, or a channel that is closed when iterators may open
}

func (g *gate) enter() {
	for {
		g.open.Add(1)
		reopened := g.closed.Load()
		if reopened == nil {
			return
		}
		g.open.Add(-1)
		<-*reopened
	}
}

func (g *gate) leave() { g.open.Add(-1) }

// drain makes new iterators wait until reopen is called, and reports whether the open ones were
// closed within the time. They may wait for each other, so it must be short.
func (g *gate) drain(within time.Duration) (reopen func(), drained bool) {
	reopened := make(chan struct{})
	g.closed.Store(&reopened)
	for began := time.Now(); ; time.Sleep(time.Millisecond) {
		if drained = g.open.Load() == 0; drained || time.Since(began) > within {
			return func() { g.closed.Store(nil); close(reopened) }, drained
		}
	}
}
