package server

import (
	"cmp"
	"context"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/kv/internal/txnwire"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/raftstore/traffic"
	"github.com/flotillakv/flotilla/security/guard"
)

var kvGet = register(&command[*kvrpcpb.GetRequest, *kvrpcpb.GetResponse]{
	method: "KvGet", name: "kv_get", query: traffic.Get, access: guard.Client, txn: true,
	unwrap: (*fromClient).GetGet,
	serve: func(ctx context.Context, s *Server, ref region.Ref, req *kvrpcpb.GetRequest) (*kvrpcpb.GetResponse, error) {
		p, found, err := s.o.Txn.Get(ctx, onReplica(ref, req.Context), txnwire.Read(req.Context, req.Version, req.NeedCommitTs), req.Key)
		answer := new(kvrpcpb.GetResponse)
		txnwire.FillGet(answer, p, found, req.NeedCommitTs)
		return answer, err
	},
	refuse: func(r refusal) *kvrpcpb.GetResponse {
		return &kvrpcpb.GetResponse{RegionError: r.region, Error: r.key()}
	},
	wrap: func(a *kvrpcpb.GetResponse) *toClient {
		return &toClient{Cmd: &tikvpb.BatchCommandsResponse_Response_Get{Get: a}}
	},
})

func (s *Server) KvGet(ctx context.Context, req *kvrpcpb.GetRequest) (*kvrpcpb.GetResponse, error) {
	return unary(ctx, s, kvGet, req)
}

var kvBatchGet = register(&command[*kvrpcpb.BatchGetRequest, *kvrpcpb.BatchGetResponse]{
	method: "KvBatchGet", name: "kv_batch_get", query: traffic.Get, access: guard.Client, txn: true,
	unwrap: (*fromClient).GetBatchGet,
	serve: func(ctx context.Context, s *Server, ref region.Ref, req *kvrpcpb.BatchGetRequest) (*kvrpcpb.BatchGetResponse, error) {
		pairs, err := s.o.Txn.BatchGet(ctx, onReplica(ref, req.Context), txnwire.Read(req.Context, req.Version, req.NeedCommitTs), req.Keys)
		return &kvrpcpb.BatchGetResponse{Pairs: txnwire.Rows(pairs, req.NeedCommitTs)}, err
	},
	refuse: func(r refusal) *kvrpcpb.BatchGetResponse {
		return &kvrpcpb.BatchGetResponse{RegionError: r.region, Error: r.key(), Pairs: r.pairs()}
	},
	wrap: func(a *kvrpcpb.BatchGetResponse) *toClient {
		return &toClient{Cmd: &tikvpb.BatchCommandsResponse_Response_BatchGet{BatchGet: a}}
	},
})

func (s *Server) KvBatchGet(ctx context.Context, req *kvrpcpb.BatchGetRequest) (*kvrpcpb.BatchGetResponse, error) {
	return unary(ctx, s, kvBatchGet, req)
}

var kvScan = register(&command[*kvrpcpb.ScanRequest, *kvrpcpb.ScanResponse]{
	method: "KvScan", name: "kv_scan", query: traffic.Scan, access: guard.Client, txn: true,
	unwrap: (*fromClient).GetScan,
	serve: func(ctx context.Context, s *Server, ref region.Ref, req *kvrpcpb.ScanRequest) (*kvrpcpb.ScanResponse, error) {
		page := scanPage{limit: extpb.PageLimit(extpb.ScanRequest(req).PageBytes())}
		verify, commits := extpb.ScanRequest(req).Verify(), extpb.ScanRequest(req).NeedCommitTs()
		found, err := s.o.Txn.ScanPage(ctx, onReplica(ref, req.Context), txnwire.Read(req.Context, req.Version, commits), txn.Scan{
			Start: req.StartKey, End: req.EndKey, Limit: req.Limit, Reverse: req.Reverse, KeyOnly: req.KeyOnly, Step: req.SampleStep,
			Bytes: page.limit, Verify: verify, Deletions: commits,
			Heads: extpb.ScanRequest(req).Heads(), Skip: extpb.ScanRequest(req).Skip(),
		})
		for i := range found.Pairs {
			page.add(found.Pairs[i].Key, found.Pairs[i].Value)
		}

		response := &kvrpcpb.ScanResponse{Pairs: txnwire.Rows(found.Pairs, commits)}
		if page.full() {
			extpb.ScanResponse(response).AddPageFull(true)
		}
		if found.Skipped > 0 {
			extpb.ScanResponse(response).AddSkipped(found.Skipped)
		}
		if verify || commits {
			extpb.ScanResponse(response).AddDeletedAt(found.DeletedAt)
		}
		return response, err
	},
	refuse: func(r refusal) *kvrpcpb.ScanResponse {
		return &kvrpcpb.ScanResponse{RegionError: r.region, Error: r.key(), Pairs: r.pairs()}
	},
	wrap: func(a *kvrpcpb.ScanResponse) *toClient {
		return &toClient{Cmd: &tikvpb.BatchCommandsResponse_Response_Scan{Scan: a}}
	},
})

