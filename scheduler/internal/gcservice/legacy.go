package gcservice

import (
	"context"
	"math"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/gc"
	"github.com/flotillakv/flotilla/scheduler/gc/safepoint"
)

// This file serves the calls of garbage collection that clients made before PD had barriers.
// A refusal fails the whole call: clients of 2022 ignore an error in the header of these responses,
// and would rely on a service safe point that was never stored.

// GetGCSafePoint also tells stores the collect points.
func (s *Service) GetGCSafePoint(_ context.Context, req *pdpb.GetGCSafePointRequest) (*pdpb.GetGCSafePointResponse, error) {
	model, c, err := s.Term(req.Header)
	if err != nil {
		return nil, err
	}
	if !model.Bootstrapped() {
		header, err := s.Outcome(cluster.ErrNotBootstrapped)
		return &pdpb.GetGCSafePointResponse{Header: header}, err
	}
	p := c.Points()
	resp := &pdpb.GetGCSafePointResponse{Header: s.Header(), SafePoint: p.GC}
	extpb.GetGCSafePointResponse(resp).AddCollectPoint(p.CollectPoint())

	var pairs []uint64
	for _, k := range c.KeyspacePoints() {
		pairs = append(pairs, uint64(k.ID), k.CollectPoint())
	}
	if len(pairs) > 0 {
		extpb.GetGCSafePointResponse(resp).AddKeyspaceCollectPoints(pairs)
	}
	return resp, nil
}

// UpdateGCSafePoint moves both safe points as far as the holds allow.
func (s *Service) UpdateGCSafePoint(ctx context.Context, req *pdpb.UpdateGCSafePointRequest) (*pdpb.UpdateGCSafePointResponse, error) {
	resp := &pdpb.UpdateGCSafePointResponse{Header: s.Header()}
	err := s.change(ctx, req.Header, func(r request) error {
		err := r.state.AdvanceBoth(r.now, r.limit(req.SafePoint))
		resp.NewSafePoint = r.state.GC
		return err
	})
	return resp, s.CallError(err)
}

// UpdateServiceGCSafePoint answers with the transaction safe point, which is the minimum of all
// services. As in PD, a safe point before it is not stored, and is no error: callers compare.
func (s *Service) UpdateServiceGCSafePoint(ctx context.Context, req *pdpb.UpdateServiceGCSafePointRequest) (*pdpb.UpdateServiceGCSafePointResponse, error) {
	resp := &pdpb.UpdateServiceGCSafePointResponse{Header: s.Header()}
	err := s.change(ctx, req.Header, func(r request) error {
		if err := r.updateService(req); err != nil {
			return err
		}
		resp.ServiceId, resp.TTL, resp.MinSafePoint = []byte(safepoint.Worker), math.MaxInt64, r.state.Txn
		for _, h := range r.state.Holds {
			if h.At == r.state.Txn {
				resp.ServiceId, resp.TTL = []byte(h.Name), toSeconds(h.TTL(r.now))
			}
		}

		// Otherwise the minimum stays the cluster's, because callers may move the safe point to it.
		if passed := max(r.keyspacePointFor(string(req.ServiceId)), r.promoted()); req.TTL > 0 && req.SafePoint < passed {
			resp.MinSafePoint = max(resp.MinSafePoint, passed)
		}
		return nil
	})
	return resp, s.CallError(err)
}

func (r request) updateService(req *pdpb.UpdateServiceGCSafePointRequest) (err error) {
	switch name := string(req.ServiceId); {
	case name == safepoint.Worker && req.TTL != math.MaxInt64:
		err = safepoint.Refuse(safepoint.Invalid, "the safe point of %s neither expires nor can be removed: its TTL must be %d", name, int64(math.MaxInt64))
	case name == safepoint.Worker:
		_, err = r.state.AdvanceTxn(r.now, r.limit(req.SafePoint))
	case req.TTL <= 0:
		_, err = r.release(safepoint.Service, name)
	default:
		_, err = r.hold(safepoint.Service, name, req.SafePoint, fromSeconds(req.TTL))
		if refused := new(*safepoint.Refused); errors.As(err, refused) && (*refused).Cause == safepoint.TooLate {
			return nil
		}
	}
	return err
}

// Publish serves a write of the transaction safe point to its key in etcd. In a shared cluster the
// write succeeds wherever the safe point ends up, because other applications move and hold it too.
func (s *Service) Publish(ctx context.Context, c *gc.Collector, target uint64) error {
	return s.changeWith(ctx, c, func(r request) error {
		if !r.shared() {
			return r.state.SetTxn(r.now, target)
		}
		_, err := r.state.AdvanceTxn(r.now, r.limit(target))
		return err
	})
}
