package client

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/pb/schedulerpb"
)

// SyncOutages reports when a store has run, and returns the times at which the cluster has not. It
// sets the request's cluster id.
func (c *Client) SyncOutages(ctx context.Context, req *schedulerpb.SyncOutagesRequest) (*schedulerpb.SyncOutagesResponse, error) {
	var resp *schedulerpb.SyncOutagesResponse
	err := c.callMember(ctx, func(ctx context.Context, m *member) (err error) {
		req.ClusterId = c.ClusterID()
		resp, err = schedulerpb.NewSchedulerClient(m.conn).SyncOutages(ctx, req)
		if status.Code(err) == codes.Unimplemented {
			return nil
		}
		return err
	})
	return resp, err
}
