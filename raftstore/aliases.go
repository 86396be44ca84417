package raftstore

import "github.com/flotillakv/flotilla/raftstore/recovery"

// The names under which kv/node knows these parts of package recovery.
type (
	Corrupt = recovery.Corrupt
	OldCopy = recovery.OldCopy
)

// NeedsSnapshot is recovery.NeedsSnapshot.
var NeedsSnapshot = recovery.NeedsSnapshot
