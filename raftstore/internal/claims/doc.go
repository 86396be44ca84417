// Package claims records the sources whose appliers the targets of merges wait for. A source has no
// peer until its store has applied the split that creates it. raftstore/peer/merge.go describes the
// protocol.
package claims
