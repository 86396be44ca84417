// Package topologygrpc holds the gRPC stubs that `make proto` generates from topology.proto.
//
// They are not in the public package topologypb, because an exported interface gets no new methods
// after a release, and the service could then get none either.
package topologygrpc

import "github.com/flotillakv/flotilla/proto/topologypb"

// The generated code expects the messages in its own package.
type (
	// WatchRequest is the request of Watch.
	WatchRequest = topologypb.WatchRequest

	// WatchResponse is a response of Watch.
	WatchResponse = topologypb.WatchResponse
)