func (s *Server) KvScan(ctx context.Context, req *kvrpcpb.ScanRequest) (*kvrpcpb.ScanResponse, error) {
	return unary(ctx, s, kvScan, req)
}

var kvPrewrite = register(&command[*kvrpcpb.PrewriteRequest, *kvrpcpb.PrewriteResponse]{
	method: "KvPrewrite", name: "kv_prewrite", query: traffic.Prewrite, access: guard.Client, txn: true, decides: true,
	unwrap: (*fromClient).GetPrewrite,
	serve: func(ctx context.Context, s *Server, ref region.Ref, req *kvrpcpb.PrewriteRequest) (*kvrpcpb.PrewriteResponse, error) {
		p, err := txnwire.Prewrite(req)
		if err != nil {
			return nil, err
		}
		commit, err := s.o.Txn.Prewrite(ctx, ref, p)
		if err != nil {
			return nil, err
		}
		return s.prewritten(p.Protocol, commit), nil
	},
	refuse: func(r refusal) *kvrpcpb.PrewriteResponse {
		return &kvrpcpb.PrewriteResponse{RegionError: r.region, Errors: r.keys}
	},
	wrap: func(a *kvrpcpb.PrewriteResponse) *toClient {
		return &toClient{Cmd: &tikvpb.BatchCommandsResponse_Response_Prewrite{Prewrite: a}}
	},
})

func (s *Server) KvPrewrite(ctx context.Context, req *kvrpcpb.PrewriteRequest) (*kvrpcpb.PrewriteResponse, error) {
	return unary(ctx, s, kvPrewrite, req)
}

// prewritten answers a prewrite with the commit time that the store has calculated. Without
// one, both fields are 0, which tells the client to go on in two phases.
func (s *Server) prewritten(asked percolator.Protocol, commit uint64) *kvrpcpb.PrewriteResponse {
	if asked != percolator.TwoPhase && commit == 0 {
		s.metrics.fallbacks.Inc()
	} else {
		s.metrics.prewrites[asked].Inc()
	}
	if asked == percolator.OnePhase {
		return &kvrpcpb.PrewriteResponse{OnePcCommitTs: commit}
	}
	return &kvrpcpb.PrewriteResponse{MinCommitTs: commit}
}

var kvCommit = register(&command[*kvrpcpb.CommitRequest, *kvrpcpb.CommitResponse]{
	method: "KvCommit", name: "kv_commit", query: traffic.Commit, access: guard.Client, txn: true, decides: true,
	unwrap: (*fromClient).GetCommit,
	serve: func(ctx context.Context, s *Server, ref region.Ref, req *kvrpcpb.CommitRequest) (*kvrpcpb.CommitResponse, error) {
		at, err := s.o.Txn.Commit(ctx, ref, req.StartVersion, req.CommitVersion, req.Keys)
		return &kvrpcpb.CommitResponse{CommitVersion: at}, err
	},
	refuse: func(r refusal) *kvrpcpb.CommitResponse {
		return &kvrpcpb.CommitResponse{RegionError: r.region, Error: r.key()}
	},
	wrap: func(a *kvrpcpb.CommitResponse) *toClient {
		return &toClient{Cmd: &tikvpb.BatchCommandsResponse_Response_Commit{Commit: a}}
	},
})

func (s *Server) KvCommit(ctx context.Context, req *kvrpcpb.CommitRequest) (*kvrpcpb.CommitResponse, error) {
	return unary(ctx, s, kvCommit, req)
}

