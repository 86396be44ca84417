// Package backend is the interface between a store's commands and its replication. It has
// two operations, Snapshot and Write. The packages above it know nothing of Raft, and the
// packages below it know nothing of raw keys or transactions.
//
// Package replicated implements it over raftstore, and package local over a single engine
// for tests. Errors come from raftstore/region or from the context. After a context error,
// the outcome of a Write is unknown.
package backend
