package client

import (
	"context"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
)

// Region is the scheduler's record of a region.
type Region struct {
	Meta         *metapb.Region
	Leader       *metapb.Peer // nil when unknown
	DownPeers    []*metapb.Peer
	PendingPeers []*metapb.Peer
}

// GetRegion returns the region that holds a key; nil when the scheduler knows none (yet).
func (c *Client) GetRegion(ctx context.Context, key []byte) (*Region, error) {
	return c.region(ctx, func(ctx context.Context, pd pdpb.PDClient) (*pdpb.GetRegionResponse, error) {
		return pd.GetRegion(ctx, &pdpb.GetRegionRequest{Header: c.header(), RegionKey: key})
	})
}

// GetPrevRegion returns the region before the one that holds a key.
func (c *Client) GetPrevRegion(ctx context.Context, key []byte) (*Region, error) {
	return c.region(ctx, func(ctx context.Context, pd pdpb.PDClient) (*pdpb.GetRegionResponse, error) {
		return pd.GetPrevRegion(ctx, &pdpb.GetRegionRequest{Header: c.header(), RegionKey: key})
	})
}

// GetRegionByID finds a region by its id.
func (c *Client) GetRegionByID(ctx context.Context, id uint64) (*Region, error) {
	return c.region(ctx, func(ctx context.Context, pd pdpb.PDClient) (*pdpb.GetRegionResponse, error) {
		return pd.GetRegionByID(ctx, &pdpb.GetRegionByIDRequest{Header: c.header(), RegionId: id})
	})
}

func (c *Client) region(ctx context.Context, ask func(context.Context, pdpb.PDClient) (*pdpb.GetRegionResponse, error)) (*Region, error) {
	var resp *pdpb.GetRegionResponse
	err := c.call(ctx, func(ctx context.Context, pd pdpb.PDClient) (err error) {
		resp, err = ask(ctx, pd)
		return err
	})
	if err != nil {
		return nil, err
	}
	if err := headerError(resp.Header); err != nil || resp.Region == nil {
		return nil, err
	}
	return newRegion(resp.Region, resp.Leader, resp.DownPeers, resp.PendingPeers), nil
}

// ScanRegions returns the regions that overlap [start, end), in order. An empty end means
// no upper bound, and a limit of 0 means no limit.
func (c *Client) ScanRegions(ctx context.Context, start, end []byte, limit int) ([]*Region, error) {
	var resp *pdpb.ScanRegionsResponse
	err := c.call(ctx, func(ctx context.Context, pd pdpb.PDClient) (err error) {
		//lint:ignore SA1019 released PDs do not know its successor
		resp, err = pd.ScanRegions(ctx, &pdpb.ScanRegionsRequest{Header: c.header(), StartKey: start, EndKey: end, Limit: int32(limit)})
		return err
	})
	if err != nil {
		return nil, err
	}
	var regions []*Region
	for _, r := range resp.Regions {
		regions = append(regions, newRegion(r.Region, r.Leader, r.DownPeers, r.PendingPeers))
	}
	return regions, headerError(resp.Header)
}

func newRegion(meta *metapb.Region, leader *metapb.Peer, down []*pdpb.PeerStats, pending []*metapb.Peer) *Region {
	r := &Region{Meta: meta, PendingPeers: pending}
	if leader.GetId() != 0 {
		r.Leader = leader
	}
	for _, d := range down {
		r.DownPeers = append(r.DownPeers, d.Peer)
	}
	return r
}