var kvBatchRollback = register(&command[*kvrpcpb.BatchRollbackRequest, *kvrpcpb.BatchRollbackResponse]{
	method: "KvBatchRollback", name: "kv_batch_rollback", query: traffic.Rollback, access: guard.Client, txn: true,
	unwrap: (*fromClient).GetBatchRollback,
	serve: func(ctx context.Context, s *Server, ref region.Ref, req *kvrpcpb.BatchRollbackRequest) (*kvrpcpb.BatchRollbackResponse, error) {
		return &kvrpcpb.BatchRollbackResponse{}, s.o.Txn.Rollback(ctx, ref, req.StartVersion, req.Keys)
	},
	refuse: func(r refusal) *kvrpcpb.BatchRollbackResponse {
		return &kvrpcpb.BatchRollbackResponse{RegionError: r.region, Error: r.key()}
	},
	wrap: func(a *kvrpcpb.BatchRollbackResponse) *toClient {
		return &toClient{Cmd: &tikvpb.BatchCommandsResponse_Response_BatchRollback{BatchRollback: a}}
	},
})

func (s *Server) KvBatchRollback(ctx context.Context, req *kvrpcpb.BatchRollbackRequest) (*kvrpcpb.BatchRollbackResponse, error) {
	return unary(ctx, s, kvBatchRollback, req)
}

var kvCleanup = register(&command[*kvrpcpb.CleanupRequest, *kvrpcpb.CleanupResponse]{
	method: "KvCleanup", name: "kv_cleanup", query: traffic.Rollback, access: guard.Client, txn: true,
	unwrap: (*fromClient).GetCleanup, forReader: reader.cleanup,
	serve: func(ctx context.Context, s *Server, ref region.Ref, req *kvrpcpb.CleanupRequest) (*kvrpcpb.CleanupResponse, error) {
		err := s.o.Txn.Cleanup(ctx, ref, req.StartVersion, req.Key, req.CurrentTs)
		if committed := (*percolator.Committed)(nil); errors.As(err, &committed) {
			return &kvrpcpb.CleanupResponse{CommitVersion: committed.Commit}, nil
		}
		return &kvrpcpb.CleanupResponse{}, err
	},
	refuse: func(r refusal) *kvrpcpb.CleanupResponse {
		return &kvrpcpb.CleanupResponse{RegionError: r.region, Error: r.key()}
	},
	wrap: func(a *kvrpcpb.CleanupResponse) *toClient {
		return &toClient{Cmd: &tikvpb.BatchCommandsResponse_Response_Cleanup{Cleanup: a}}
	},
})

func (s *Server) KvCleanup(ctx context.Context, req *kvrpcpb.CleanupRequest) (*kvrpcpb.CleanupResponse, error) {
	response, err := unary(ctx, s, kvCleanup, req)
	if s.endAsyncCommit(ctx, response.GetError().GetLocked(), cmp.Or(req.CurrentTs, percolator.Newest)) {
		return unary(ctx, s, kvCleanup, req)
	}
	return response, err
}

var kvCheckTxnStatus = register(&command[*kvrpcpb.CheckTxnStatusRequest, *kvrpcpb.CheckTxnStatusResponse]{
	method: "KvCheckTxnStatus", name: "kv_check_txn_status", access: guard.Client, txn: true,
	unwrap: (*fromClient).GetCheckTxnStatus, forReader: reader.checkTxnStatus,
	serve: func(ctx context.Context, s *Server, ref region.Ref, req *kvrpcpb.CheckTxnStatusRequest) (*kvrpcpb.CheckTxnStatusResponse, error) {
		status, err := s.checkStatus(ctx, ref, statusCheckOf(req))
		return statusResponseOf(status), err
	},
	refuse: func(r refusal) *kvrpcpb.CheckTxnStatusResponse {
		return &kvrpcpb.CheckTxnStatusResponse{RegionError: r.region, Error: r.key()}
	},
	wrap: func(a *kvrpcpb.CheckTxnStatusResponse) *toClient {
		return &toClient{Cmd: &tikvpb.BatchCommandsResponse_Response_CheckTxnStatus{CheckTxnStatus: a}}
	},
})

func (s *Server) KvCheckTxnStatus(ctx context.Context, req *kvrpcpb.CheckTxnStatusRequest) (*kvrpcpb.CheckTxnStatusResponse, error) {
	response, err := unary(ctx, s, kvCheckTxnStatus, req)
	if s.endAsyncCommit(ctx, response.GetLockInfo(), req.CurrentTs) {
		return unary(ctx, s, kvCheckTxnStatus, req)
	}
	return response, err
}

