// Package feedgrpc holds the gRPC stubs that `make proto` generates from feed.proto.
//
// They are not in the public package feedpb, because an exported interface gets no new methods
// after a release, and the service could then get none either.
package feedgrpc

import "github.com/flotillakv/flotilla/proto/feedpb"

// The generated code expects the messages in its own package.
type (
	// WatchRequest is the request of Watch.
	WatchRequest = feedpb.WatchRequest

	// WatchResponse is a response of Watch.
	WatchResponse = feedpb.WatchResponse
)
