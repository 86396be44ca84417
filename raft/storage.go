package raft

import (
	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pkg/errors"
)

// Storage is the durable log and state of one group, as the caller keeps it.
//
// After Persisted(n) it must show the writes of Ready n, and it may already show later
// ones. The node never asks it for anything that is still to be overwritten. Entries it
// returns are shared and must not be changed.
//
// An error other than the three below means that the log cannot be read. It
// ends this node: see Ready.Err.
type Storage interface {
	// InitialState is called once, by New.
	InitialState() (eraftpb.HardState, eraftpb.ConfState, error)

	// Entries returns the entries in [lo, hi), as many as fit maxBytes but at least one. It
	// returns ErrCompacted below FirstIndex, ErrUnavailable beyond LastIndex.
	Entries(lo, hi, maxBytes uint64) ([]*eraftpb.Entry, error)

	// Term returns the term of an entry from FirstIndex-1 to LastIndex.
	Term(index uint64) (uint64, error)

	FirstIndex() (uint64, error)
	LastIndex() (uint64, error)

	// Snapshot returns a snapshot for member to, at minIndex or later. It may return
	// ErrSnapshotTemporarilyUnavailable and have one ready when asked again.
	Snapshot(minIndex, to uint64) (*eraftpb.Snapshot, error)
}

// Errors of a Storage that are not failures.
var (
	ErrCompacted                      = errors.New("raft: the index has been compacted away")
	ErrUnavailable                    = errors.New("raft: the index is beyond the log")
	ErrSnapshotTemporarilyUnavailable = errors.New("raft: no snapshot for now")
)
