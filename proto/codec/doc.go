// Package codec encodes and decodes kvproto messages for our gRPC servers and clients.
//
// gRPC's own codec takes kvproto's messages through a compatibility layer that
// costs more than the message itself. Codec calls the generated methods
// directly, into pooled buffers. Messages without generated methods (etcd,
// health, reflection) take the ordinary way.
//
// Invariants: a decoded message owns its bytes. gRPC takes its
// receive buffers back as soon as Unmarshal returns, and some kvproto fields
// keep a reference into the bytes they were decoded from; messages that can
// reach such a field are decoded from a copy of their own.
//
// The codec is given to each server and connection (ServerOption, CallOption)
// and never registered for the whole process: other libraries in it expect
// gRPC's.
package codec
