// Package logwriter makes the rounds of a store's raft workers durable.
//
// A sync for every round would limit a store to one round per sync. So the Writer takes all
// queued rounds at once, with one write and one sync, while the next rounds queue up. It keeps
// two invariants:
//
//   - Rounds complete in the order of Submit, also those with an empty group.
//   - A round completes only after its group and all earlier groups are durable.
//
// The Writer also measures its syncs, for the slow score and to detect a disk that hangs.
package logwriter
