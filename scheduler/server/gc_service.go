package server

import (
	"context"
	"math"
	"net"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"google.golang.org/grpc/peer"

	"github.com/flotillakv/flotilla/proto/gcpb"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/gc"
	"github.com/flotillakv/flotilla/scheduler/gc/safepoint"
)

// gcMethods returns the methods of pdpb.PD that the pinned kvproto lacks.
func (s *Server) gcMethods() map[string]newerMethod {
	return map[string]newerMethod{
		gcpb.GetGCState:              methodOf(s.getGCState),
		gcpb.GetAllKeyspacesGCStates: methodOf(s.getAllGCStates),
		gcpb.AdvanceTxnSafePoint:     methodOf(s.advanceTxnSafePoint),
		gcpb.AdvanceGCSafePoint:      methodOf(s.advanceGCSafePoint),
		gcpb.SetGCBarrier: methodOf(func(ctx context.Context, req *gcpb.BarrierRequest) (*gcpb.BarrierResponse, error) {
			return s.setBarrier(ctx, safepoint.Barrier, req)
		}),
		gcpb.DeleteGCBarrier: methodOf(func(ctx context.Context, req *gcpb.BarrierRequest) (*gcpb.BarrierResponse, error) {
			return s.deleteBarrier(ctx, safepoint.Barrier, req)
		}),
		gcpb.SetGlobalGCBarrier: methodOf(func(ctx context.Context, req *gcpb.GlobalBarrierRequest) (*gcpb.BarrierResponse, error) {
			return s.setBarrier(ctx, safepoint.GlobalBarrier, unscoped(req))
		}),
		gcpb.DeleteGlobalGCBarrier: methodOf(func(ctx context.Context, req *gcpb.GlobalBarrierRequest) (*gcpb.BarrierResponse, error) {
			return s.deleteBarrier(ctx, safepoint.GlobalBarrier, unscoped(req))
		}),
	}
}

func unscoped(req *gcpb.GlobalBarrierRequest) *gcpb.BarrierRequest {
	return &gcpb.BarrierRequest{Header: req.Header, ID: req.ID, Timestamp: req.Timestamp, TTLSeconds: req.TTLSeconds}
}

// collecting checks a request's cluster and keyspace, and returns the current term.
func (s *Server) collecting(h *pdpb.RequestHeader, scope *gcpb.Scope) (*term, error) {
	t, err := s.leading(h)
	if err == nil && scope != nil && scope.KeyspaceID != gcpb.NullKeyspace {
		return nil, safepoint.Refuse(safepoint.Invalid, "keyspaces are not offered: use the null keyspace, %d", uint32(gcpb.NullKeyspace))
	}
	return t, err
}

// changeGC changes the state of garbage collection for a request.
func (s *Server) changeGC(ctx context.Context, h *pdpb.RequestHeader, scope *gcpb.Scope, step func(state *safepoint.State, now uint64) error) error {
	t, err := s.collecting(h, scope)
	if err != nil {
		return err
	}
	if !t.cluster.Bootstrapped() {
		return cluster.ErrNotBootstrapped
	}
	_, err = t.gc.Change(ctx, step)
	return err
}

// readGC returns the safe points and, if they are wanted, the holds. It also answers before the
// bootstrap, because clients do not start without an answer.
func (s *Server) readGC(ctx context.Context, h *pdpb.RequestHeader, scope *gcpb.Scope, holds bool) (status gc.Status, err error) {
	t, err := s.collecting(h, scope)
	if err != nil {
		return status, err
	}
	if holds && !t.cluster.AwaitsStores() {
		return t.gc.Status(ctx)
	}
	status.Points = t.gc.Points()
	return status, nil
}

func (s *Server) getGCState(ctx context.Context, req *gcpb.StateRequest) (*gcpb.StateResponse, error) {
	status, err := s.readGC(ctx, req.Header, req.Scope, !req.ExcludeBarriers)
	resp := &gcpb.StateResponse{State: wireState(&status)}
	resp.Header, err = s.outcome(err)
	return resp, err
}

