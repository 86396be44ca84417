// Package closedrpc carries the calls of package closedtime between stores, over gRPC.
//
// Service is the side that answers. It rejects a call that was meant for another store or cluster.
// Stores is the side that calls. It keeps one connection to each store, and looks the address up
// again when that fails. It never repeats a call: package closedtime decides what a failure means.
package closedrpc
