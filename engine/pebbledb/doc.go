// Package pebbledb is the second engine: pebble v2.
//
// The Raft log is the write-ahead log, so pebble's own is off. Pebble flushes its
// memtables in the order in which they were filled, and a batch never spans two; after
// a crash it therefore recovers a prefix of the batches. Every batch carries its
// sequence number as a record of its own: LastSeq is that record, and DurableSeq is
// that record in the flushed data.
//
// Whole ranges are ingested as tables (ingest.go), after all earlier writes have been flushed.
//
// Pebble compacts when new tables push old ones down. The engine also compacts where deletions
// have gathered, without further writes (reclaim.go), when it is idle (idle.go), and on request
// (compact.go). On a nearly full disk it first drops the tables that are wholly deleted (drop.go),
// and it cancels any compaction before that fills the disk (room.go).
//
// A storage failure in the background reaches the engine through pebble's events
// and stops it. Pebble checks its blocks itself, so values have no envelope.
//
// A key is its family's number and the user's key. FORMAT.md describes it.
package pebbledb
