// Package peerlink carries messages between two gateways, in order and in both directions.
//
// A link begins as an HTTP request with an upgrade, so it needs no port and no certificate of its
// own. It is no gRPC stream, because the gateway's gRPC server keeps the windows and messages of its
// clients small, and has no way to make an exception.
//
// A message is its length as an unsigned varint, followed by its bytes. An empty one is a heartbeat.
package peerlink
