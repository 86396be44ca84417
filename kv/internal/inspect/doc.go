// Package inspect implements the gRPC service of inspect.proto, with which the scheduler reads a
// store's slow requests and the Raft state of its replicas.
package inspect
