// Package confchange computes configurations: from their stored form, and from one
// configuration and a change to the next.
//
// Restore reads a stored configuration and rejects one that contradicts itself: input
// from a disk or a snapshot is checked here once, and everything above may rely on the
// invariants of tracker.Config.
//
// Next takes a change. One that moves at most one voter is made in one step,
// because any majority before it meets any majority after it. Any other enters a
// joint configuration, in which both the voters before and those after have to
// agree, and a second, empty change leaves it again.
//
// The functions are pure, and the same on every member; package raft decides when a
// change is safe, and puts it into effect.
package confchange
