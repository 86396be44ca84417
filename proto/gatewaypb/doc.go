// Package gatewaypb has the messages and the client of the gateway's gRPC service, flotilla.v1.KV.
// The file gateway.proto defines them, and imports nothing.
package gatewaypb
