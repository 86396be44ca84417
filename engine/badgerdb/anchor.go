package badgerdb

import (
	"bytes"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/y"
)

// The anchor is a row that keeps Badger from dropping tombstones too early.
//
// A compaction drops a tombstone if no level below its output overlaps the key range of its
// input. Badger 4.9.6 forgets the older tables of level 0 that are not in the input. For example,
// one compactor moves the ten oldest tables down, while the other merges the next four within
// level 0. If the deeper levels hold nothing in that range yet, the merge drops the tombstones,
// and the rows in the ten older tables come back.
//
// So every memtable gets the anchor, which has the greatest key and is never deleted:
//
//   - All tables of level 0 overlap. A compaction out of level 0 therefore takes all of them, and
//     leaves no older table above its output.
//   - Once the anchor has reached a deeper level, that level overlaps every compaction within
//     level 0, which therefore keeps its tombstones.
//
// Until the tables show both, no version may be dropped at all (discardUpTo). That is the case in
// a directory of an earlier release, up to its next compaction out of level 0.

// needsAnchor reports whether the next transaction may be the first of a memtable.
func (m *memtable) needsAnchor() bool { return m.held.entries == 0 || m.mayBeFull() }

// putAnchor adds the anchor to the transaction.
func (w *writer) putAnchor() error {
	w.engine.memtable.anchored = true
	return w.set(anchorKey, w.take(w.engine.appendAnchor))
}

// isAnchored reports whether all tables of level 0 hold the anchor, and a deeper one does too.
func isAnchored(tables []badger.TableInfo) bool {
	below := false
	for _, t := range tables {
		holds := bytes.Equal(y.ParseKey(t.Right), anchorKey)
		if t.Level == 0 && !holds {
			return false
		}
		below = below || t.Level > 0 && holds
	}
	return below
}

// noteAnchor is called whenever tables may have left level 0.
func (e *Engine) noteAnchor() {
	if e.opened.Load() && !e.anchored.Load() && isAnchored(e.db.Tables()) {
		e.anchored.Store(true)
	}
}

// discardUpTo lets compactions drop the versions that are hidden as of floor.
// REQUIRES: writing is held.
func (e *Engine) discardUpTo(floor uint64) {
	if e.anchored.Load() {
		e.db.SetDiscardTs(floor)
	}
}

// lowerAnchor moves the first batch of a new database below level 0. Otherwise the first
// compaction would have to keep every version, and leave them all in the last level.
// REQUIRES: writing is held.
func (e *Engine) lowerAnchor() error {
	if e.probeRoom(e.opts.MemtableBytes) != nil {
		return nil // the flush would wait for disk space
	}
	defer e.compactions.Store(0) // Stats counts those that merge tables
	return e.flush()
}
