// Package driver has the interfaces through which a client of package kv/client reaches the scheduler
// and the stores. The servers, the simulation and the course implement them. An application needs none
// of them, because Dial connects over gRPC.
package driver

import (
	"context"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/tikvpb"

	"github.com/flotillakv/flotilla/proto/feedpb"
)

// Locator finds regions and stores, normally by asking the scheduler. It must be safe for
// concurrent use.
type Locator interface {
	// Region returns the region that holds key, with its leader if one is known.
	Region(ctx context.Context, key []byte) (*metapb.Region, *metapb.Peer, error)

	// RegionBefore returns the region that ends where the one that holds key begins.
	RegionBefore(ctx context.Context, key []byte) (*metapb.Region, *metapb.Peer, error)

	Store(ctx context.Context, id uint64) (*metapb.Store, error)
}

// Timestamps is the additional interface that a [Locator] needs for transactions.
type Timestamps interface {
	// Timestamp returns a timestamp greater than any returned before, to any client. The
	// low 18 bits are a counter, and the high bits are milliseconds.
	Timestamp(ctx context.Context) (uint64, error)
}

// Transport carries requests to stores in place of gRPC. A client with a Transport waits
// only through it, its [Locator] and Options.Env, so a simulation can run the client. Commands
// that BatchCommands lacks, such as compare-and-swap, are refused.
type Transport interface {
	// Call returns the store's response. After an error the store may or may not have
	// received the request. Call must limit its own wait.
	Call(ctx context.Context, store uint64, request *tikvpb.BatchCommandsRequest_Request) (*tikvpb.BatchCommandsResponse_Response, error)
}

// FeedTransport is the additional interface that a [Transport] needs for watches.
type FeedTransport interface {
	// Feed opens a stream of feedpb's Watch to a store. The stream and its calls end with ctx.
	Feed(ctx context.Context, store uint64) (FeedStream, error)
}

// FeedStream is a stream of a [FeedTransport]. One task sends while another receives. Recv returns the
// store's refusal as a gRPC status. After an error without a status, the client opens another stream.
type FeedStream interface {
	Send(*feedpb.WatchRequest) error
	Recv() (*feedpb.WatchResponse, error)
}
