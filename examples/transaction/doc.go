// Command transaction books a seat: it writes two keys together, unless the seat is taken.
//
// Start a cluster with `flotilla dev`, and pass its scheduler's address in -scheduler. The cluster
// must not hold raw keys. A second run fails, because the seat is taken.
package main
