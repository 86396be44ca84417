package etcdstore

import (
	"context"
	"io"
	"sync"
)

const (
	// These limit the messages of a link. A larger write would exceed maxWriteBytes anyway.
	maxRequestMessage  = maxWriteBytes + 1<<20
	maxResponseMessage = 2 * maxWriteBytes

	// maxSubscriptions is above the number of Stores that one gateway has open.
	maxSubscriptions = 1024
)

// LinkOptions configure Links. Only Local may be nil.
type LinkOptions struct {
	ClusterID func() uint64

	// Dial returns a connection to a store, which passes the other end to Sequencers.Serve. The
	// context limits only the call.
	Dial func(ctx context.Context, addr string) (io.ReadWriteCloser, error)

	// Local returns the sequencers of a store in the same process, or nil while that store is down.
	Local func() *Sequencers
}

// Links connects the Stores of one gateway with their sequencers. All keyspaces share one link to
// each store.
type Links struct {
	o LinkOptions

	mu       sync.Mutex
	outgoing map[string]*outgoingLink // by address
}

// NewLinks returns a gateway's Links. They end with their Stores.
func NewLinks(o LinkOptions) *Links { return &Links{o: o, outgoing: make(map[string]*outgoingLink)} }
