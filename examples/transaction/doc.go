// Command transaction books a seat: it writes two keys together, unless the seat is taken.
//
// Start a cluster with `flotilla dev`, and pass its scheduler's address in -scheduler.
// A second run fails, because the seat is taken.
package main
