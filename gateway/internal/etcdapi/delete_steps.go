package etcdapi

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// mayDivide reports whether a deletion that is too large for one revision may take several. The
// response of one with prev_kv would have all values. Transactions are never divided.
func (c *call) mayDivide(r *pb.DeleteRangeRequest) bool {
	k := c.endpoint.view.Load().keyspace
	return k != nil && k.DividesDeletions() && !r.PrevKv
}

// deleteInSteps has no timeout as a whole, because the range may have any size. Like a stream, it
// ends when its caller loses the permission or the gateway stops.
func (c *call) deleteInSteps(ctx context.Context, r *pb.DeleteRangeRequest) (*pb.DeleteRangeResponse, error) {
	var resp *pb.DeleteRangeResponse
	var failure error // park would replace an unknown outcome by the cause of the interruption
	err := c.park(ctx, func(ctx context.Context) error {
		resp, failure = c.binding.store.DeleteInSteps(ctx, r, c.endpoint.server.o.Service.Timeout())
		return nil
	})

	switch {
	case err != nil:
		return nil, err
	case failure != nil:
		return nil, inDoubt(failure)
	}
	resp.Header = c.endpoint.header(resp.Header.Revision)
	return resp, nil
}
