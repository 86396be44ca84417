// Package stagedstore marks the descriptor of a store that waits for a plan to admit it.
//
// A store sets the mark when it registers, if it was started with server.staged and holds no
// replica. The scheduler stores the mark, and withdraws it when a plan admits the store. Schedulers
// of earlier releases, and PD, ignore it.
package stagedstore
