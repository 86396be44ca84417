package lab9

import (
	"github.com/pingcap/kvproto/pkg/eraftpb"

	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab9/machine"
)

// storage is the raft.Storage of a peer. It only reads: writing the log is the peer's work.
//
//lab:given
type storage struct{ p *Peer }

// InitialState takes the hard state from the log, and the members from the descriptor.
//
//lab:given
func (s storage) InitialState() (eraftpb.HardState, eraftpb.ConfState, error) {
	return s.p.log().HardState, machine.ConfStateOf(s.p.region), nil
}

// FirstIndex returns the index of the log's first entry.
//
//lab:given
func (s storage) FirstIndex() (uint64, error) { return s.p.log().Base.Index + 1, nil }

// LastIndex returns the index of the log's last entry.
//
//lab:given
func (s storage) LastIndex() (uint64, error) { return s.p.log().LastIndex(), nil }

// Term returns the term of an entry, or of the one before the first.
//
//lab:given
func (s storage) Term(index uint64) (uint64, error) {
	if base := s.p.log().Base; index == base.Index {
		return base.Term, nil
	}
	entries, err := s.Entries(index, index+1, 0)
	if err != nil {
		return 0, err
	}
	return entries[0].Term, nil
}

// Entries returns the entries in [lo, hi), as many as fit maxBytes but at least one.
//
//lab:given
func (s storage) Entries(lo, hi, maxBytes uint64) (entries []*eraftpb.Entry, _ error) {
	log := s.p.log()
	switch {
	case lo <= log.Base.Index:
		return nil, raft.ErrCompacted
	case hi > log.LastIndex()+1:
		return nil, raft.ErrUnavailable
	}
	var size uint64
	for index := lo; index < hi; index++ {
		e := log.Entry(index)
		if size += uint64(e.Size()); size > maxBytes && index > lo {
			break
		}
		entries = append(entries, e)
	}
	return entries, nil
}

// Snapshot returns a snapshot for a member if one is ready.
//
//lab:given
func (s storage) Snapshot(minIndex, to uint64) (*eraftpb.Snapshot, error) {
	if snapshot := s.p.snapshotFor(minIndex, to); snapshot != nil {
		return snapshot, nil
	}
	return nil, raft.ErrSnapshotTemporarilyUnavailable
}
