package node

import (
	"context"
	"math"
	"sync"

	"github.com/pkg/errors"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/pb/waitpb"
	"github.com/flotillakv/flotilla/internal/rpc/storeconn"
	"github.com/flotillakv/flotilla/scheduler/client"
)

// detectorSlowStarts is how many calls may time out on a new connection before it is given up.
// Over a long distance, connecting takes longer than one report may.
const detectorSlowStarts = 3

// detectorClient sends the reports of one store.
type detectorClient struct {
	own *detectorService // of this store

	locate func(ctx context.Context, key []byte) (*client.Region, error) // asks the scheduler
	conns  *storeconn.Pool

	mu       sync.Mutex      // held during a report
	conn     *storeconn.Conn // to the detector; nil while that is unknown
	patience int             // time-outs that conn may still have; 0 after its first reply
}

// Detect sends a report and returns the reply. After an error the next call looks for the detector
// again, unless the connection may still be coming up.
func (c *detectorClient) Detect(ctx context.Context, r *waitpb.Report) (*waitpb.Reply, error) {
	r.ClusterId, r.StoreId = c.own.id.ClusterID, c.own.id.StoreID
	if c.own.leads() {
		return c.own.Detect(ctx, r)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.conn == nil {
		if err := c.connect(ctx); err != nil {
			return nil, err
		}
	}

	// waitgraph.MostSuspects limits the reply.
	reply, err := waitpb.NewDetectorClient(c.conn).Detect(ctx, r, grpc.MaxCallRecvMsgSize(math.MaxInt32))
	if err != nil {
		c.patience--
		if c.patience < 0 || status.Code(err) != codes.DeadlineExceeded {
			c.conn.Release(true)
			c.conn = nil
		}
		return nil, err
	}
	c.patience = 0
	return reply, nil
}

func (c *detectorClient) connect(ctx context.Context) error {
	first, err := c.locate(ctx, nil)
	if err != nil {
		return errors.WithMessage(err, "ask the scheduler for the first region")
	}
	if first == nil || first.Leader == nil {
		return errors.New("the scheduler knows no leader of the first region")
	}

	c.patience = detectorSlowStarts
	c.conn, err = c.conns.Acquire(ctx, first.Leader.StoreId)
	return err
}

// Close closes the connection. Later reports to other stores fail.
func (c *detectorClient) Close() { c.conns.Close() }
