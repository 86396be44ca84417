package client

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/outagehook"
	"github.com/flotillakv/flotilla/internal/pb/schedulerpb"
)

func init() {
	outagehook.SyncOf = func(client any) outagehook.Sync { return client.(*Client).syncOutages }
}

// syncOutages implements [outagehook.Sync].
func (c *Client) syncOutages(ctx context.Context, req *schedulerpb.SyncOutagesRequest) (*schedulerpb.SyncOutagesResponse, error) {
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
