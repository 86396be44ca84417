package client

import (
	"context"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/internal/pb/schedulerpb"
	"github.com/flotillakv/flotilla/proto/kind"
)

// DecideKind returns the kind of data that the cluster holds from now on: the wanted one if
// it was undecided. The kind is empty with PD, which has no kinds.
func (c *Client) DecideKind(ctx context.Context, wanted kind.Kind) (kind.Kind, error) {
	var args extpb.GetClusterConfigRequestFields
	args.AddKind(string(wanted))
	fields, err := c.agree(ctx, schedulerpb.SchedulerClient.DecideKind, args)
	return kind.Kind(fields.Kind()), err
}

// RaiseLevel returns the feature level in force: at least the wanted one unless a server holds it back.
// With PD, the level is 0.
func (c *Client) RaiseLevel(ctx context.Context, wanted uint64) (inForce uint64, err error) {
	var args extpb.GetClusterConfigRequestFields
	args.AddLevel(wanted)
	fields, err := c.agree(ctx, schedulerpb.SchedulerClient.RaiseLevel, args)
	return fields.LevelInForce(), err
}

// EnableFeeds puts the feature level of watches in force, for a store. It returns a time after which
// every range deletion has raised its region's reset time, and no recovery has lost data. It returns
// 0 while a store or a scheduler of an older release holds the level back.
func (c *Client) EnableFeeds(ctx context.Context) (since uint64, err error) {
	fields, err := c.agree(ctx, schedulerpb.SchedulerClient.EnableFeeds, nil)
	return fields.Timestamp(), err
}

// configMethod is a method of scheduler.proto that has the messages of GetClusterConfig.
type configMethod func(
	schedulerpb.SchedulerClient, context.Context, *pdpb.GetClusterConfigRequest, ...grpc.CallOption,
) (*pdpb.GetClusterConfigResponse, error)

// agree calls a method of our own service. It returns the unknown fields of the cluster's
// configuration, and none from PD, which does not have the service.
func (c *Client) agree(ctx context.Context, method configMethod, args extpb.GetClusterConfigRequestFields) (extpb.ClusterFields, error) {
	var resp *pdpb.GetClusterConfigResponse
	err := c.callMember(ctx, func(ctx context.Context, m *member) (err error) {
		req := &pdpb.GetClusterConfigRequest{Header: c.header()}
		*extpb.GetClusterConfigRequest(req) = args
		sent := time.Now()
		resp, err = method(schedulerpb.NewSchedulerClient(m.conn), ctx, req)
		c.noteTime(resp, sent)
		if status.Code(err) == codes.Unimplemented {
			return nil
		}
		return err
	})
	switch {
	case err != nil:
		return nil, err
	case resp.GetCluster() == nil:
		return nil, headerError(resp.GetHeader())
	}
	return *extpb.Cluster(resp.Cluster), nil
}
