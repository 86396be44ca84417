package client

import (
	"context"

	"github.com/pingcap/kvproto/pkg/pdpb"
)

// SplitAndScatter splits regions at keys, and begins to spread the parts over the stores. The keys
// have the form of region bounds. The scheduler waits only some seconds for the splits, and returns
// the regions that begin at one of the keys by then.
func (c *Client) SplitAndScatter(ctx context.Context, keys [][]byte) (regions []uint64, err error) {
	var resp *pdpb.SplitAndScatterRegionsResponse
	err = c.call(ctx, func(ctx context.Context, pd pdpb.PDClient) (err error) {
		resp, err = pd.SplitAndScatterRegions(ctx, &pdpb.SplitAndScatterRegionsRequest{Header: c.header(), SplitKeys: keys})
		return err
	})
	if err != nil {
		return nil, err
	}
	return resp.RegionsId, headerError(resp.Header)
}

// OperatorRuns reports whether the scheduler is changing a region, for example to scatter it.
func (c *Client) OperatorRuns(ctx context.Context, region uint64) (bool, error) {
	var resp *pdpb.GetOperatorResponse
	err := c.call(ctx, func(ctx context.Context, pd pdpb.PDClient) (err error) {
		resp, err = pd.GetOperator(ctx, &pdpb.GetOperatorRequest{Header: c.header(), RegionId: region})
		return err
	})
	if err != nil || resp.Header.GetError().GetType() == pdpb.ErrorType_REGION_NOT_FOUND { // it has had no operator
		return false, err
	}
	if err := headerError(resp.Header); err != nil {
		return false, err
	}
	return resp.Status == pdpb.OperatorStatus_RUNNING, nil
}
