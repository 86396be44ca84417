package stream

import (
	"context"
	"sync"
	"time"

	"github.com/pingcap/kvproto/pkg/tikvpb"

	"github.com/flotillakv/flotilla/kv/client/internal/cache"
)

// Watched is a set of pending calls to one store.
type Watched interface {
	// Silent returns the regions of calls that have waited since before the given time.
	Silent(since time.Time) []*cache.Region

	// GiveUp ends the calls to a region, because another store leads it.
	GiveUp(r *cache.Region)
}

// Lane is the stream of one connection. It replaces a stream that has ended with the next call. All
// exported fields must be set.
type Lane struct {
	RPC      tikvpb.TikvClient
	Client   context.Context // ends with the client
	Patience time.Duration   // how long a call may be in flight
	Now      func() time.Time
	Watch    func(context.Context, Watched) // called for each new stream

	mu     sync.Mutex
	stream *stream // nil until first use
}

// Call sends a request of about the given size to a region, and waits for its response. After an
// error other than [*Lost], the store has not received the request.
func (l *Lane) Call(ctx context.Context, r *cache.Region, request *tikvpb.BatchCommandsRequest_Request, bytes int) (Answer, error) {
	c := newCall(request, bytes)
	c.region = r
	return l.add(c).await(ctx, c)
}

// add queues the call on the lane's stream, opening a new stream if necessary.
func (l *Lane) add(c *call) *stream {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.stream == nil || !l.stream.add(c) {
		l.stream = openStream(l.Client, l.RPC, c, l.Patience, l.Now)
		l.Watch(l.stream.ctx, l.stream)
	}
	return l.stream
}

// Fail ends the stream and every call on it.
func (l *Lane) Fail(cause error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.stream != nil {
		l.stream.fail(cause)
	}
}
