package server

import (
	"bytes"
	"context"
	"io"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/internal/access"
)

// lookUps is all that a look-up can reach of the model, so that it cannot show a foreign bound.
type lookUps struct {
	access.Regions
	DownPeers func(*cluster.Region) []*pdpb.PeerStats
}

// reading finds the regions as the caller may know them.
func (s *pdService) reading(ctx context.Context, h *pdpb.RequestHeader) (*lookUps, error) {
	t, err := s.leading(h)
	if err != nil {
		return nil, err
	}
	if !t.cluster.Bootstrapped() {
		return nil, cluster.ErrNotBootstrapped
	}
	return &lookUps{s.access.Regions(ctx, t.cluster), t.cluster.DownPeers}, nil
}

func (s *pdService) GetRegion(ctx context.Context, req *pdpb.GetRegionRequest) (*pdpb.GetRegionResponse, error) {
	return s.lookUp(ctx, req.Header, func(c *lookUps) *cluster.Region { return c.RegionAt(req.RegionKey) })
}

func (s *pdService) GetPrevRegion(ctx context.Context, req *pdpb.GetRegionRequest) (*pdpb.GetRegionResponse, error) {
	return s.lookUp(ctx, req.Header, func(c *lookUps) *cluster.Region { return c.RegionBefore(req.RegionKey) })
}

func (s *pdService) GetRegionByID(ctx context.Context, req *pdpb.GetRegionByIDRequest) (*pdpb.GetRegionResponse, error) {
	return s.lookUp(ctx, req.Header, func(c *lookUps) *cluster.Region { return c.Region(req.RegionId) })
}

// lookUp answers with one region, or with none where there is a gap.
func (s *pdService) lookUp(ctx context.Context, h *pdpb.RequestHeader, find func(*lookUps) *cluster.Region) (*pdpb.GetRegionResponse, error) {
	c, err := s.reading(ctx, h)
	if err != nil {
		header, err := s.refusal(err)
		return &pdpb.GetRegionResponse{Header: header}, err
	}
	resp := &pdpb.GetRegionResponse{Header: s.header()}
	if r := find(c); r != nil {
		resp.Region, resp.Leader, resp.DownPeers, resp.PendingPeers = r.Meta, r.Leader, c.DownPeers(r), r.PendingPeers
	}
	return resp, nil
}

// QueryRegion answers each request of a stream with one answer. The maps have an
// entry for every key that was asked for, 0 where there is no region: clients
// read them by position.
func (s *pdService) QueryRegion(stream pdpb.PD_QueryRegionServer) error {
	for {
		req, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		resp, err := s.query(stream.Context(), req)
		if err != nil {
			return err
		}
		if err := stream.Send(resp); err != nil {
			return err
		}
	}
}

func (s *pdService) query(ctx context.Context, req *pdpb.QueryRegionRequest) (*pdpb.QueryRegionResponse, error) {
	c, err := s.reading(ctx, req.Header)
	if err != nil {
		header, err := s.refusal(err)
		return &pdpb.QueryRegionResponse{Header: header}, err
	}
	resp := &pdpb.QueryRegionResponse{
		Header:       s.header(),
		KeyIdMap:     make([]uint64, len(req.Keys)),
		PrevKeyIdMap: make([]uint64, len(req.PrevKeys)),
		RegionsById:  make(map[uint64]*pdpb.RegionResponse),
	}
	add := func(r *cluster.Region) uint64 {
		if r == nil {
			return 0
		}
		resp.RegionsById[r.ID()] = &pdpb.RegionResponse{
			Region: r.Meta, Leader: r.Leader, DownPeers: c.DownPeers(r), PendingPeers: r.PendingPeers,
		}
		return r.ID()
	}
	for i, key := range req.Keys {
		resp.KeyIdMap[i] = add(c.RegionAt(key))
	}
	for i, key := range req.PrevKeys {
		resp.PrevKeyIdMap[i] = add(c.RegionBefore(key))
	}
	for _, id := range req.Ids {
		add(c.Region(id))
	}
	return resp, nil
}

