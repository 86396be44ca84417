//lint:file-ignore SA1019 clients of several generations name regions in several ways

package server

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/operator"
)

const (
	// splitTimeout is how long a client waits for the splits it has asked for.
	splitTimeout = 10 * time.Second
	splitPoll    = 20 * time.Millisecond

	// maxAsked limits the keys and regions of one call.
	maxAsked = 10_000
)

var operatorStatus = map[operator.Status]pdpb.OperatorStatus{
	operator.Running: pdpb.OperatorStatus_RUNNING, operator.Success: pdpb.OperatorStatus_SUCCESS,
	operator.Timeout: pdpb.OperatorStatus_TIMEOUT, operator.Canceled: pdpb.OperatorStatus_CANCEL,
	operator.Replaced: pdpb.OperatorStatus_REPLACE, operator.Failed: pdpb.OperatorStatus_CANCEL, // the nearest word
}

// operating returns the term for a client's call, once the cluster is bootstrapped.
func (s *Server) operating(h *pdpb.RequestHeader) (*term, error) {
	t, err := s.leading(h)
	if err != nil {
		return nil, err
	}
	if !t.cluster.Bootstrapped() {
		return nil, cluster.ErrNotBootstrapped
	}
	return t, nil
}

// GetOperator returns the status of a region's newest operator. Clients take "not found" as finished.
func (s *pdService) GetOperator(_ context.Context, req *pdpb.GetOperatorRequest) (*pdpb.GetOperatorResponse, error) {
	t, err := s.operating(req.Header)
	var found operator.Record
	if err == nil {
		found, err = t.coordinator.Find(req.RegionId)
	}
	if err != nil {
		header, err := s.refusal(err)
		return &pdpb.GetOperatorResponse{Header: header}, err
	}
	return &pdpb.GetOperatorResponse{
		Header: s.header(), RegionId: req.RegionId, Desc: []byte(found.Name),
		Status: operatorStatus[found.Status], Kind: []byte(found.Origin.String()),
	}, nil
}

// ScatterRegion spreads regions over the stores. It answers at once; GetOperator reports progress.
func (s *pdService) ScatterRegion(ctx context.Context, req *pdpb.ScatterRegionRequest) (*pdpb.ScatterRegionResponse, error) {
	t, err := s.operating(req.Header)
	ids := req.RegionsId
	if len(ids) == 0 {
		ids = []uint64{req.RegionId}
		if req.Region != nil {
			ids[0] = req.Region.Id
		}
	}
	var failed []uint64
	switch {
	case err != nil:
	case len(ids) > maxAsked:
		err = &cluster.BadRegion{Why: fmt.Sprintf("%d regions in one call, and %d are allowed", len(ids), maxAsked)}
	default:
		failed, err = t.coordinator.Scatter(ctx, ids)
		if len(req.RegionsId) > 0 && len(failed) < len(ids) {
			err = nil // partial success: the response lists the failed regions
		}
	}
	if err != nil {
		header, err := s.refusal(err)
		return &pdpb.ScatterRegionResponse{Header: header, FailedRegionsId: failed}, err
	}
	return &pdpb.ScatterRegionResponse{
		Header: s.header(), FinishedPercentage: percentage(len(ids)-len(failed), len(ids)), FailedRegionsId: failed,
	}, nil
}

// SplitRegions splits at keys and waits for the result.
func (s *pdService) SplitRegions(ctx context.Context, req *pdpb.SplitRegionsRequest) (*pdpb.SplitRegionsResponse, error) {
	done, regions, err := s.splitAt(ctx, req.Header, req.SplitKeys)
	if err != nil {
		header, err := s.refusal(err)
		return &pdpb.SplitRegionsResponse{Header: header}, err
	}
	return &pdpb.SplitRegionsResponse{Header: s.header(), FinishedPercentage: done, RegionsId: regions}, nil
}

// SplitAndScatterRegions splits regions and scatters the parts.
func (s *pdService) SplitAndScatterRegions(ctx context.Context, req *pdpb.SplitAndScatterRegionsRequest) (*pdpb.SplitAndScatterRegionsResponse, error) {
	done, regions, err := s.splitAt(ctx, req.Header, req.SplitKeys)
	if err != nil {
		header, err := s.refusal(err)
		return &pdpb.SplitAndScatterRegionsResponse{Header: header}, err
	}
	resp := &pdpb.SplitAndScatterRegionsResponse{
		Header: s.header(), SplitFinishedPercentage: done, ScatterFinishedPercentage: 100, RegionsId: regions,
	}
	if len(regions) > 0 {
		scattered, err := s.ScatterRegion(ctx, &pdpb.ScatterRegionRequest{Header: req.Header, RegionsId: regions})
		if err != nil {
			return nil, err
		}
		resp.ScatterFinishedPercentage = scattered.FinishedPercentage
	}
	return resp, nil
}

// splitAt splits regions at keys. It returns the percentage of keys at which a region begins,
// and those regions. It does not wait for a rejected split.
func (s *Server) splitAt(ctx context.Context, h *pdpb.RequestHeader, keys [][]byte) (done uint64, regions []uint64, err error) {
	t, err := s.operating(h)
	switch {
	case err != nil:
		return 0, nil, err
	case len(keys) == 0:
		return 0, nil, &cluster.BadRegion{Why: "a split without keys"}
	case len(keys) > maxAsked:
		return 0, nil, &cluster.BadRegion{Why: fmt.Sprintf("%d keys in one call, and %d are allowed", len(keys), maxAsked)}
	}
	keys = slices.Clone(keys)
	slices.SortFunc(keys, bytes.Compare)
	keys = slices.CompactFunc(keys, bytes.Equal)
	ctx, cancel := context.WithTimeout(ctx, splitTimeout)
	defer cancel()
	began := s.env.Now()
	for {
		v := t.cluster.View() // one view for both questions: a split may end between them
		regions = beginning(v, keys)
		if len(regions) == len(keys) {
			return 100, regions, nil
		}
		if !t.coordinator.AskSplits(v, keys, began) || s.env.Sleep(ctx, splitPoll) != nil {
			return percentage(len(regions), len(keys)), regions, nil
		}
	}
}

// beginning lists the regions that begin at one of the keys.
func beginning(v *cluster.View, keys [][]byte) (ids []uint64) {
	for _, key := range keys {
		if r := v.RegionAt(key); r != nil && bytes.Equal(r.Meta.StartKey, key) {
			ids = append(ids, r.ID())
		}
	}
	return ids
}

func percentage(part, whole int) uint64 { return uint64(part * 100 / whole) }
