package peer

import (
	"slices"

	"github.com/pingcap/kvproto/pkg/eraftpb"

	"github.com/flotillakv/flotilla/raft"
)

// Log is the durable log of one region; *logstore.Region is one.
type Log interface {
	HardState() eraftpb.HardState
	FirstIndex() uint64
	LastIndex() uint64
	Term(index uint64) (uint64, error)
	Bytes() int64
	Entries(lo, hi, maxBytes uint64) ([]*eraftpb.Entry, error)
}

// storage is the peer as its Raft node sees it: a log, snapshots and, at the start,
// the region's members.
type storage struct{ *Peer } // nil while the peer is packed

func (s *storage) InitialState() (eraftpb.HardState, eraftpb.ConfState, error) {
	h := s.log.HardState()
	// Applied entries are committed; the commit index is not synced for its own sake.
	h.Commit = max(h.Commit, s.appliedIndex)
	return h, MembersOf(s.region), nil
}

func (s *storage) FirstIndex() (uint64, error)       { return s.log.FirstIndex(), nil }
func (s *storage) LastIndex() (uint64, error)        { return s.log.LastIndex(), nil }
func (s *storage) Term(index uint64) (uint64, error) { return s.log.Term(index) }

func (s *storage) Entries(lo, hi, maxBytes uint64) ([]*eraftpb.Entry, error) {
	return s.log.Entries(lo, hi, maxBytes)
}

func (s *storage) Snapshot(minIndex, to uint64) (*eraftpb.Snapshot, error) {
	if s.role.Forced && slices.Contains(s.view.Lost(), to) {
		return nil, raft.ErrSnapshotTemporarilyUnavailable // see force_lead.go
	}
	return s.snapshots.give(max(minIndex, s.snapshots.forcedUntil), to)
}
