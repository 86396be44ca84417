// Command keys puts, gets, increments and scans transactional keys.
//
// Start a cluster with `flotilla dev`, and pass its scheduler's address in -scheduler.
package main
