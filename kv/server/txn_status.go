package server

import (
	"context"
	"errors"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"

	"github.com/flotillakv/flotilla/kv/internal/txnwire"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// ResolveFunc ends a lock as a reader would, if it has expired at now. It reports whether it has
// done so. The lock's primary key may be on any store.
type ResolveFunc func(ctx context.Context, lock *kvrpcpb.LockInfo, now uint64) (ended bool)

func statusCheckOf(req *kvrpcpb.CheckTxnStatusRequest) percolator.CheckStatus {
	return percolator.CheckStatus{
		Primary: req.PrimaryKey, Start: req.LockTs, Caller: req.CallerStartTs, Now: req.CurrentTs,
		RollbackIfNotExist: req.RollbackIfNotExist, Pessimistic: req.ResolvingPessimisticLock, VerifyPrimary: req.VerifyIsPrimary,
		TwoPhase: req.ForceSyncCommit,
	}
}

func statusResponseOf(status percolator.Status) *kvrpcpb.CheckTxnStatusResponse {
	return &kvrpcpb.CheckTxnStatusResponse{
		LockTtl: status.TTL, CommitVersion: status.Commit, Action: kvrpcpb.Action(status.Action), LockInfo: txnwire.LockInfo(status.Lock),
	}
}

// checkStatus serves CheckTxnStatus. TiKV's clients give up if the lock on a primary key names
// another key, so the store resolves that lock for them once it has expired. It must not just roll
// the lock back, because the key that the lock names may be committed.
func (s *Server) checkStatus(ctx context.Context, ref region.Ref, c percolator.CheckStatus) (percolator.Status, error) {
	status, err := s.o.Txn.CheckStatus(ctx, ref, c)
	var other *percolator.PrimaryMismatch
	if s.o.Resolve == nil || c.Pessimistic || !errors.As(err, &other) {
		return status, err
	}
	if !s.o.Resolve(ctx, txnwire.LockInfo(&percolator.Locked{Key: other.Key, Lock: other.Lock}), c.Now) {
		return status, err
	}
	return s.o.Txn.CheckStatus(ctx, ref, c)
}

// asyncCommitWait is the longest that a response waits for the end of an async commit. client-rust
// gives up after two seconds.
const asyncCommitWait = time.Second

// endAsyncCommit resolves the lock in the response of a unary call, if it belongs to an async commit
// that has expired. It reports whether the call should be served again. The lock may be nil.
//
// Only all keys together tell the outcome of an async commit, but client-rust and client-java ask
// just the primary key, and would wait until garbage collection. They make only unary calls. The
// clients that use BatchCommands check the other keys by themselves. Options.Resolve is one of them,
// so it never waits for its own result.
//
// The response has passed the checks of rights, so the caller may resolve all keys of the lock.
func (s *Server) endAsyncCommit(ctx context.Context, lock *kvrpcpb.LockInfo, now uint64) (ended bool) {
	if s.o.Resolve == nil || !lock.GetUseAsyncCommit() {
		return false
	}

	ctx, cancel := context.WithTimeout(ctx, asyncCommitWait)
	defer cancel()
	return s.o.Resolve(ctx, lock, now)
}
