package serve

import "github.com/flotillakv/flotilla/raftstore/peer"

// Build describes the binary to the servers that it runs.
type Build struct {
	Release string       // the name under which stores and schedulers report the binary
	Commit  string       // the revision that it was built from
	NewRaft peer.NewRaft // creates the Raft of each replica; nil means raft.New
}
