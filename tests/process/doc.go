// Package process runs the built binary for end-to-end tests and measurements: `flotilla
// dev` as one process, or a scheduler and stores as one process each.
//
// Start with Binary, then StartDev or StartCluster. A Process can be killed, stopped
// gracefully, restarted with the same arguments, and queried for its CPU time and memory.
// Its output goes to a file, and every error includes the end of that file.
//
// StartProduction starts the cluster that `flotilla init` writes, on three loopback addresses.
//
// A Network puts a Link on the path from each store to each other store, so that each
// direction can fail separately. It needs no privileges. With several schedulers, each
// Member can be cut off from the other members, or from everyone (Linux only). Role.LinksFrom
// then returns the links from any process to a member, and with StoreJunctions to a store.
// Link.Delay gives a link the round trip of a real network.
//
// The package does not use testing.T: callers decide what a failure means. It chooses
// ports below the system's ephemeral range, so that a restarted process finds its port
// free.
package process
