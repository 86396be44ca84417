package client

import (
	"context"

	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/proto/gcpb"
)

// CollectPoint returns the time up to which stores may delete old versions: the GC safe point,
// but no more than the time up to which the scheduler itself has ended all locks. It is 0 when
// nothing may be deleted, and always with a scheduler that does not end locks.
func (c *Client) CollectPoint(ctx context.Context) (uint64, error) {
	var resp *pdpb.GetGCSafePointResponse
	err := c.call(ctx, func(ctx context.Context, pd pdpb.PDClient) (err error) {
		resp, err = pd.GetGCSafePoint(ctx, &pdpb.GetGCSafePointRequest{Header: c.header()})
		return err
	})
	if err != nil {
		return 0, err
	}
	return gcpb.CollectPointOf(resp.XXX_unrecognized), headerError(resp.Header)
}
