// Package transfers is a store's part of `flotilla transfers`.
//
// An Agent gives the store's snapshots their limits: those that the scheduler stores, and else those
// of the store's configuration. It reports the work on snapshots to the scheduler while there is any,
// and sends nothing otherwise. It starts and ends no snapshot, because Raft does that.
package transfers
