// Package feedrpc serves feed.proto on a store. Package feed finds the changes; this package
// decides who gets them, and bounds what a client can make the store hold.
//
// The cluster's kind and the catalog are checked for each request, and again while the stream is
// open.
//
// gRPC queues a message of any size, and keeps it until the client reads, even after the handler
// has returned. So a stream sends its next response only when gRPC has freed the last one, and its
// handler stays until then. If unread responses fill their memory, no page is built, and the
// connection of the oldest is closed: a server has no other way to drop a message.
package feedrpc
