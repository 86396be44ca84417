package server

import (
	"context"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"

	"github.com/flotillakv/flotilla/kv/internal/intake"
	"github.com/flotillakv/flotilla/kv/internal/txnwire"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/raftstore/traffic"
	"github.com/flotillakv/flotilla/security/guard"
)

var kvPessimisticLock = register(&command[*kvrpcpb.PessimisticLockRequest, *kvrpcpb.PessimisticLockResponse]{
	method: "KvPessimisticLock", name: "kv_pessimistic_lock", query: traffic.Prewrite, access: guard.Client, txn: true, parks: true,
	unwrap: (*fromClient).GetPessimisticLock,
	serve: func(ctx context.Context, s *Server, ref region.Ref, req *kvrpcpb.PessimisticLockRequest) (*kvrpcpb.PessimisticLockResponse, error) {
		p, err := txnwire.PessimisticLock(req)
		if err != nil {
			return nil, err
		}
		results, err := s.o.Txn.AwaitLock(ctx, ref, p, txnwire.Wait(req, intake.Park(ctx)))
		return txnwire.LockResponse(&p, results), s.o.Gate.Redact(ctx, err)
	},
	refuse: func(r refusal) *kvrpcpb.PessimisticLockResponse {
		return &kvrpcpb.PessimisticLockResponse{RegionError: r.region, Errors: r.keys}
	},
	amend: txnwire.FailForced,
	wrap: func(a *kvrpcpb.PessimisticLockResponse) *toClient {
		return &toClient{Cmd: &tikvpb.BatchCommandsResponse_Response_PessimisticLock{PessimisticLock: a}}
	},
})

func (s *Server) KvPessimisticLock(ctx context.Context, req *kvrpcpb.PessimisticLockRequest) (*kvrpcpb.PessimisticLockResponse, error) {
	return unary(ctx, s, kvPessimisticLock, req)
}

var kvPessimisticRollback = register(&command[*kvrpcpb.PessimisticRollbackRequest, *kvrpcpb.PessimisticRollbackResponse]{
	method: "KVPessimisticRollback", name: "kv_pessimistic_rollback", query: traffic.Rollback, access: guard.Client, txn: true,
	unwrap: (*fromClient).GetPessimisticRollback, forReader: reader.pessimisticRollback,
	serve: func(ctx context.Context, s *Server, ref region.Ref, req *kvrpcpb.PessimisticRollbackRequest) (*kvrpcpb.PessimisticRollbackResponse, error) {
		return &kvrpcpb.PessimisticRollbackResponse{}, s.o.Txn.PessimisticRollback(ctx, ref, req.StartVersion, req.ForUpdateTs, req.Keys)
	},
	refuse: func(r refusal) *kvrpcpb.PessimisticRollbackResponse {
		return &kvrpcpb.PessimisticRollbackResponse{RegionError: r.region, Errors: r.keys}
	},
	wrap: func(a *kvrpcpb.PessimisticRollbackResponse) *toClient {
		return &toClient{Cmd: &tikvpb.BatchCommandsResponse_Response_PessimisticRollback{PessimisticRollback: a}}
	},
})

func (s *Server) KVPessimisticRollback(ctx context.Context, req *kvrpcpb.PessimisticRollbackRequest) (*kvrpcpb.PessimisticRollbackResponse, error) {
	return unary(ctx, s, kvPessimisticRollback, req)
}