func (s *Server) getAllGCStates(ctx context.Context, req *gcpb.AllStatesRequest) (*gcpb.AllStatesResponse, error) {
	status, err := s.readGC(ctx, req.Header, nil, true)
	resp := &gcpb.AllStatesResponse{States: []*gcpb.State{wireState(&status)}}
	if req.ExcludeBarriers {
		resp.States[0].Barriers = nil
	}
	if !req.ExcludeGlobalBarriers {
		resp.GlobalBarriers = wireBarriers(&status, true)
	}
	resp.Header, err = s.outcome(err)
	return resp, err
}

func (s *Server) advanceTxnSafePoint(ctx context.Context, req *gcpb.AdvanceRequest) (resp *gcpb.AdvanceResponse, err error) {
	resp = new(gcpb.AdvanceResponse)
	resp.Header, err = s.outcome(s.changeGC(ctx, req.Header, req.Scope, func(state *safepoint.State, now uint64) error {
		old := state.Txn
		blocker, err := state.AdvanceTxn(now, req.Target)
		resp.Old, resp.New, resp.Blocker = old, state.Txn, ""
		if blocker != nil {
			resp.Blocker = blocker.String()
		}
		return err
	}))
	return resp, err
}

func (s *Server) advanceGCSafePoint(ctx context.Context, req *gcpb.AdvanceRequest) (resp *gcpb.AdvanceResponse, err error) {
	resp = new(gcpb.AdvanceResponse)
	resp.Header, err = s.outcome(s.changeGC(ctx, req.Header, req.Scope, func(state *safepoint.State, _ uint64) error {
		resp.Old = state.GC
		err := state.AdvanceGC(req.Target)
		resp.New = state.GC
		return err
	}))
	return resp, err
}

func (s *Server) setBarrier(ctx context.Context, kind safepoint.Kind, req *gcpb.BarrierRequest) (resp *gcpb.BarrierResponse, err error) {
	resp = new(gcpb.BarrierResponse)
	resp.Header, err = s.outcome(s.changeGC(ctx, req.Header, req.Scope, func(state *safepoint.State, now uint64) error {
		h, err := state.SetHold(now, safepoint.Hold{Kind: kind, Name: req.ID, From: callerHost(ctx), At: req.Timestamp}, fromSeconds(req.TTLSeconds))
		if err == nil {
			resp.Barrier = wireBarrier(&h, now)
		}
		return err
	}))
	return resp, err
}

func (s *Server) deleteBarrier(ctx context.Context, kind safepoint.Kind, req *gcpb.BarrierRequest) (resp *gcpb.BarrierResponse, err error) {
	resp = new(gcpb.BarrierResponse)
	resp.Header, err = s.outcome(s.changeGC(ctx, req.Header, req.Scope, func(state *safepoint.State, now uint64) error {
		h, err := state.Release(kind, req.ID)
		if h != nil {
			resp.Barrier = wireBarrier(h, now)
		}
		return err
	}))
	return resp, err
}

func wireState(s *gc.Status) *gcpb.State {
	return &gcpb.State{Scope: &gcpb.Scope{KeyspaceID: gcpb.NullKeyspace}, TxnSafePoint: s.Txn, GCSafePoint: s.GC, Barriers: wireBarriers(s, false)}
}

// wireBarriers returns either the global barriers or all other holds.
func wireBarriers(s *gc.Status, global bool) (list []*gcpb.Barrier) {
	for _, h := range s.Holds {
		if (h.Kind == safepoint.GlobalBarrier) == global {
			list = append(list, wireBarrier(&h, s.Now))
		}
	}
	return list
}

func wireBarrier(h *safepoint.Hold, now uint64) *gcpb.Barrier {
	return &gcpb.Barrier{ID: h.Name, Timestamp: h.At, TTLSeconds: toSeconds(h.TTL(now))}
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

// callerHost returns the host from which a call came.
func callerHost(ctx context.Context) string {
	p, ok := peer.FromContext(ctx)
	if !ok {
		return ""
	}
	host, _, _ := net.SplitHostPort(p.Addr.String()) // empty if the address has another form
	return host
}
