//lint:file-ignore SA1019 the calls for one split are deprecated, and served like those for many

package server

import (
	"context"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/scheduler/cluster"
)

// AskBatchSplit gives a region ids for its parts.
func (s *pdService) AskBatchSplit(ctx context.Context, req *pdpb.AskBatchSplitRequest) (*pdpb.AskBatchSplitResponse, error) {
	ids, err := s.askSplit(ctx, req.Header, req.Region, req.SplitCount)
	header, err := s.outcome(err)
	if err != nil {
		return nil, err
	}
	return &pdpb.AskBatchSplitResponse{Header: header, Ids: ids}, nil
}

// AskSplit is AskBatchSplit for one new region.
func (s *pdService) AskSplit(ctx context.Context, req *pdpb.AskSplitRequest) (*pdpb.AskSplitResponse, error) {
	ids, err := s.askSplit(ctx, req.Header, req.Region, 1)
	header, err := s.outcome(err)
	if err != nil {
		return nil, err
	}
	resp := &pdpb.AskSplitResponse{Header: header}
	if len(ids) > 0 {
		resp.NewRegionId, resp.NewPeerIds = ids[0].NewRegionId, ids[0].NewPeerIds
	}
	return resp, nil
}

func (s *pdService) askSplit(ctx context.Context, h *pdpb.RequestHeader, r *metapb.Region, count uint32) ([]*pdpb.SplitID, error) {
	t, err := s.leading(h)
	if err != nil {
		return nil, err
	}
	if err := t.awaitFirstReports(ctx); err != nil {
		return nil, err
	}
	if err := t.cluster.CheckSplit(r, count); err != nil {
		return nil, err
	}
	if t.coordinator.Merging(r.Id) {
		return nil, &cluster.BadRegion{Region: r.Id, Why: "is merging, and must not split meanwhile"}
	}
	if err := s.skipUsedID(t, highestID(r)); err != nil {
		return nil, err
	}

	each := uint32(1 + len(r.Peers))
	next, err := t.ids.Alloc(ctx, count*each)
	if err != nil {
		return nil, err
	}
	ids := make([]*pdpb.SplitID, count)
	for i := range ids {
		ids[i] = &pdpb.SplitID{NewRegionId: next}
		for n := range uint64(len(r.Peers)) {
			ids[i].NewPeerIds = append(ids[i].NewPeerIds, next+1+n)
		}
		next += uint64(each)
	}
	s.log.Info("ids allocated for a split", "region", r.Id, "count", count)
	return ids, nil
}

// ReportBatchSplit records the parts of a split, given from left to right.
func (s *pdService) ReportBatchSplit(_ context.Context, req *pdpb.ReportBatchSplitRequest) (*pdpb.ReportBatchSplitResponse, error) {
	header, err := s.reportSplit(req.Header, req.Regions)
	if err != nil {
		return nil, err
	}
	return &pdpb.ReportBatchSplitResponse{Header: header}, nil
}

// ReportSplit is ReportBatchSplit for two parts.
func (s *pdService) ReportSplit(_ context.Context, req *pdpb.ReportSplitRequest) (*pdpb.ReportSplitResponse, error) {
	header, err := s.reportSplit(req.Header, []*metapb.Region{req.Left, req.Right})
	if err != nil {
		return nil, err
	}
	return &pdpb.ReportSplitResponse{Header: header}, nil
}

func (s *pdService) reportSplit(h *pdpb.RequestHeader, parts []*metapb.Region) (*pdpb.ResponseHeader, error) {
	t, err := s.leading(h)
	if err != nil {
		return nil, err
	}
	return s.outcome(t.cluster.ReportSplit(parts))
}