// ScanRegions fills the old fields and the new ones.
func (s *pdService) ScanRegions(ctx context.Context, req *pdpb.ScanRegionsRequest) (*pdpb.ScanRegionsResponse, error) {
	c, err := s.reading(ctx, req.Header)
	if err == nil {
		err = checkRange(req.StartKey, req.EndKey)
	}
	if err != nil {
		header, err := s.refusal(err)
		return &pdpb.ScanRegionsResponse{Header: header}, err
	}
	resp := &pdpb.ScanRegionsResponse{Header: s.header()}
	for _, r := range c.Scan(req.StartKey, req.EndKey, int(req.Limit)) {
		found := scanned(c, r)
		resp.Regions = append(resp.Regions, found)
		resp.RegionMetas = append(resp.RegionMetas, found.Region)
		resp.Leaders = append(resp.Leaders, found.Leader)
	}
	return resp, nil
}

// BatchScanRegions lists the regions of several ranges, each once.
func (s *pdService) BatchScanRegions(ctx context.Context, req *pdpb.BatchScanRegionsRequest) (*pdpb.BatchScanRegionsResponse, error) {
	c, err := s.reading(ctx, req.Header)
	if err == nil {
		err = checkRanges(req.Ranges)
	}
	if err != nil {
		header, err := s.refusal(err)
		return &pdpb.BatchScanRegionsResponse{Header: header}, err
	}
	resp := &pdpb.BatchScanRegionsResponse{Header: s.header()}
	var last uint64
	for _, rng := range req.Ranges {
		left := 0
		if req.Limit > 0 {
			if left = int(req.Limit) - len(resp.Regions); left == 0 {
				break
			}
			left++ // the first may be the last of the range before
		}
		found := c.Scan(rng.StartKey, rng.EndKey, left)
		if req.ContainAllKeyRange && !covers(found, rng, left > 0 && len(found) == left) {
			resp.Header.Error = &pdpb.Error{
				Type:    pdpb.ErrorType_REGIONS_NOT_CONTAIN_ALL_KEY_RANGE,
				Message: "a key range is not covered by known regions",
			}
			resp.Regions = nil
			return resp, nil
		}
		for _, r := range found {
			if r.ID() != last && (req.Limit <= 0 || len(resp.Regions) < int(req.Limit)) {
				resp.Regions, last = append(resp.Regions, scanned(c, r)), r.ID()
			}
		}
	}
	return resp, nil
}

// scanned returns a region in a list, where an unknown leader is an empty peer.
func scanned(c *lookUps, r *cluster.Region) *pdpb.Region {
	leader := r.Leader
	if leader == nil {
		leader = &metapb.Peer{}
	}
	return &pdpb.Region{Region: r.Meta, Leader: leader, DownPeers: c.DownPeers(r), PendingPeers: r.PendingPeers}
}

func checkRange(start, end []byte) error {
	if len(end) > 0 && bytes.Compare(start, end) > 0 {
		return &cluster.BadRegion{Why: "start key is above end key"}
	}
	return nil
}

// checkRanges requires sorted, disjoint ranges.
func checkRanges(ranges []*pdpb.KeyRange) error {
	for i, r := range ranges {
		if err := checkRange(r.GetStartKey(), r.GetEndKey()); err != nil {
			return err
		}
		if i == 0 {
			continue
		}
		if before := ranges[i-1].GetEndKey(); len(before) == 0 || bytes.Compare(before, r.GetStartKey()) > 0 {
			return &cluster.BadRegion{Why: "key ranges are not in order or overlap"}
		}
	}
	return nil
}

// covers reports whether sorted regions leave no gap in a range. If a limit cut the list, it
// need not reach the end of the range.
func covers(found []*cluster.Region, rng *pdpb.KeyRange, cut bool) bool {
	at := rng.GetStartKey()
	for _, r := range found {
		if bytes.Compare(r.Meta.StartKey, at) > 0 {
			return false
		}
		if at = r.Meta.EndKey; len(at) == 0 {
			return true
		}
	}
	return cut || len(rng.GetEndKey()) > 0 && bytes.Compare(at, rng.GetEndKey()) >= 0
}
