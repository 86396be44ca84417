// Package gc runs a store's garbage collection: it decides which region to visit, when, and how
// fast. A Sweeper knows what garbage is and deletes it through the region's Raft log.
//
// Start with Collector. At each poll it asks every sweeper for its point, the time up to which rows
// may be deleted, and makes a pass over the regions that this store leads and that may hold
// garbage at that point (notes.go). One pace limits the rows read and deleted by all sweepers
// (pace.go). The regions of a keyspace with a shorter history have a later point than the others.
//
// The collector stores nothing. A region without a note is scanned, so a restart, a split, a merge
// or a new leader costs a scan and loses no garbage. It waits only through env.Env and the
// sweepers, so a simulation can run it.
package gc
