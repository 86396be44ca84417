// Package peerlink carries messages between a gateway and a store, in order and in both directions.
//
// The messages that wait are written together, and heartbeats show within two seconds that the other
// side has gone, however large a message is. Package sequencerpb carries the bytes on a gRPC stream.
//
// A message is its length as an unsigned varint, followed by its bytes. An empty one is a heartbeat.
package peerlink
