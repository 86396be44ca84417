package isolation

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sort"
)

// Exact checks a history against its timestamps, and returns what it finds wrong. All keys
// must be absent when the history begins.
//
//   - A read returns the transaction's own write, or else the newest commit at or before
//     its start. A range is a read of every key that it covers, in order.
//   - Committed writers of a key do not overlap.
//   - A commit timestamp is after its start timestamp, and timestamps follow real time. Starts are
//     unique. A commit may equal another commit, or the start of a transaction that sees it.
//   - One commit time explains all that was and was not seen of an unknown outcome.
//
// The check takes O(n log n) for n reads and writes.
func Exact(h History) []Finding {
	e := &exact{h: h, keys: map[Bytes]*versions{}, writes: map[Pair]write{}, windows: make([]window, len(h))}
	e.checkTimestamps()
	e.checkRealTime()
	e.index()
	for i := range h {
		e.collectReads(i)
	}
	e.boundUnknown()
	for _, key := range e.sorted {
		e.checkWriters(key)
	}
	for _, r := range e.reads {
		e.checkRead(r)
	}
	return e.findings
}

type exact struct {
	findings
	h       History
	keys    map[Bytes]*versions
	sorted  []Bytes // all keys that any transaction wrote
	writes  map[Pair]write
	reads   []read   // without reads of a transaction's own writes
	windows []window // by transaction; only for unknown outcomes
}

// A version is the last write of a transaction to a key.
type version struct {
	txn   int
	value Bytes
}

// versions holds the versions of one key. Writers of a key must not overlap, so the order
// of their starts is also the order of their commits, even of the unknown ones.
type versions struct {
	possible []version // of transactions that did not fail, by start
	deletes  []version // the deletions among them
	certain  []version // of transactions that committed or were seen, by visibleAt
}

// A write is the origin of a value.
type write struct {
	txn   int
	final bool
}

type read struct {
	txn int
	Pair
}

// index finds the origin of every value and the possible versions of every key.
func (e *exact) index() {
	for _, i := range e.h.order(func(t *Txn) uint64 { return t.Start }) {
		t, replaced := &e.h[i], map[Bytes]bool{}
		for _, op := range slices.Backward(t.Ops) {
			if !op.writes() {
				continue
			}
			if e.keys[op.Key] == nil {
				e.keys[op.Key] = &versions{}
			}
			if _, twice := e.writes[Pair{op.Key, op.Value}]; twice || (op.Value == "") != (op.Kind == Delete) {
				e.add(Malformed, "%s wrote %s to %q, but a put needs a unique value and a delete none", Name(i), shown(op.Value), op.Key)
			} else if op.Value != "" {
				e.writes[Pair{op.Key, op.Value}] = write{i, !replaced[op.Key]}
			}
			if k := e.keys[op.Key]; !replaced[op.Key] && t.Outcome != Failed {
				k.possible = append(k.possible, version{i, op.Value})
				if op.Value == "" {
					k.deletes = append(k.deletes, version{i, ""})
				}
			}
			replaced[op.Key] = true
		}
	}
	e.sorted = slices.Sorted(maps.Keys(e.keys))
}

// collectReads checks a transaction's reads of its own writes, and keeps its other reads.
func (e *exact) collectReads(i int) {
	own := map[Bytes]Bytes{}
	note := func(p Pair) {
		if wrote, ok := own[p.Key]; !ok {
			e.reads = append(e.reads, read{i, p})
		} else if wrote != p.Value {
			e.add(Internal, "%s wrote %s to %q and then read %s", Name(i), shown(wrote), p.Key, shown(p.Value))
		}
	}
	for _, op := range e.h[i].Ops {
		switch {
		case op.writes():
			own[op.Key] = op.Value
		case op.Kind == Get:
			note(Pair{op.Key, op.Value})
		default:
			if flaw := rangeFlaw(&op); flaw != "" {
				e.add(BadRange, "%s read the range from %q to %q and got %s", Name(i), op.Key, op.To, flaw)
			} else {
				rangeReads(&op, e.sorted, note)
			}
		}
	}
}

// checkWriters checks that the known commits of a key do not overlap with later writers.
// The windows of unknown outcomes do the same for them.
func (e *exact) checkWriters(key Bytes) {
	k, last := e.keys[key], -1 // the last writer with a known commit
	for _, v := range k.possible {
		if !e.tookEffect(v.txn) {
			continue
		}
		k.certain = append(k.certain, v)
		t := &e.h[v.txn]
		if last >= 0 && e.h[last].Commit > t.Start {
			e.add(LostUpdate, "%s and %s overlap, and both wrote %q", e.describe(last), e.describe(v.txn), key)
		}
		if t.Outcome == Committed {
			last = v.txn
		}
	}
	slices.SortStableFunc(k.certain, func(a, b version) int { return cmp.Compare(e.visibleAt(a.txn), e.visibleAt(b.txn)) })
}

// checkRead compares a read with the newest version that it must have seen.
func (e *exact) checkRead(r read) {
	at, newest := e.h[r.txn].Start, version{txn: -1}
	if k := e.keys[r.Key]; k != nil {
		if n := sort.Search(len(k.certain), func(i int) bool { return e.visibleAt(k.certain[i].txn) > at }); n > 0 {
			newest = k.certain[n-1]
		}
	}
	report := func(a Anomaly, format string, args ...any) {
		e.add(a, "%s read %s from %q at %d, %s", Name(r.txn), shown(r.Value), r.Key, at, fmt.Sprintf(format, args...))
	}
	stale := func() {
		report(StaleRead, "but %s had written %s", e.describe(newest.txn), shown(newest.value))
	}
	if r.Value == "" {
		if newest.value != "" && !e.windows[newest.txn].impossible() && !e.maybeDeleted(r.Key, newest.txn, at) {
			stale()
		}
		return
	}
	switch w, written := e.writes[r.Pair]; {
	case !written:
		report(Garbage, "which no transaction wrote")
	case e.h[w.txn].Outcome == Failed:
		report(AbortedRead, "which the failed %s wrote", Name(w.txn))
	case !w.final:
		report(IntermediateRead, "which %s replaced before it committed", Name(w.txn))
	case e.h[w.txn].Start >= at || e.h[w.txn].Commit > at:
		report(FutureRead, "which %s wrote later", e.describe(w.txn))
	case newest.value != r.Value && newest.txn >= 0 && e.h[newest.txn].Outcome == Committed: // or else its window is empty
		stale()
	}
}

func (e *exact) describe(i int) string {
	t := &e.h[i]
	if t.Outcome == Unknown {
		return fmt.Sprintf("%s (start %d, outcome unknown)", Name(i), t.Start)
	}
	return fmt.Sprintf("%s (start %d, commit %d)", Name(i), t.Start, t.Commit)
}
