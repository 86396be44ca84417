package rafttest

import (
	"slices"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/raft"
)

// Storage is a raft.Storage in memory. It holds what is durable.
type Storage struct {
	hard    eraftpb.HardState
	conf    eraftpb.ConfState
	snap    *eraftpb.Snapshot // nil: none can be made
	index   uint64            // of the entry before the first
	term    uint64
	entries []*eraftpb.Entry

	// Fail is what every read answers, if set.
	Fail error
}

// NewStorage returns the storage of a group's first start: an empty log that begins after
// index and term.
func NewStorage(conf eraftpb.ConfState, index, term uint64) *Storage {
	return &Storage{
		hard: eraftpb.HardState{Term: term, Commit: index}, conf: conf, index: index, term: term,
	}
}

func (s *Storage) InitialState() (eraftpb.HardState, eraftpb.ConfState, error) {
	return s.hard, s.conf, s.Fail
}

func (s *Storage) FirstIndex() (uint64, error) { return s.index + 1, s.Fail }

func (s *Storage) LastIndex() (uint64, error) { return s.last(), s.Fail }

func (s *Storage) last() uint64 { return s.index + uint64(len(s.entries)) }

func (s *Storage) Term(index uint64) (uint64, error) {
	switch {
	case s.Fail != nil:
		return 0, s.Fail
	case index < s.index:
		return 0, raft.ErrCompacted
	case index == s.index:
		return s.term, nil
	case index > s.last():
		return 0, raft.ErrUnavailable
	}
	return s.entries[index-s.index-1].Term, nil
}

func (s *Storage) Entries(lo, hi, maxBytes uint64) ([]*eraftpb.Entry, error) {
	switch {
	case s.Fail != nil:
		return nil, s.Fail
	case lo <= s.index:
		return nil, raft.ErrCompacted
	case hi > s.last()+1:
		return nil, raft.ErrUnavailable
	}
	entries := s.entries[lo-s.index-1 : hi-s.index-1]
	var bytes uint64
	for i, e := range entries {
		if bytes += uint64(e.Size()); bytes > maxBytes && i > 0 {
			return entries[:i:i], nil
		}
	}
	return slices.Clip(entries), nil
}

func (s *Storage) Snapshot(minIndex, _ uint64) (*eraftpb.Snapshot, error) {
	if s.Fail != nil {
		return nil, s.Fail
	}
	if s.snap.GetMetadata().GetIndex() < minIndex || s.snap == nil {
		return nil, raft.ErrSnapshotTemporarilyUnavailable
	}
	return s.snap, nil
}

// Write makes durable what a Ready asks for.
func (s *Storage) Write(rd *raft.Ready) {
	if rd.HardState != nil {
		s.hard = *rd.HardState
	}
	if rd.Snapshot != nil {
		meta := rd.Snapshot.Metadata
		s.snap, s.conf = rd.Snapshot, *meta.ConfState
		s.index, s.term, s.entries = meta.Index, meta.Term, nil
	}
	if len(rd.Entries) == 0 {
		return
	}
	first := rd.Entries[0].Index
	if first <= s.index || first > s.last()+1 {
		panic(errors.Errorf("entries from %d written to a log from %d to %d", first, s.index+1, s.last()))
	}
	if keep := first - s.index - 1; keep < uint64(len(s.entries)) {
		// Cut the capacity too: the old tail may have been handed out.
		s.entries = s.entries[:keep:keep]
	}
	s.entries = append(s.entries, rd.Entries...)
}

// Compact drops the entries up to index.
func (s *Storage) Compact(index uint64) error {
	if index <= s.index {
		return nil
	}
	term, err := s.Term(index)
	if err != nil {
		return err
	}
	s.entries = slices.Clone(s.entries[index-s.index:])
	s.index, s.term = index, term
	return nil
}

// MakeSnapshot makes a snapshot of the data applied up to index.
func (s *Storage) MakeSnapshot(index uint64) error {
	term, err := s.Term(index)
	if err != nil {
		return err
	}
	conf := s.conf
	s.snap = &eraftpb.Snapshot{Metadata: &eraftpb.SnapshotMetadata{ConfState: &conf, Index: index, Term: term}}
	return nil
}
