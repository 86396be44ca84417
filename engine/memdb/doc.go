// Package memdb is an engine in memory, for tests and simulation.
//
// One copy-on-write B-tree per column family (google/btree) holds the visible data. The
// durable state is kept separately: a view of the trees as of DurableSeq and, in order,
// the batches written since. So an Engine can simulate a power cut (Crash), be closed
// and opened again (Reopen), and fail a chosen write or flush (FailWrite, FailFlush).
//
// The package is deterministic: no goroutine, no clock, and its only randomness is the
// generator passed to Crash.
package memdb
