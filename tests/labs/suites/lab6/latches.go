package lab6

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// phase says how far a request is with its latches.
type phase int

const (
	unlatched phase = iota
	waiting
	holding
	released
)

// watchedLatches checks both the student's latches and the requests that use them.
type watchedLatches struct {
	*run
	inner Latches
}

func (l *watchedLatches) Acquire(keys []string) func() {
	q := l.caller()
	if q.phase != unlatched {
		l.fail(q, "a request acquires all its latches in one call, and keeps them from its read to its write", "calls Acquire a second time")
	}
	q.phase, q.latched = waiting, distinct(keys)
	q.repeats = len(q.latched) < len(keys)
	l.note(q, "asks for the latches of %q", keys)
	if !slices.Equal(q.latched, distinct(q.keys)) {
		l.misused(q, "a request latches all its keys and no others", fmt.Sprintf("asks for the latches of %q", keys))
	}
	release := l.inner.Acquire(slices.Clone(keys))
	if release == nil {
		l.fail(q, "Acquire returns the function that releases the latches", "got nil from Acquire")
	}
	if other, key := l.sharing(q, holding); other != nil {
		l.fail(q, "a latch has one holder at a time; another request may take a latch between Wake and the return of Wait",
			"got the latch of %q, which %s still holds", key, other.name)
	}
	q.phase = holding
	l.say(q, "holds its latches")
	l.t.Timeline().State(q.name, "", "holding latches", 0)
	return func() {
		if l.t.Failed() { // a deferred call, while the run ends
			return
		}
		if q.phase == released {
			l.fail(q, "a request releases its latches once, because another may hold them afterwards", "calls release a second time")
		}
		q.phase = released
		l.note(q, "releases its latches")
		l.t.Timeline().State(q.name, "", "", 0)
		release()
	}
}

// sharing returns another request in one of the phases that has asked for a latch of q, and its key.
func (l *watchedLatches) sharing(q *request, phases ...phase) (*request, string) {
	for _, other := range l.requests {
		for _, key := range q.latched {
			if other != q && slices.Contains(phases, other.phase) && slices.Contains(other.latched, key) {
				return other, key
			}
		}
	}
	return nil, ""
}

// checkWaiters checks that each waiting request has a reason to wait. It is called when none can run.
func (l *watchedLatches) checkWaiters() {
	held := slices.ContainsFunc(l.requests, func(q *request) bool { return q.phase == holding })
	var waiters []string
	for _, q := range l.requests {
		if q.phase != waiting {
			continue
		}
		waiters = append(waiters, q.name+": "+q.call)
		if other, _ := l.sharing(q, waiting, holding); other != nil {
			continue
		}
		rule := "requests without a common key do not wait for each other: each key has its own latch"
		if earlier, _ := l.sharing(q, released); earlier != nil {
			rule = "release frees all latches of its request, and no request that waits for them is forgotten"
		} else if q.repeats {
			rule = "a key may occur twice in a request, which must not wait for itself"
		}
		l.fail(q, rule, "waits, although no other request holds or wants any of its keys")
	}
	if len(waiters) > 0 && !held {
		l.t.Fatalf("deadlock: these requests wait in Acquire, and no request is left that could release a latch:\n  %s\n"+
			"rule: requests never wait for each other in a cycle, whatever the order of their keys, and release forgets no waiter", strings.Join(waiters, "\n  "))
	}
}

// misused notes that a request has used its latches wrongly.
func (r *run) misused(q *request, rule, what string) {
	if r.strict {
		r.fail(q, rule, "%s", what)
	}
	q.misuse = cmp.Or(q.misuse, fmt.Sprintf("\nlikely cause: %s %s, but %s", q.name, what, rule))
}

func distinct(keys []string) []string { return slices.Compact(slices.Sorted(slices.Values(keys))) }
