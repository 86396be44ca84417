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
//   - A locking read of a pessimistic transaction returns that commit or a later one.
//   - Nobody else commits a key between a read that protects it and the reader's commit.
//   - Committed writers of a key do not overlap, unless the later one is pessimistic, and has
//     read the key with a lock or not at all.
//   - A commit timestamp is after its start timestamp, and timestamps follow real time. Starts are
//     unique. A commit may equal another commit, or the start of a transaction that sees it.
//   - One commit time explains all that was and was not seen of an unknown outcome.
//   - A read without a timestamp is linearizable for its key.
//
// The check takes O(n log n) for n reads and writes, and compares each read without a timestamp
// with all uses of its key.
func Exact(h History) []Finding {
	e := &exact{h: h, keys: map[Bytes]*versions{}, writes: map[Pair]write{}, windows: make([]window, len(h))}
	e.checkTimestamps()
	e.checkRealTime()
	e.index()
	for i := range h {
		e.collectReads(i)
	}
	e.boundUnknown()
	e.boundUnordered()
	e.checkWindows()
	for _, key := range e.sorted {
		e.checkWriters(key)
	}
	for _, r := range e.reads {
		e.checkRead(r)
	}
	for _, r := range e.later {
		e.checkLater(r)
	}
	e.checkLatest()
	return e.findings
}

type exact struct {
	findings
	h       History
	keys    map[Bytes]*versions
	sorted  []Bytes // all keys that any transaction wrote
	writes  map[Pair]write
	reads   []read   // without reads of a transaction's own writes
	later   []read   // locking reads of which only the earliest possible time is known
	latest  []read   // without a timestamp
	windows []window // by transaction; only for unknown outcomes
}

// A version is the last write of a transaction to a key.
type version struct {
	txn   int
	value Bytes
}

// versions holds the versions of one key. Writers of a key must not overlap, so the order
// in which they held the key (see since) is also the order of their commits, even of the unknown ones.
type versions struct {
	possible []version // of transactions that did not fail, by since
	deletes  []version // the deletions among them
	certain  []version // of transactions that committed or were seen, by visibleAt

	unordered []version // of pessimistic transactions with an unknown outcome; in no other list
}

// A write is the origin of a value.
type write struct {
	txn   int
	final bool
}

type read struct {
	txn int
	Pair
	at       uint64
	atCommit bool // the read protects its key, and at is the time of the reader's commit
}

// index finds the origin of every value and the possible versions of every key.
func (e *exact) index() {
	for _, i := range e.h.order((*Txn).since) {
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
			switch k := e.keys[op.Key]; {
			case replaced[op.Key] || t.Outcome == Failed:
			case t.unordered():
				k.unordered = append(k.unordered, version{i, op.Value})
			default:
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
	t, own, locked := &e.h[i], map[Bytes]Bytes{}, map[Pair]bool{}
	var protected, plain []Pair
	note := func(op *Op, p Pair) {
		switch wrote, ok := own[p.Key]; {
		case ok && wrote != p.Value:
			e.add(Internal, "%s wrote %s to %q and then read %s", Name(i), shown(wrote), p.Key, shown(p.Value))
			return
		case ok || locked[p]: // any read may repeat what a locking read has returned
			return
		case t.Pessimistic && op.ForUpdate:
			locked[p], e.later = true, append(e.later, read{txn: i, Pair: p, at: t.Start})
		default:
			e.reads = append(e.reads, read{txn: i, Pair: p, at: t.Start})
		}
		if op.ForUpdate || t.Serializable {
			protected = append(protected, p)
		} else if t.Pessimistic {
			plain = append(plain, p)
		}
	}
	for _, op := range t.Ops {
		switch {
		case op.writes():
			own[op.Key] = op.Value
		case t.Latest:
			e.latest = append(e.latest, read{txn: i, Pair: Pair{op.Key, op.Value}})
		case op.Kind == Get:
			note(&op, Pair{op.Key, op.Value})
		default:
			if flaw := rangeFlaw(&op); flaw != "" {
				e.add(BadRange, "%s read the range from %q to %q and got %s", Name(i), op.Key, op.To, flaw)
			} else {
				rangeReads(&op, e.sorted, func(p Pair) { note(&op, p) })
			}
		}
	}
	for _, p := range plain { // a read of the snapshot protects a key that the transaction then overwrites
		_, wrote := own[p.Key]
		if wrote && !slices.ContainsFunc(t.Ops, func(op Op) bool { return op.ForUpdate && op.Key == p.Key }) {
			protected = append(protected, p)
		}
	}
	e.repeatAtCommit(i, protected, own)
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
		if last >= 0 && e.h[last].Commit > t.since() {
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
	at, newest := r.at, e.newest(r)
	if r.Value == "" {
		if newest.value != "" && !e.windows[newest.txn].impossible() && !e.maybeDeleted(r.Key, newest.txn, at) {
			e.reportMissed(r, newest)
		}
		return
	}
	switch writer, ok := e.checkOrigin(r); {
	case !ok:
	case e.h[writer].Start >= at || e.h[writer].Commit > at:
		e.report(r, FutureRead, "which %s wrote later", e.describe(writer))
	case e.h[writer].unordered(): // its window is checked
	case newest.value != r.Value && newest.txn >= 0 && e.h[newest.txn].Outcome == Committed: // or else its window is empty
		e.reportMissed(r, newest)
	}
}

// newest returns the newest version that a read must have seen. Its transaction is -1 if there is none.
func (e *exact) newest(r read) version {
	if k := e.keys[r.Key]; k != nil {
		if n := sort.Search(len(k.certain), func(i int) bool { return e.visibleAt(k.certain[i].txn) > r.at }); n > 0 {
			return k.certain[n-1]
		}
	}
	return version{txn: -1}
}

// checkOrigin returns the writer of a value that was read, or reports that nobody can have committed it.
func (e *exact) checkOrigin(r read) (writer int, ok bool) {
	w, written := e.writes[r.Pair]
	switch {
	case written && w.final && e.h[w.txn].Outcome != Failed:
		return w.txn, true
	case r.atCommit: // the read itself is reported
	case !written:
		e.report(r, Garbage, "which no transaction wrote")
	case e.h[w.txn].Outcome == Failed:
		e.report(r, AbortedRead, "which the failed %s wrote", Name(w.txn))
	default:
		e.report(r, IntermediateRead, "which %s replaced before it committed", Name(w.txn))
	}
	return 0, false
}

func (e *exact) reportMissed(r read, v version) {
	a := StaleRead
	if r.atCommit {
		a = Unprotected
	}
	e.report(r, a, "but %s had written %s", e.describe(v.txn), shown(v.value))
}

func (e *exact) report(r read, a Anomaly, format string, args ...any) {
	when := fmt.Sprintf("at %d", r.at)
	if r.atCommit {
		when = fmt.Sprintf("and protected it until its commit at %d", e.h[r.txn].Commit)
	}
	e.add(a, "%s read %s from %q %s, %s", Name(r.txn), shown(r.Value), r.Key, when, fmt.Sprintf(format, args...))
}

func (e *exact) describe(i int) string {
	t := &e.h[i]
	if t.Outcome == Unknown {
		return fmt.Sprintf("%s (start %d, outcome unknown)", Name(i), t.Start)
	}
	return fmt.Sprintf("%s (start %d, commit %d)", Name(i), t.Start, t.Commit)
}
