// Package transfers has the command `flotilla transfers`, which lists the replicas that are being
// copied, changes the limits of that copying, and cancels it.
//
// It only calls the scheduler's HTTP API and prints the responses. It never contacts a store.
package transfers
