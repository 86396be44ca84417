// Package gateway tests the gateway from end to end: real clients call it over HTTP and gRPC, and it
// calls a real cluster.
package gateway
