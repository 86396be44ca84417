package ledger

import (
	"sort"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/tests/sim"
)

// OnClosed judges a replica that would serve reads up to a closed time. Its engine must have the
// version or the lock of every transaction that commits by then. A transaction without an outcome
// and without a lock here must therefore commit later, which decide checks.
func (l *Ledger) OnClosed(machine int, e engine.Engine, r *metapb.Region, closed uint64) {
	l.tally.Counts[sim.ClosedTimes]++
	err := withReader(e, func(reader *mvcc.Reader) error {
		for _, key := range l.keysIn(r, "", "") {
			if err := l.closeKey(machine, reader, key, closed); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		l.world.Fail("machine %d: region %d: %v", machine, r.Id, err)
	}
}

func (l *Ledger) closeKey(machine int, r *mvcc.Reader, key string, closed uint64) error {
	k, stored := l.keys[key], mvcc.EncodeKey([]byte(key))
	lock, _, err := r.Lock(stored)
	if err != nil {
		return err
	}
	holds := func(w *write) bool { return lock.Start == w.txn.start && lock.Kind != mvcc.Pessimistic }
	k.closed = max(k.closed, closed)
	for _, w := range k.pending {
		if !holds(w) {
			w.closed = max(w.closed, closed)
		}
	}
	w := k.at(closed)
	if w == nil || holds(w) || w.txn.commit <= l.CollectPoint {
		return nil
	}
	v, _, err := r.Version(stored, closed)
	if err == nil && v.Start != w.txn.start {
		l.world.Fail("machine %d has closed %q at %d, and has neither the lock nor the version of transaction %d, which committed at %d",
			machine, key, closed, w.txn.start, w.txn.commit)
	}
	return err
}

// at returns the newest commit at or before a time, or nil.
func (k *keyState) at(time uint64) *write {
	if n := sort.Search(len(k.commits), func(i int) bool { return k.commits[i].txn.commit > time }); n > 0 {
		return k.commits[n-1]
	}
	return nil
}

// OnResolved records the smallest resolved time of all stores. No version may appear at or below it.
func (l *Ledger) OnResolved(resolved uint64) { l.resolved = max(l.resolved, resolved) }
