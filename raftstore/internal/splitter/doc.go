// Package splitter decides where to split the regions that a store leads, and proposes the splits: by
// size, by load, on the scheduler's command, or at a caller's keys.
//
// It scans regions in the background (measure.go), and asks the scheduler for the ids of the new
// regions (split.go). It changes nothing itself: raftstore/peer/split.go describes the protocol that
// follows a proposal.
package splitter