var kvCheckSecondaryLocks = register(&command[*kvrpcpb.CheckSecondaryLocksRequest, *kvrpcpb.CheckSecondaryLocksResponse]{
	method: "KvCheckSecondaryLocks", name: "kv_check_secondary_locks", access: guard.Client, txn: true,
	unwrap: (*fromClient).GetCheckSecondaryLocks, forReader: reader.checkSecondaryLocks,
	serve: func(ctx context.Context, s *Server, ref region.Ref, req *kvrpcpb.CheckSecondaryLocksRequest) (*kvrpcpb.CheckSecondaryLocksResponse, error) {
		found, err := s.o.Txn.CheckSecondaries(ctx, ref, req.StartVersion, req.Keys)
		return &kvrpcpb.CheckSecondaryLocksResponse{Locks: txnwire.LockInfos(found.Locks), CommitTs: found.Commit}, err
	},
	refuse: func(r refusal) *kvrpcpb.CheckSecondaryLocksResponse {
		return &kvrpcpb.CheckSecondaryLocksResponse{RegionError: r.region, Error: r.key()}
	},
	wrap: func(a *kvrpcpb.CheckSecondaryLocksResponse) *toClient {
		return &toClient{Cmd: &tikvpb.BatchCommandsResponse_Response_CheckSecondaryLocks{CheckSecondaryLocks: a}}
	},
})

func (s *Server) KvCheckSecondaryLocks(ctx context.Context, req *kvrpcpb.CheckSecondaryLocksRequest) (*kvrpcpb.CheckSecondaryLocksResponse, error) {
	return unary(ctx, s, kvCheckSecondaryLocks, req)
}

var kvTxnHeartBeat = register(&command[*kvrpcpb.TxnHeartBeatRequest, *kvrpcpb.TxnHeartBeatResponse]{
	method: "KvTxnHeartBeat", name: "kv_txn_heart_beat", access: guard.Client, txn: true,
	unwrap: (*fromClient).GetTxnHeartBeat,
	serve: func(ctx context.Context, s *Server, ref region.Ref, req *kvrpcpb.TxnHeartBeatRequest) (*kvrpcpb.TxnHeartBeatResponse, error) {
		ttl, err := s.o.Txn.Heartbeat(ctx, ref, req.StartVersion, req.PrimaryLock, req.AdviseLockTtl, req.MinCommitTs)
		return &kvrpcpb.TxnHeartBeatResponse{LockTtl: ttl}, err
	},
	refuse: func(r refusal) *kvrpcpb.TxnHeartBeatResponse {
		return &kvrpcpb.TxnHeartBeatResponse{RegionError: r.region, Error: r.key()}
	},
	wrap: func(a *kvrpcpb.TxnHeartBeatResponse) *toClient {
		return &toClient{Cmd: &tikvpb.BatchCommandsResponse_Response_TxnHeartBeat{TxnHeartBeat: a}}
	},
})

func (s *Server) KvTxnHeartBeat(ctx context.Context, req *kvrpcpb.TxnHeartBeatRequest) (*kvrpcpb.TxnHeartBeatResponse, error) {
	return unary(ctx, s, kvTxnHeartBeat, req)
}

var kvResolveLock = register(&command[*kvrpcpb.ResolveLockRequest, *kvrpcpb.ResolveLockResponse]{
	method: "KvResolveLock", name: "kv_resolve_lock", access: guard.Client, txn: true,
	unwrap: (*fromClient).GetResolveLock, forReader: reader.resolveLock,
	serve: func(ctx context.Context, s *Server, ref region.Ref, req *kvrpcpb.ResolveLockRequest) (*kvrpcpb.ResolveLockResponse, error) {
		if start := extpb.ResolveLockRequest(req).DelegatedStart(); start != 0 {
			return &kvrpcpb.ResolveLockResponse{}, s.resolveDelegated(ctx, ref, start, req.Keys)
		}

		ended := txnwire.Resolutions(req)
		if extpb.ResolveLockRequest(req).Decided() {
			return &kvrpcpb.ResolveLockResponse{}, s.o.Txn.ResolveDecided(ctx, ref, ended, req.Keys)
		}
		return &kvrpcpb.ResolveLockResponse{}, s.o.Txn.ResolveLocks(ctx, ref, ended, req.Keys)
	},
	refuse: func(r refusal) *kvrpcpb.ResolveLockResponse {
		return &kvrpcpb.ResolveLockResponse{RegionError: r.region, Error: r.key()}
	},
	wrap: func(a *kvrpcpb.ResolveLockResponse) *toClient {
		return &toClient{Cmd: &tikvpb.BatchCommandsResponse_Response_ResolveLock{ResolveLock: a}}
	},
})

