// Package engine defines the ordered storage that holds a store's data.
//
// Start with Engine, Snapshot and Batch. A Batch is data: an ordered, printable list of
// puts and deletes over a closed set of column families. Write makes a whole batch
// visible at once and gives it a sequence number; a Snapshot is a view at the last
// completed sequence, so no reader sees half a batch.
//
// Invariants:
//
//   - Atomicity: a batch is seen whole or not at all, by readers and after a crash.
//   - Order: batches become visible in the order of their sequence numbers.
//   - Crash: an engine recovers all batches up to some sequence number that is at or
//     above the last value DurableSeq returned, and nothing after it: a prefix, without
//     holes.
//   - Errors: a clean "not found" means that the key is not there, as far as the engine
//     can tell. A read that meets damage returns Corrupt; any other storage error is
//     final: the engine rejects all later calls.
//
// Write itself promises nothing about durability. The Raft log is the write-ahead log
// (raftstore/logstore): it is compacted only up to the entries that DurableSeq covers,
// and start-up replays the rest.
//
// The package knows neither Raft nor transactions. Implementations live below it
// (badgerdb, pebbledb, memdb) and pass the one suite in enginetest.
package engine
