// Package readqueue holds the reads of one peer that cannot be served by lease.
//
// A read waits for a round of Raft's read index, which all waiting reads share; then for a quorum
// to confirm that round; and then for the engine to have applied its index. The package only keeps
// the replies in order. The peer asks Raft, and answers them.
package readqueue
