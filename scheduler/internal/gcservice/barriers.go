package gcservice

import (
	"context"
	"math"
	"strings"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/proto/gcpb"
	"github.com/flotillakv/flotilla/scheduler/gc"
	"github.com/flotillakv/flotilla/scheduler/gc/safepoint"
	"github.com/flotillakv/flotilla/scheduler/internal/newer"
)

// NewerMethods returns the methods of pdpb.PD that the pinned kvproto lacks.
func (s *Service) NewerMethods() map[string]newer.Method {
	return map[string]newer.Method{
		gcpb.GetGCState:              newer.MethodOf(s.getGCState),
		gcpb.GetAllKeyspacesGCStates: newer.MethodOf(s.getAllGCStates),
		gcpb.AdvanceTxnSafePoint:     newer.MethodOf(s.advanceTxnSafePoint),
		gcpb.AdvanceGCSafePoint:      newer.MethodOf(s.advanceGCSafePoint),
		gcpb.SetGCBarrier: newer.MethodOf(func(ctx context.Context, req *gcpb.BarrierRequest) (*gcpb.BarrierResponse, error) {
			return s.setBarrier(ctx, safepoint.Barrier, req)
		}),
		gcpb.DeleteGCBarrier: newer.MethodOf(func(ctx context.Context, req *gcpb.BarrierRequest) (*gcpb.BarrierResponse, error) {
			return s.deleteBarrier(ctx, safepoint.Barrier, req)
		}),
		gcpb.SetGlobalGCBarrier: newer.MethodOf(func(ctx context.Context, req *gcpb.GlobalBarrierRequest) (*gcpb.BarrierResponse, error) {
			return s.setBarrier(ctx, safepoint.GlobalBarrier, unscoped(req))
		}),
		gcpb.DeleteGlobalGCBarrier: newer.MethodOf(func(ctx context.Context, req *gcpb.GlobalBarrierRequest) (*gcpb.BarrierResponse, error) {
			return s.deleteBarrier(ctx, safepoint.GlobalBarrier, unscoped(req))
		}),
	}
}

func unscoped(req *gcpb.GlobalBarrierRequest) *gcpb.BarrierRequest {
	return &gcpb.BarrierRequest{Header: req.Header, ID: req.ID, Timestamp: req.Timestamp, TTLSeconds: req.TTLSeconds}
}

// read returns the safe points and, if they are wanted, the holds. It also answers before the
// bootstrap, because clients do not start without an answer.
func (s *Service) read(ctx context.Context, h *pdpb.RequestHeader, holds bool) (status gc.Status, err error) {
	model, c, err := s.Term(h)
	if err != nil {
		return status, err
	}
	if holds && !model.AwaitsStores() {
		return c.Status(ctx)
	}
	status.Points = c.Points()
	return status, nil
}

func (s *Service) getGCState(ctx context.Context, req *gcpb.StateRequest) (*gcpb.StateResponse, error) {
	status, err := s.read(ctx, req.Header, !req.ExcludeBarriers)
	resp := &gcpb.StateResponse{State: wireState(&status, keyspaceOf(req.Scope))}
	resp.Header, err = s.Outcome(err)
	return resp, err
}

func (s *Service) getAllGCStates(ctx context.Context, req *gcpb.AllStatesRequest) (*gcpb.AllStatesResponse, error) {
	status, err := s.read(ctx, req.Header, true)
	resp := new(gcpb.AllStatesResponse)
	if !req.ExcludeGlobalBarriers {
		resp.GlobalBarriers = wireBarriers(&status, true, "")
	}
	if req.ExcludeBarriers {
		status.Holds = nil
	}
	for _, id := range s.keyspaces() {
		resp.States = append(resp.States, wireState(&status, id))
	}
	resp.Header, err = s.Outcome(err)
	return resp, err
}

func (s *Service) advanceTxnSafePoint(ctx context.Context, req *gcpb.AdvanceRequest) (resp *gcpb.AdvanceResponse, err error) {
	resp = new(gcpb.AdvanceResponse)
	resp.Header, err = s.Outcome(s.change(ctx, req.Header, func(r request) error {
		old := r.state.Txn
		blocker, err := r.state.AdvanceTxn(r.now, r.limit(req.Target))
		resp.Old, resp.New, resp.Blocker = old, r.state.Txn, ""
		if blocker != nil {
			resp.Blocker = blocker.String()
		} else if err == nil && resp.New < req.Target {
			resp.Blocker = "gc.life-time, because several applications share the cluster"
		}
		return err
	}))
	return resp, err
}

func (s *Service) advanceGCSafePoint(ctx context.Context, req *gcpb.AdvanceRequest) (resp *gcpb.AdvanceResponse, err error) {
	resp = new(gcpb.AdvanceResponse)
	resp.Header, err = s.Outcome(s.change(ctx, req.Header, func(r request) error {
		resp.Old = r.state.GC
		err := r.advanceGC(req.Target)
		resp.New = r.state.GC
		return err
	}))
	return resp, err
}

func (s *Service) setBarrier(ctx context.Context, kind safepoint.Kind, req *gcpb.BarrierRequest) (resp *gcpb.BarrierResponse, err error) {
	resp = new(gcpb.BarrierResponse)
	resp.Header, err = s.Outcome(s.change(ctx, req.Header, func(r request) error {
		h, err := r.hold(kind, holdName(keyspaceOf(req.Scope), req.ID), req.Timestamp, fromSeconds(req.TTLSeconds))
		if err == nil {
			resp.Barrier = wireBarrier(req.ID, &h, r.now)
		}
		return err
	}))
	return resp, err
}

func (s *Service) deleteBarrier(ctx context.Context, kind safepoint.Kind, req *gcpb.BarrierRequest) (resp *gcpb.BarrierResponse, err error) {
	resp = new(gcpb.BarrierResponse)
	resp.Header, err = s.Outcome(s.change(ctx, req.Header, func(r request) error {
		h, err := r.release(kind, holdName(keyspaceOf(req.Scope), req.ID))
		if h != nil {
			resp.Barrier = wireBarrier(req.ID, h, r.now)
		}
		return err
	}))
	return resp, err
}

func wireState(s *gc.Status, id uint32) *gcpb.State {
	return &gcpb.State{Scope: &gcpb.Scope{KeyspaceID: id}, TxnSafePoint: s.Txn, GCSafePoint: s.GC, Barriers: wireBarriers(s, false, holdPrefix(id))}
}

// wireBarriers returns either the global barriers or the other holds whose names have a prefix.
func wireBarriers(s *gc.Status, global bool, prefix string) (list []*gcpb.Barrier) {
	for _, h := range s.Holds {
		if name, has := strings.CutPrefix(h.Name, prefix); has && (h.Kind == safepoint.GlobalBarrier) == global {
			list = append(list, wireBarrier(name, &h, s.Now))
		}
	}
	return list
}

func wireBarrier(name string, h *safepoint.Hold, now uint64) *gcpb.Barrier {
	return &gcpb.Barrier{ID: name, Timestamp: h.At, TTLSeconds: toSeconds(h.TTL(now))}
}

// fromSeconds returns a time to live. One that a Duration cannot hold never ends.
func fromSeconds(n int64) time.Duration {
	if n > int64(safepoint.Forever/time.Second) {
		return safepoint.Forever
	}
	return time.Duration(max(n, 0)) * time.Second
}

// toSeconds rounds down, so that a client renews early rather than late.
func toSeconds(ttl time.Duration) int64 {
	if ttl == safepoint.Forever {
		return math.MaxInt64
	}
	return int64(ttl / time.Second)
}
