package machine

import (
	"fmt"
	"slices"

	"github.com/pingcap/kvproto/pkg/eraftpb"
)

// Logs holds the Raft log of each peer of a store, by the peer's id. Each change is atomic, and
// durable when its method returns. No change spans Logs and Engine.
type Logs interface {
	// Read returns a peer's log, which is the zero Log if it has none. It copies nothing.
	Read(peer uint64) Log

	Write(peer uint64, w LogWrite)

	// Compact drops the entries up to index, and the snapshot. It does nothing if the log does
	// not have that entry.
	Compact(peer, index uint64)

	Delete(peer uint64)
}

// Position names an entry.
type Position struct{ Index, Term uint64 }

// Origin is the position after which the log of every region begins. It stands for the rows with
// which the region was created, so a peer with an empty log cannot catch up without a snapshot.
var Origin = Position{Index: 5, Term: 5}

// Log is the durable state of a peer's Raft.
type Log struct {
	HardState eraftpb.HardState
	Base      Position          // of the entry before the first
	Snapshot  *eraftpb.Snapshot // at Base, if a snapshot has replaced the log since its last compaction
	Entries   []*eraftpb.Entry
}

// LogWrite is a change to a log. Each field may be empty.
type LogWrite struct {
	Begin     bool              // lets the empty log of a new region begin after Origin
	Snapshot  *eraftpb.Snapshot // replaces all entries
	Entries   []*eraftpb.Entry  // follow the log, or replace its end
	HardState *eraftpb.HardState
}

// LastIndex returns the index of the last entry, or that of Base if there is none.
func (l Log) LastIndex() uint64 { return l.Base.Index + uint64(len(l.Entries)) }

// Entry returns the entry with an index, or nil.
func (l Log) Entry(index uint64) *eraftpb.Entry {
	if index <= l.Base.Index || index > l.LastIndex() {
		return nil
	}
	return l.Entries[index-l.Base.Index-1]
}

// With returns the log after a write. It is for the implementations of Logs.
func (l Log) With(w LogWrite) Log {
	if w.Begin {
		l.Base, l.Snapshot, l.Entries = Origin, nil, nil
	}
	if s := w.Snapshot; s != nil {
		l.Base, l.Snapshot, l.Entries = Position{s.Metadata.Index, s.Metadata.Term}, s, nil
	}
	if len(w.Entries) > 0 {
		first := w.Entries[0].Index
		if first <= l.Base.Index || first > l.LastIndex()+1 {
			panic(fmt.Sprintf("a log has no gaps: entry %d does not fit a log that begins after %d and ends at %d", first, l.Base.Index, l.LastIndex()))
		}
		l.Entries = slices.Concat(l.Entries[:first-l.Base.Index-1], w.Entries)
	}
	if w.HardState != nil {
		l.HardState = *w.HardState
	}
	return l
}

// Compacted returns the log after Logs.Compact. It is for the implementations of Logs.
func (l Log) Compacted(index uint64) Log {
	if e := l.Entry(index); e != nil {
		l.Base, l.Snapshot, l.Entries = Position{index, e.Term}, nil, l.Entries[index-l.Base.Index:]
	}
	return l
}
