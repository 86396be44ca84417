package topology

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/proto/topologypb"
)

// wakeEvery is the shortest time between two rounds of waking. Under a steady flow of changes, a
// watcher that keeps up then gets several in one message.
const wakeEvery = 10 * time.Millisecond

// alarms wakes the watchers of the kinds that have changed. That takes time in proportion to their
// number, so it has a goroutine of its own.
type alarms struct {
	changed atomic.Uint32                               // a kindSet, since the last round
	due     chan struct{}                               // capacity one
	next    [allKinds + 1]atomic.Pointer[chan struct{}] // by kindSet; closed and replaced in a round
}

func newAlarms() *alarms {
	a := &alarms{due: make(chan struct{}, 1)}
	for kinds := range a.next {
		a.next[kinds].Store(new(make(chan struct{})))
	}
	return a
}

// await returns a channel that is closed after the next change of one of the kinds, or earlier.
func (a *alarms) await(kinds kindSet) <-chan struct{} { return *a.next[kinds].Load() }

// raise notes a change. It does not block.
func (a *alarms) raise(k topologypb.Kind) {
	a.changed.Or(uint32(setOf(k)))
	select {
	case a.due <- struct{}{}:
	default:
	}
}

func (a *alarms) run(ctx context.Context) {
	for {
		select {
		case <-a.due:
		case <-ctx.Done():
			return
		}
		changed := kindSet(a.changed.Swap(0))
		for kinds := range a.next {
			if kindSet(kinds)&changed != 0 {
				close(*a.next[kinds].Swap(new(make(chan struct{}))))
			}
		}
		_ = env.Real().Sleep(ctx, wakeEvery) // the next round sees the end of ctx
	}
}
