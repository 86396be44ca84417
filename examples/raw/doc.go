// Command raw writes, reads and scans raw keys with Flotilla's Go client.
//
// Start a cluster with `flotilla dev --raw`, and pass its scheduler's address in -scheduler.
package main
