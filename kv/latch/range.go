package latch

import (
	"context"
	"slices"
)

// RangeGuard holds the latches of all keys in a range until it is released.
//
// It has a turn in every queue of its range. It joins the end of the queues that exist, and is put
// at the head of each one that begins later. So all queues still have the same order.
type RangeGuard struct {
	latches  *Latches
	from, to string
	guards   []*Guard
}

func (r *RangeGuard) contains(key string) bool { return key >= r.from && (r.to == "" || key < r.to) }

// AcquireRange is like Acquire for all keys in [from, to). An empty to is no bound. It excludes
// the holders of single keys, but not necessarily those of other ranges.
func (l *Latches) AcquireRange(ctx context.Context, from, to []byte) (*RangeGuard, error) {
	r := &RangeGuard{latches: l, from: string(from), to: string(to)}
	g := l.enqueueRange(r)
	if g.ready == nil {
		return r, nil
	}

	if err := g.wait(ctx); err != nil {
		r.Release()
		return nil, err
	}
	return r, nil
}

// enqueueRange returns the guard of the keys for which r must wait.
func (l *Latches) enqueueRange(r *RangeGuard) *Guard {
	l.mu.Lock()
	defer l.mu.Unlock()

	var busy [][]byte
	for key := range l.last {
		if r.contains(key) {
			busy = append(busy, []byte(key))
		}
	}
	slices.SortFunc(busy, slices.Compare) // a simulation must not depend on the order of a map

	g := l.join(l.newGuard(len(busy)), busy)
	r.guards = append(r.guards, g)
	l.ranges = append(l.ranges, r)
	return g
}

// admitRanges gives the ranges their turns in the queues that a command is about to begin.
func (l *Latches) admitRanges(keys [][]byte) {
	for i, key := range keys {
		if l.last[string(key)] != nil {
			continue
		}
		for _, r := range l.ranges {
			if r.contains(string(key)) {
				r.guards = append(r.guards, l.join(l.newGuard(1), keys[i:i+1]))
			}
		}
	}
}

// Release is like [Guard.Release].
func (r *RangeGuard) Release() {
	l := r.latches
	l.mu.Lock()
	l.ranges = slices.DeleteFunc(l.ranges, func(other *RangeGuard) bool { return other == r })
	l.mu.Unlock()

	for _, g := range r.guards { // no more are added now
		g.Release()
	}
}
