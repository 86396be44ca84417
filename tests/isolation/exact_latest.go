package isolation

import (
	"maps"
	"math"
	"slices"
)

// A sighting is a read or a write of one key by a transaction that has succeeded. It names versions
// by the since of their writers, and the initial state by 0.
type sighting struct {
	txn    int
	value  Bytes
	before uint64 // the key had at most this version when the transaction began
	after  uint64 // it had at least this one when the transaction ended
}

// checkLatest checks that the reads without a timestamp are linearizable for their keys. The order
// of a key's versions is known, so it suffices that the key never goes back in real time between
// such a read and any other sighting.
func (e *exact) checkLatest() {
	byKey := map[Bytes][]sighting{}
	for _, r := range e.latest {
		if r.Value != "" {
			if _, ok := e.checkOrigin(r); !ok {
				continue
			}
		}
		byKey[r.Key] = append(byKey[r.Key], e.sightingOf(r))
	}

	others := map[Bytes][]sighting{}
	for _, r := range slices.Concat(e.reads, e.later) {
		if byKey[r.Key] != nil && !r.atCommit && e.h[r.txn].Outcome == Committed {
			others[r.Key] = append(others[r.Key], e.sightingOf(r))
		}
	}

	for _, key := range slices.Sorted(maps.Keys(byKey)) {
		all := slices.Concat(byKey[key], others[key], e.acknowledged(key))
		for _, latest := range byKey[key] {
			for _, other := range all {
				if e.goesBack(key, other, latest) || e.goesBack(key, latest, other) {
					break
				}
			}
		}
	}
}

// acknowledged returns the writes of a key that are known to have committed.
func (e *exact) acknowledged(key Bytes) (writes []sighting) {
	if e.keys[key] == nil {
		return nil
	}

	for _, v := range e.keys[key].possible {
		if t := &e.h[v.txn]; t.Outcome == Committed {
			writes = append(writes, sighting{txn: v.txn, value: v.value, before: t.since() - 1, after: t.since()})
		}
	}
	return writes
}

func (e *exact) sightingOf(r read) sighting {
	s := sighting{txn: r.txn, value: r.Value, before: math.MaxUint64}
	if w, ok := e.writes[r.Pair]; ok && !e.h[w.txn].unordered() {
		s.before, s.after = e.h[w.txn].since(), e.h[w.txn].since()
	}
	if r.Value != "" || e.keys[r.Key] == nil || e.unorderedDelete(r.Key, math.MaxUint64) {
		return s
	}

	// Absence does not name its writer. It may come from any deletion that had begun.
	s.before = 0
	for _, v := range e.keys[r.Key].deletes {
		if e.h[v.txn].Began <= e.h[r.txn].Ended {
			s.before = e.h[v.txn].since()
		}
	}
	return s
}

// goesBack adds a finding and returns true if b follows a in real time, and has an older version.
func (e *exact) goesBack(key Bytes, a, b sighting) bool {
	first, second := &e.h[a.txn], &e.h[b.txn]
	follows := first.Ended < second.Began || first.Ended == second.Began && first.Client == second.Client && a.txn < b.txn
	if !follows || second.Past || a.after <= b.before {
		return false
	}

	e.add(NotLinearizable, "%s ended at %v with %s in %q, but %s began at %v and is ordered before that, with %s",
		Name(a.txn), first.Ended, shown(a.value), key, Name(b.txn), second.Began, shown(b.value))
	return true
}
