// Package transfer describes the replicas that are on their way to a store, and the limits under
// which they are copied.
//
// Operators say which replicas should move, and the stores' reports say how far their snapshots have
// come. A Board keeps the newest report of each store. Board.List joins both, and adds the snapshots
// that Raft sends by itself to replicas that lag. LimitsOf returns the limits in force on a store.
//
// The package reads no clock and takes no lock.
package transfer
