package etcdapi

import (
	"context"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/flotillakv/flotilla/etcd/etcdstore"
)

// backend is what the services for keys, leases, watches, locks and elections need of an endpoint.
type backend interface {
	// store returns the store to which the call of ctx was admitted.
	store(ctx context.Context) (*etcdstore.Store, error)

	header(revision int64) *pb.ResponseHeader

	// checkSpace must precede puts and the grants of leases.
	checkSpace() error

	// holdList waits for the memory of a RangeStream, and holdBytes for that of a read or a response.
	holdList(ctx context.Context) (release func(), _ error)
	holdBytes(ctx context.Context, size int) (release func(), _ error)

	// reserveResponse waits for the memory of a stream's next response, before that is read. The
	// sending of the response takes the memory over. A size above largestResponse is not allowed.
	reserveResponse(ctx context.Context, size int) (release func(), _ error)
	largestResponse(ctx context.Context) int

	limits() Limits

	// progressInterval is 0 for etcd's default.
	progressInterval() time.Duration
}
