// Package admission decides what a store does with a message from another store.
//
// Decide is a pure function of the message and of the published view of the region's peer. It
// assumes nothing about the message. Store.HandleRaftMessage carries out the Verdict, and applies
// the limits of memory and disk. The view may be stale when the peer handles the message, so a
// verdict never replaces the checks of Raft.
package admission
