// Command cache keeps a range of keys in memory, and a watch keeps them current. It changes a price
// in the cluster three times, and reads it from the cache after each change.
//
// Start a cluster with `flotilla dev`, and pass its scheduler's address in -scheduler.
// To use the cache in your own program, copy cache.go.
package main
