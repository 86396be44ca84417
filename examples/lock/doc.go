// Command lock acquires a lock, and writes a key only while it holds it.
//
// Start a cluster with `flotilla dev`, and pass its scheduler's address in -scheduler.
package main
