// Package node assembles and runs a store: directory, scheduler client, engine, log, regions,
// transport and server.
//
// Start returns when the store listens. Node.Done reports a failure; Node.Close drains and stops
// the store.
//
// On its first start a store locks the directory, gets an id from the scheduler, persists its
// identity, registers, and only then waits for the first region (join.go). A restart reads the
// identity and registers again; if the scheduler is unreachable, a store with regions serves
// them before that (register.go). Before it serves, a store checks that no other process runs on a
// copy of its directory (duplicate.go).
//
// Invariants: a directory that is not this store's, in this cluster,
// with this engine, is refused before anything in it is touched (datadir.go). The
// first storage failure ends the node: Done yields it at once, and nothing is
// acknowledged after it.
//
// The protocols that a store follows with the scheduler and with other stores are packages below
// kv, which this one connects: firstregion, datakind, level and resolvelock.
//
// The package reads no flags and makes no logger; cmd does.
package node
