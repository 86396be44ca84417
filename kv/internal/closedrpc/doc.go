// Package closedrpc carries the calls of package closedtime between stores, over gRPC.
//
// Service is the side that answers. It rejects a call that was meant for another store or cluster.
// Stores is the side that calls. It keeps one connection to each store, and looks the address up
// again when that fails. Package closedtime decides what a failure means. Questions that do not wait
// travel on a stream, one request at a time.
package closedrpc
