package isolation

import "slices"

// since returns a time after which nobody else has committed a key that the transaction writes,
// until its own commit. A history does not show when a pessimistic transaction took its locks.
func (t *Txn) since() uint64 {
	if t.Pessimistic && t.Commit > t.Start {
		return t.Commit - 1
	}
	return t.Start
}

// unordered reports whether the place of a transaction among the writers of a key is unknown.
func (t *Txn) unordered() bool { return t.Pessimistic && t.Outcome == Unknown }

// repeatAtCommit adds the reads that protect their keys once more, at the time of the commit.
func (e *exact) repeatAtCommit(i int, protected []Pair, written map[Bytes]Bytes) {
	t := &e.h[i]
	if t.Commit <= t.Start {
		return
	}
	for _, p := range protected {
		r := read{txn: i, Pair: p, at: t.Commit, atCommit: true}
		if _, wrote := written[p.Key]; wrote {
			r.at--
		}
		e.reads = append(e.reads, r)
	}
}

// checkLater checks that a locking read returns the newest version at the start, or a later one.
func (e *exact) checkLater(r read) {
	newest := e.newest(r)
	if r.Value != "" {
		writer, ok := e.checkOrigin(r)
		if ok && newest.txn >= 0 && !e.h[writer].unordered() && e.h[writer].since() < e.h[newest.txn].since() {
			e.reportMissed(r, newest)
		}
		return
	}
	if newest.value == "" {
		return
	}
	k := e.keys[r.Key]
	if e.startedBefore(k.deletes, e.h[newest.txn].since()) == len(k.deletes) && !slices.ContainsFunc(k.unordered, func(v version) bool { return v.value == "" }) {
		e.reportMissed(r, newest)
	}
}

// unorderedDelete reports whether an unordered transaction can have deleted a key by the timestamp at.
func (e *exact) unorderedDelete(key Bytes, at uint64) bool {
	return slices.ContainsFunc(e.keys[key].unordered, func(v version) bool { return v.value == "" && e.h[v.txn].Start < at })
}

// boundUnordered computes the windows of the unordered transactions. Such a transaction commits
// after what its locking reads returned, by the time of a read that sees it, and after any read
// that returns a version from before its window.
func (e *exact) boundUnordered() {
	raise := func(txn int, b bound) {
		if w := &e.windows[txn]; b.at > w.after.at {
			w.after = b
		}
	}
	for _, r := range e.later {
		if w, ok := e.writes[r.Pair]; ok && e.h[r.txn].unordered() {
			raise(r.txn, bound{e.h[w.txn].Commit, w.txn, "committed what it read from", r.Key})
		}
	}
	for _, r := range e.reads {
		source, ok := e.source(r)
		if !ok {
			continue
		}
		if source >= 0 && e.h[source].unordered() {
			e.windows[source].seen = true
			e.windows[source].lower(bound{r.at, r.txn, "saw its write of", r.Key})
		}
		for _, v := range e.keys[r.Key].unordered {
			if source < 0 || e.h[source].Outcome == Committed && e.h[source].Commit <= e.windows[v.txn].after.at {
				raise(v.txn, bound{r.at, r.txn, "did not see its write of", r.Key})
			}
		}
	}
}
