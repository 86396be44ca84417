// Package host runs the store of lab 9 as a real process, in a cluster with Flotilla's scheduler.
// Start with [Main], and then read serve.go.
//
// Below the store it supplies a machine.Machine (disk*.go, network.go, scheduler.go). Above the
// store it puts Flotilla's gRPC server, whose reads and writes become commands (backend.go,
// commands.go). One goroutine calls the store, and all others pass functions to it (loop.go).
//
// All rows and logs are kept in memory as well as on disk, and old versions are never collected.
// Merges and pessimistic locks are rejected. There is no TLS.
package host
