package server

import (
	"context"
	"math"
	"strconv"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pkg/errors"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/proto/gcpb"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/gc/safepoint"
	"github.com/flotillakv/flotilla/scheduler/internal/member"
)

// This file serves the calls of garbage collection that clients made before PD had barriers.
// A refusal fails the whole call: clients of 2022 ignore an error in the header of these responses,
// and would rely on a service safe point that was never stored.

// GetGCSafePoint also tells stores the collect point.
func (s *pdService) GetGCSafePoint(_ context.Context, req *pdpb.GetGCSafePointRequest) (*pdpb.GetGCSafePointResponse, error) {
	t, err := s.leading(req.Header)
	if err != nil {
		return nil, err
	}
	if !t.cluster.Bootstrapped() {
		header, err := s.refusal(cluster.ErrNotBootstrapped)
		return &pdpb.GetGCSafePointResponse{Header: header}, err
	}
	p := t.gc.Points()
	return &pdpb.GetGCSafePointResponse{Header: s.header(), SafePoint: p.GC, XXX_unrecognized: gcpb.AppendCollectPoint(nil, p.CollectPoint())}, nil
}

// UpdateGCSafePoint moves both safe points as far as the holds allow.
func (s *pdService) UpdateGCSafePoint(ctx context.Context, req *pdpb.UpdateGCSafePointRequest) (*pdpb.UpdateGCSafePointResponse, error) {
	resp := &pdpb.UpdateGCSafePointResponse{Header: s.header()}
	err := s.changeGC(ctx, req.Header, nil, func(state *safepoint.State, now uint64) error {
		err := state.AdvanceBoth(now, req.SafePoint)
		resp.NewSafePoint = state.GC
		return err
	})
	return resp, callError(err)
}

// UpdateServiceGCSafePoint answers with the transaction safe point, which is the minimum of all
// services. As in PD, a safe point before it is not stored, and is no error: callers compare.
func (s *pdService) UpdateServiceGCSafePoint(ctx context.Context, req *pdpb.UpdateServiceGCSafePointRequest) (*pdpb.UpdateServiceGCSafePointResponse, error) {
	resp := &pdpb.UpdateServiceGCSafePointResponse{Header: s.header()}
	err := s.changeGC(ctx, req.Header, nil, func(state *safepoint.State, now uint64) error {
		if err := updateService(state, now, req, callerHost(ctx)); err != nil {
			return err
		}
		resp.ServiceId, resp.TTL, resp.MinSafePoint = []byte(safepoint.Worker), math.MaxInt64, state.Txn
		for _, h := range state.Holds {
			if h.At == state.Txn {
				resp.ServiceId, resp.TTL = []byte(h.Name), toSeconds(h.TTL(now))
			}
		}
		return nil
	})
	return resp, callError(err)
}

func updateService(state *safepoint.State, now uint64, req *pdpb.UpdateServiceGCSafePointRequest, from string) (err error) {
	switch name := string(req.ServiceId); {
	case name == safepoint.Worker && req.TTL != math.MaxInt64:
		err = safepoint.Refuse(safepoint.Invalid, "the safe point of %s neither expires nor can be removed: its TTL must be %d", name, int64(math.MaxInt64))
	case name == safepoint.Worker:
		_, err = state.AdvanceTxn(now, req.SafePoint)
	case req.TTL <= 0:
		_, err = state.Release(safepoint.Service, name)
	default:
		_, err = state.SetHold(now, safepoint.Hold{Kind: safepoint.Service, Name: name, From: from, At: req.SafePoint}, fromSeconds(req.TTL))
		if refused := new(*safepoint.Refused); errors.As(err, refused) && (*refused).Cause == safepoint.TooLate {
			return nil
		}
	}
	return err
}

// putSafePoint serves a write to the key of the transaction safe point.
func (s *Server) putSafePoint(ctx context.Context, req *etcdserverpb.PutRequest) (*etcdserverpb.PutResponse, error) {
	target, err := strconv.ParseUint(string(req.Value), 10, 64)
	switch {
	case err != nil:
		return nil, status.Errorf(codes.InvalidArgument, "the safe point must be a timestamp in decimal digits, and these %d bytes are none", len(req.Value))
	case req.Lease != 0:
		return nil, status.Error(codes.InvalidArgument, "the safe point cannot have a lease")
	}
	c := s.collector()
	if c == nil {
		return s.putAtLeader(ctx, req)
	}
	kv, key := s.member.KVService(), &etcdserverpb.RangeRequest{Key: req.Key}
	old, err := kv.Range(ctx, key)
	if err != nil {
		return nil, err
	}
	if _, err := c.Change(ctx, func(state *safepoint.State, now uint64) error { return state.SetTxn(now, target) }); err != nil {
		return nil, callError(err)
	}
	written, err := kv.Range(ctx, key)
	if err != nil {
		return nil, err
	}
	resp := &etcdserverpb.PutResponse{Header: written.Header}
	if req.PrevKv && len(old.Kvs) > 0 {
		resp.PrevKv = old.Kvs[0]
	}
	return resp, nil
}

// passedOn marks a call that a follower has passed to the leader, so that it travels only once.
const passedOn = "flotilla-passed-on"

// putAtLeader passes a write to the leader. etcd's client picks any member, and does not retry.
func (s *Server) putAtLeader(ctx context.Context, req *etcdserverpb.PutRequest) (*etcdserverpb.PutResponse, error) {
	members, err := s.members()
	if err != nil {
		return nil, err
	}
	urls := members.Leader.ClientUrls
	if len(urls) == 0 || len(metadata.ValueFromIncomingContext(ctx, passedOn)) > 0 {
		return nil, errNotLeader
	}
	resp := new(etcdserverpb.PutResponse)
	return resp, s.invoke(metadata.AppendToOutgoingContext(ctx, passedOn, "1"), member.Authority(urls[0]), etcdserverpb.KV_Put_FullMethodName, req, resp)
}
