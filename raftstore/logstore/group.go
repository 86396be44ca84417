package logstore

import (
	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pkg/errors"
)

// maxStateKey bounds the keys of SetState.
const maxStateKey = 15

// Group is an ordered list of changes to any number of regions. It is data and touches
// no file. A Group is not safe for concurrent use; after Write it may be Reset and used
// again.
//
// A Group keeps the entries and values it is given, and so does the store's
// cache afterwards: they must not be changed any more.
type Group struct {
	ops   []op
	bytes int
}

// op is one change. Its kind determines which fields are used.
type op struct {
	kind    kind
	region  uint64
	entries []*eraftpb.Entry // entriesAppended
	hard    hardState        // hardStateSet
	index   uint64           // begun, compacted; purged: the first segment that is needed
	term    uint64           // begun, compacted
	key     byte             // stateSet, stateDelete
	value   []byte           // stateSet
}

// hardState is eraftpb.HardState without its bookkeeping.
type hardState struct{ term, vote, commit uint64 }

// Append puts entries at the end of a region's log. Entries that exist from
// entries[0].Index on are overwritten. The indexes are contiguous, and the first
// is at most one beyond the region's last.
func (g *Group) Append(region uint64, entries []*eraftpb.Entry) {
	if len(entries) == 0 {
		return
	}
	for i, e := range entries {
		if e.Index != entries[0].Index+uint64(i) {
			panic(errors.Errorf("region %d: entry %d follows entry %d", region, e.Index, entries[0].Index+uint64(i)-1))
		}
		g.bytes += entryBytes(e)
	}
	g.add(op{kind: entriesAppended, region: region, entries: entries})
}

// SetHardState replaces a region's hard state.
func (g *Group) SetHardState(region uint64, h *eraftpb.HardState) {
	g.add(op{kind: hardStateSet, region: region, hard: hardState{h.Term, h.Vote, h.Commit}})
}

// SetState replaces one of a region's small durable marks; nil removes it. Keys
// are below 16.
func (g *Group) SetState(region uint64, key byte, value []byte) {
	if key > maxStateKey {
		panic(errors.Errorf("region %d: state key %d is beyond %d", region, key, maxStateKey))
	}
	if value == nil {
		g.add(op{kind: stateDeleted, region: region, key: key})
		return
	}
	g.bytes += len(value)
	g.add(op{kind: stateSet, region: region, key: key, value: value})
}

// Begin empties a region's log. The log continues after index, which counts as an entry
// of the given term. New regions and snapshots use it.
func (g *Group) Begin(region, index, term uint64) {
	g.add(op{kind: begun, region: region, index: index, term: term})
}

// Compact drops the entries up to index, whose term is given; later entries stay.
// Beyond the last entry it equals Begin. An index that is already compacted is ignored.
func (g *Group) Compact(region, index, term uint64) {
	g.add(op{kind: compacted, region: region, index: index, term: term})
}

// Destroy removes a region: entries, hard state and marks.
func (g *Group) Destroy(region uint64) {
	g.add(op{kind: destroyed, region: region})
}

// Empty reports whether nothing has been added since Reset.
func (g *Group) Empty() bool { return len(g.ops) == 0 }

// Bytes returns the approximate size of the group in the log, before padding.
func (g *Group) Bytes() int { return g.bytes }

// Reset empties the group for reuse.
func (g *Group) Reset() {
	clear(g.ops)
	g.ops, g.bytes = g.ops[:0], 0
}

// opBytes is the approximate size of an op without entries and values.
const opBytes = 16

func (g *Group) add(o op) {
	g.ops = append(g.ops, o)
	g.bytes += opBytes
}
