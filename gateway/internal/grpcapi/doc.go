// Package grpcapi serves the gateway over gRPC: flotilla.v1.KV, health and reflection.
//
// gRPC would receive a request before its handler runs, and keep a response after the handler has
// returned. So that the service can count both, every method is served as a stream:
//
//   - A request is read when there is memory for its length, and decoded when its elements have been
//     counted (request.go). Until then, flow control holds the client.
//   - A call ends when gRPC has written its response (response.go).
//   - A client that stalls within a message is disconnected, because gRPC offers no other way to take
//     a message back (connection.go). A watcher is disconnected only when its memory is needed.
package grpcapi
