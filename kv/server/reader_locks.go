package server

import (
	"cmp"
	"context"
	"errors"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/kv/internal/txnwire"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// reader serves a command on locks for a user who may not write.
//
// In TiKV's protocol, the caller says which key is the primary one, whether a lock has expired, and
// whether its transaction has committed. A reader's claims only select the locks that the store
// then resolves by itself (delegated_locks.go). The only write that follows from the request
// directly is the push of a two-phase commit past the reader's timestamp.
type reader struct {
	s    *Server
	ref  region.Ref
	keys keyspace.Range // where the other locks of the region's transactions are
}

func (r reader) resolveLock(ctx context.Context, req *kvrpcpb.ResolveLockRequest) (*kvrpcpb.ResolveLockResponse, error) {
	if start := extpb.ResolveLockRequest(req).DelegatedStart(); start != 0 {
		return &kvrpcpb.ResolveLockResponse{}, r.s.resolveDelegated(ctx, r.ref, start, req.Keys)
	}

	for _, claimed := range txnwire.Resolutions(req) {
		if err := r.s.resolveSelected(ctx, r.ref, claimed.Start, req.Keys); err != nil {
			return nil, err
		}
	}
	return &kvrpcpb.ResolveLockResponse{}, nil
}

func (r reader) pessimisticRollback(ctx context.Context, req *kvrpcpb.PessimisticRollbackRequest) (*kvrpcpb.PessimisticRollbackResponse, error) {
	return &kvrpcpb.PessimisticRollbackResponse{}, r.s.resolveSelected(ctx, r.ref, req.StartVersion, req.Keys)
}

func (r reader) checkTxnStatus(ctx context.Context, req *kvrpcpb.CheckTxnStatusRequest) (*kvrpcpb.CheckTxnStatusResponse, error) {
	status, err := r.status(ctx, statusCheckOf(req))
	if status.Lock != nil && req.CurrentTs == percolator.Newest {
		return nil, keyspace.Denied.Errorf("a user who may only read cannot end transaction %d before it has expired: "+
			"wait, or ask an administrator to run flotilla txn end", req.LockTs)
	}
	return statusResponseOf(status), err
}

func (r reader) cleanup(ctx context.Context, req *kvrpcpb.CleanupRequest) (*kvrpcpb.CleanupResponse, error) {
	status, err := r.status(ctx, percolator.CheckStatus{
		Primary: req.Key, Start: req.StartVersion, Now: cmp.Or(req.CurrentTs, percolator.Newest), RollbackIfNotExist: true,
	})
	if status.Lock != nil {
		return nil, status.Lock
	}
	return &kvrpcpb.CleanupResponse{CommitVersion: status.Commit}, err
}

// checkSecondaryLocks is rarely needed, because a status check ends an expired async commit.
func (r reader) checkSecondaryLocks(ctx context.Context, req *kvrpcpb.CheckSecondaryLocksRequest) (*kvrpcpb.CheckSecondaryLocksResponse, error) {
	found, err := r.s.o.Txn.ReadSecondaries(ctx, r.ref, req.StartVersion, req.Keys)
	if notFound(err) {
		alive, failed := r.s.resolveAnywhere(ctx, req.StartVersion, req.Keys[0], r.keys)
		if failed != nil {
			return nil, failed
		}

		// The caller has seen the primary lock. So a transaction without locks has ended, and it
		// would have a record on every key if it had committed.
		found, err = r.s.o.Txn.ReadSecondaries(ctx, r.ref, req.StartVersion, req.Keys)
		if notFound(err) && !alive {
			err = nil
		}
	}
	return &kvrpcpb.CheckSecondaryLocksResponse{Locks: txnwire.LockInfos(found.Locks), CommitTs: found.Commit}, err
}

// status returns the status of a transaction. If the check claims that the transaction is over, the
// store first tries to end it.
func (r reader) status(ctx context.Context, c percolator.CheckStatus) (percolator.Status, error) {
	status, err := r.readStatus(ctx, c)
	if lock := lockIn(status, err); lock != nil && claimedAge(c) > lock.Lock.TTL {
		if _, err := r.s.delegate(ctx, txnwire.LockInfo(lock)); err != nil {
			return percolator.Status{}, err
		}
		status, err = r.readStatus(ctx, c)
	}
	if notFound(err) && c.RollbackIfNotExist {
		return r.statusWithoutPrimary(ctx, c)
	}

	lock := lockIn(status, err)
	if lock == nil {
		return status, err
	}

	// A mismatch is reported only if a writer would get it too. Clients fail at any other.
	if err != nil && c.VerifyPrimary && (c.Pessimistic || lock.Lock.Kind != mvcc.Pessimistic) {
		return percolator.Status{}, err
	}
	return liveStatus(c, lock, status.Action), nil
}

// statusWithoutPrimary serves a caller who claims to have met an expired lock whose primary key has
// no trace of the transaction. The request does not say where that lock is.
func (r reader) statusWithoutPrimary(ctx context.Context, c percolator.CheckStatus) (percolator.Status, error) {
	// A failure leaves the transaction undecided, which the response below allows for.
	_, _ = r.s.resolveAnywhere(ctx, c.Start, c.Primary, r.keys)

	status, err := r.readStatus(ctx, c)
	if !notFound(err) {
		return status, err
	}

	// client-go would repeat the request without a pause after TxnNotFound. It may pass the lock
	// instead: the check counts as a read of the primary key, so the transaction can only commit
	// after the caller's timestamp.
	action := percolator.NoAction
	if c.Caller != 0 {
		action = percolator.MinCommitPushed
	}
	awaited := &percolator.Locked{Key: c.Primary, Lock: mvcc.Lock{Kind: mvcc.Put, Start: c.Start, Primary: c.Primary, TTL: 1}}
	return liveStatus(c, awaited, action), nil
}

// readStatus makes a check that can end no lock and writes no rollback; gate's isNeutral says why.
// For a pessimistic lock, RollbackIfNotExist changes only the response.
func (r reader) readStatus(ctx context.Context, c percolator.CheckStatus) (percolator.Status, error) {
	return r.s.o.Txn.CheckStatus(ctx, r.ref, percolator.CheckStatus{
		Primary: c.Primary, Start: c.Start, Caller: c.Caller,
		Pessimistic: true, VerifyPrimary: true, RollbackIfNotExist: c.RollbackIfNotExist && c.Pessimistic,
	})
}

// recheckMillis is how long a client is told to wait for a lock that it has taken for expired.
const recheckMillis = 1000

// liveStatus returns the status of a transaction that has not ended. Clients compare the time to live
// with their own time, and must not conclude that they can end the transaction.
func liveStatus(c percolator.CheckStatus, lock *percolator.Locked, action percolator.Action) percolator.Status {
	if age := claimedAge(c); age > lock.Lock.TTL && c.Now != percolator.Newest {
		lock.Lock.TTL = age + recheckMillis
	}
	return percolator.Status{TTL: lock.Lock.TTL, Action: action, Lock: lock}
}

// claimedAge returns the age of a transaction by the caller's time, in milliseconds.
func claimedAge(c percolator.CheckStatus) uint64 {
	return base.Physical(max(c.Now, c.Start)) - base.Physical(c.Start)
}

// lockIn returns the lock that a status check has found, or nil.
func lockIn(status percolator.Status, err error) *percolator.Locked {
	if other, ok := errors.AsType[*percolator.PrimaryMismatch](err); ok {
		return &percolator.Locked{Key: other.Key, Lock: other.Lock}
	}
	return status.Lock
}

func notFound(err error) bool { return errors.As(err, new(*percolator.NotFound)) }
