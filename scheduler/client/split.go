package client

import (
	"context"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
)

// AskBatchSplit allocates ids for count new regions to split off a region. Each gets one
// peer id for every peer of the region, in the same order. Leaving ids unused is harmless.
func (c *Client) AskBatchSplit(ctx context.Context, region *metapb.Region, count uint32) ([]*pdpb.SplitID, error) {
	var resp *pdpb.AskBatchSplitResponse
	err := c.call(ctx, func(ctx context.Context, pd pdpb.PDClient) (err error) {
		resp, err = pd.AskBatchSplit(ctx, &pdpb.AskBatchSplitRequest{Header: c.header(), Region: region, SplitCount: count})
		return err
	})
	if err != nil {
		return nil, err
	}
	if err := headerError(resp.Header); err != nil {
		return nil, err
	}
	return resp.Ids, checkSplitIDs(resp.Ids, region, count)
}

// checkSplitIDs validates the response, so that a split with missing ids never reaches a Raft log.
func checkSplitIDs(ids []*pdpb.SplitID, region *metapb.Region, count uint32) error {
	short := &Refused{Type: pdpb.ErrorType_UNKNOWN, Why: "the response does not contain the requested ids"}
	if len(ids) != int(count) {
		return short
	}
	for _, id := range ids {
		if id.GetNewRegionId() == 0 || len(id.GetNewPeerIds()) != len(region.GetPeers()) {
			return short
		}
	}
	return nil
}

// ReportBatchSplit reports the regions that result from a split, in key order.
func (c *Client) ReportBatchSplit(ctx context.Context, parts []*metapb.Region) error {
	var resp *pdpb.ReportBatchSplitResponse
	err := c.call(ctx, func(ctx context.Context, pd pdpb.PDClient) (err error) {
		resp, err = pd.ReportBatchSplit(ctx, &pdpb.ReportBatchSplitRequest{Header: c.header(), Regions: parts})
		return err
	})
	if err != nil {
		return err
	}
	return headerError(resp.Header)
}
