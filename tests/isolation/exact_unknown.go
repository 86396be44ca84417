package isolation

import (
	"fmt"
	"math"
	"slices"
	"sort"
)

// A window holds the commit timestamps that a transaction with an unknown outcome can
// have: those greater than after.at and at most by.at.
type window struct {
	after, by bound
	seen      bool // a read returned one of its values, so it has committed
	overlaps  bool // an earlier writer of one of its keys committed after its start
}

// A bound is the start of a transaction, and what that transaction did to a key.
type bound struct {
	at  uint64
	txn int
	did string
	key Bytes
}

func (b bound) String() string {
	return fmt.Sprintf("%s %s %q at %d", Name(b.txn), b.did, b.key, b.at)
}

func (w *window) empty() bool { return w.after.at >= w.by.at }

// impossible reports whether the transaction has committed although no timestamp fits.
func (w *window) impossible() bool { return w.seen && w.empty() }

func (w *window) lower(b bound) {
	if b.at < w.by.at {
		w.by = b
	}
}

// tookEffect reports whether a transaction has certainly committed.
func (e *exact) tookEffect(i int) bool { return e.h[i].Outcome == Committed || e.windows[i].seen }

// visibleAt returns the timestamp from which reads must see a transaction that took effect.
func (e *exact) visibleAt(i int) uint64 {
	if e.h[i].Outcome == Committed {
		return e.h[i].Commit
	}
	return e.windows[i].by.at
}

// boundUnknown computes the windows of the optimistic transactions.
func (e *exact) boundUnknown() {
	for i := range e.windows {
		e.windows[i] = window{after: bound{at: e.h[i].Start, txn: i}, by: bound{at: math.MaxUint64}}
	}
	latest := map[Bytes][]bound{} // for each possible version, the latest read of the one before it
	for _, key := range e.sorted {
		latest[key] = make([]bound, len(e.keys[key].possible)+1)
	}
	for _, r := range e.reads {
		at := r.at
		source, ok := e.source(r)
		if !ok || source >= 0 && e.h[source].unordered() {
			continue
		}
		next := 0
		if source >= 0 {
			next = e.startedBefore(e.keys[r.Key].possible, e.h[source].since()+1)
		}
		if at > latest[r.Key][next].at {
			latest[r.Key][next] = bound{at, r.txn, "did not see its write of", r.Key}
		}
		if r.Value != "" && e.h[source].Outcome == Unknown {
			e.windows[source].seen = true
			e.windows[source].lower(bound{at, r.txn, "saw its write of", r.Key})
		}
	}
	for _, key := range e.sorted {
		e.narrow(key, latest[key])
	}
}

// checkWindows reports the windows that are empty although their transaction was seen.
func (e *exact) checkWindows() {
	for i, w := range e.windows {
		if w.impossible() && w.after.txn != i { // otherwise two transactions have one start
			e.add(NoCommitTime, "%s took effect, but no commit time fits: %v, and %v", e.describe(i), w.by, w.after)
		}
	}
}

// source returns the newest transaction whose version a read can have returned, or -1 for
// the initial state. It reports false for a read that checkRead rejects in any case, or whose
// source may be a deletion that has no place in the order.
func (e *exact) source(r read) (txn int, ok bool) {
	at, k := r.at, e.keys[r.Key]
	if r.Value != "" {
		w, ok := e.writes[r.Pair]
		return w.txn, ok && w.final && e.h[w.txn].Outcome != Failed && e.h[w.txn].Start < at
	}
	if k == nil || e.unorderedDelete(r.Key, at) {
		return -1, false
	}
	for _, v := range slices.Backward(k.deletes[:e.startedBefore(k.deletes, at)]) {
		if e.h[v.txn].Commit <= at {
			return v.txn, true
		}
	}
	return -1, true
}

// startedBefore returns how many of the versions held their key before at.
func (e *exact) startedBefore(bySince []version, at uint64) int {
	return sort.Search(len(bySince), func(i int) bool { return e.h[bySince[i].txn].since() >= at })
}

// narrow applies what one key shows: a writer commits after every read of an older version,
// and by the start of the next writer.
func (e *exact) narrow(key Bytes, latest []bound) {
	possible := e.keys[key].possible
	missed, committed := bound{}, uint64(0)
	for n, v := range possible {
		if latest[n].at > missed.at {
			missed = latest[n]
		}
		w := &e.windows[v.txn]
		if missed.at > w.after.at {
			w.after = missed
		}
		w.overlaps = w.overlaps || committed > e.h[v.txn].Start
		committed = max(committed, e.h[v.txn].Commit)
	}
	next := bound{at: math.MaxUint64}
	for _, v := range slices.Backward(possible) {
		e.windows[v.txn].lower(next)
		if e.tookEffect(v.txn) {
			next = bound{e.h[v.txn].since(), v.txn, "started to overwrite", key}
		}
	}
}

// maybeDeleted reports whether a transaction with an unknown outcome can have deleted the
// writer's version of key by the timestamp at.
//
// A deletion has no unique value, so a read does not name the transaction that it saw. Each
// candidate must fit its own window, but the check does not search for a set of candidates
// that also fit each other. It can therefore miss a conflict between two unknown outcomes.
func (e *exact) maybeDeleted(key Bytes, writer int, at uint64) bool {
	deletes := e.keys[key].deletes
	for _, v := range deletes[e.startedBefore(deletes, e.h[writer].since()):] {
		t, w := &e.h[v.txn], &e.windows[v.txn]
		if t.since() >= at {
			break
		}
		if t.Outcome == Unknown && !w.overlaps && !w.empty() && w.after.at < at {
			return true
		}
	}
	return e.unorderedDelete(key, at)
}
