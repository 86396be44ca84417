// Command raw writes, reads and scans raw keys with Flotilla's Go client.
//
// Start a cluster with `flotilla dev`, and pass its scheduler's address in -scheduler. The first
// write makes a new cluster raw.
package main
