// Package diskguard keeps a store from filling its disk. The first failed write stops the store,
// and without room for a flush it could not restart.
//
//   - Below Options.Reserve the store rejects clients' writes with DiskFull. It still
//     accepts reads, writes with raftstore.Write.Needed, deletions and all admin commands.
//   - Stores exchange their disk levels (package liveness). If the voters with room are not
//     a majority, the region's leader rejects writes in the same way, even if its own disk
//     has room.
//   - Below two fifths of the reserve the store also rejects needed writes, and drops
//     entries from other stores. A majority continues without this replica, which catches
//     up later. An uncommitted entry that arrives again is accepted: the region needs this
//     replica, and could not even commit a deletion without it.
//   - Below an eighth the store also rejects deletions, which take space before they free any.
//
// Below the reserve the Raft log also gives back what it can (worker.LogKeeper, and logNaps
// in package raftstore).
package diskguard