func (s *Server) KvResolveLock(ctx context.Context, req *kvrpcpb.ResolveLockRequest) (*kvrpcpb.ResolveLockResponse, error) {
	return unary(ctx, s, kvResolveLock, req)
}

var kvScanLock = register(&command[*kvrpcpb.ScanLockRequest, *kvrpcpb.ScanLockResponse]{
	method: "KvScanLock", name: "kv_scan_lock", access: guard.Client, txn: true,
	unwrap: (*fromClient).GetScanLock,
	serve: func(ctx context.Context, s *Server, ref region.Ref, req *kvrpcpb.ScanLockRequest) (*kvrpcpb.ScanLockResponse, error) {
		locks, err := s.o.Txn.ScanLocks(ctx, ref, req.MaxVersion, req.StartKey, req.EndKey, req.Limit)
		return &kvrpcpb.ScanLockResponse{Locks: txnwire.LockInfos(locks)}, err
	},
	refuse: func(r refusal) *kvrpcpb.ScanLockResponse {
		return &kvrpcpb.ScanLockResponse{RegionError: r.region, Error: r.key()}
	},
	wrap: func(a *kvrpcpb.ScanLockResponse) *toClient {
		return &toClient{Cmd: &tikvpb.BatchCommandsResponse_Response_ScanLock{ScanLock: a}}
	},
})

func (s *Server) KvScanLock(ctx context.Context, req *kvrpcpb.ScanLockRequest) (*kvrpcpb.ScanLockResponse, error) {
	return unary(ctx, s, kvScanLock, req)
}

var mvccGetByKey = register(&command[*kvrpcpb.MvccGetByKeyRequest, *kvrpcpb.MvccGetByKeyResponse]{
	method: "MvccGetByKey", name: "mvcc_get_by_key", access: guard.Client, txn: true,
	serve: func(ctx context.Context, s *Server, ref region.Ref, req *kvrpcpb.MvccGetByKeyRequest) (*kvrpcpb.MvccGetByKeyResponse, error) {
		limit := extpb.PageLimit(extpb.MvccGetByKeyRequest(req).PageBytes())
		history, err := s.o.Txn.HistoryUpTo(ctx, ref, req.Key, limit)
		response := &kvrpcpb.MvccGetByKeyResponse{Info: txnwire.MvccInfo(history)}
		if history.Truncated {
			extpb.MvccGetByKeyResponse(response).AddPageFull(true)
		}
		return response, err
	},
	refuse: func(r refusal) *kvrpcpb.MvccGetByKeyResponse {
		return &kvrpcpb.MvccGetByKeyResponse{RegionError: r.region, Error: r.text}
	},
})

func (s *Server) MvccGetByKey(ctx context.Context, req *kvrpcpb.MvccGetByKeyRequest) (*kvrpcpb.MvccGetByKeyResponse, error) {
	return unary(ctx, s, mvccGetByKey, req)
}

var mvccGetByStartTs = register(&command[*kvrpcpb.MvccGetByStartTsRequest, *kvrpcpb.MvccGetByStartTsResponse]{
	method: "MvccGetByStartTs", name: "mvcc_get_by_start_ts", access: guard.Client, txn: true,
	serve: func(ctx context.Context, s *Server, ref region.Ref, req *kvrpcpb.MvccGetByStartTsRequest) (*kvrpcpb.MvccGetByStartTsResponse, error) {
		key, history, found, err := s.o.Txn.FindStart(ctx, ref, req.StartTs)
		if err != nil || !found {
			return &kvrpcpb.MvccGetByStartTsResponse{}, err
		}
		return &kvrpcpb.MvccGetByStartTsResponse{Key: key, Info: txnwire.MvccInfo(history)}, nil
	},
	refuse: func(r refusal) *kvrpcpb.MvccGetByStartTsResponse {
		return &kvrpcpb.MvccGetByStartTsResponse{RegionError: r.region, Error: r.text}
	},
})

func (s *Server) MvccGetByStartTs(ctx context.Context, req *kvrpcpb.MvccGetByStartTsRequest) (*kvrpcpb.MvccGetByStartTsResponse, error) {
	return unary(ctx, s, mvccGetByStartTs, req)
}
