package txnwire

import (
	"github.com/pingcap/kvproto/pkg/kvrpcpb"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
)

// PessimisticLock returns the lock that a request asks for. Like TiKV, it ignores the field force,
// which the wake-up mode has replaced.
func PessimisticLock(req *kvrpcpb.PessimisticLockRequest) (p percolator.PessimisticLock, err error) {
	p = percolator.PessimisticLock{
		Start: req.StartVersion, ForUpdate: req.ForUpdateTs, Primary: req.PrimaryLock, TTL: req.LockTtl, MinCommit: req.MinCommitTs,
		ReturnValues: req.ReturnValues, CheckExistence: req.CheckExistence, OnlyIfExists: req.LockOnlyIfExists,
		Force: forced(req), Current: true, Keys: make([]percolator.LockKey, len(req.Mutations)),
	}
	if !p.Force && req.WakeUpMode != kvrpcpb.PessimisticLockWakeUpMode_WakeUpModeNormal {
		return p, request.Invalidf("unknown wake-up mode %d", req.WakeUpMode)
	}
	for i, m := range req.Mutations {
		if m.GetOp() != kvrpcpb.Op_PessimisticLock {
			return p, wrongOp(m.GetOp(), "locked")
		}
		p.Keys[i] = percolator.LockKey{Key: m.Key, NotExists: m.Assertion == kvrpcpb.Assertion_NotExist}
	}
	return p, nil
}

func forced(req *kvrpcpb.PessimisticLockRequest) bool {
	return req.WakeUpMode == kvrpcpb.PessimisticLockWakeUpMode_WakeUpModeForceLock
}

// wrongOp returns the error for an operation that a request cannot have.
func wrongOp(op kvrpcpb.Op, verb string) error {
	if op == kvrpcpb.Op_SharedLock || op == kvrpcpb.Op_SharedPessimisticLock {
		return &Unsupported{What: "a shared lock"}
	}
	return request.Invalidf("mutation %v cannot be %s", op, verb)
}

// LockResponse returns the response to a pessimistic lock that has succeeded. Clients index its
// lists by the positions of their keys.
func LockResponse(p *percolator.PessimisticLock, results []percolator.LockResult) *kvrpcpb.PessimisticLockResponse {
	response := new(kvrpcpb.PessimisticLockResponse)
	for _, r := range results {
		switch {
		case p.Force || r.Conflict != 0:
			response.Results = append(response.Results, forcedResult(r))
		case p.ReturnValues:
			response.Values, response.NotFounds = append(response.Values, r.Value), append(response.NotFounds, !r.Exists)
		case p.CheckExistence:
			response.NotFounds = append(response.NotFounds, !r.Exists)
		}
	}
	return response
}

func forcedResult(r percolator.LockResult) *kvrpcpb.PessimisticLockKeyResult {
	result := &kvrpcpb.PessimisticLockKeyResult{Value: r.Value, Existence: r.Exists, LockedWithConflictTs: r.Conflict}
	if r.Conflict != 0 {
		result.Type = kvrpcpb.PessimisticLockKeyResultType_LockResultLockedWithConflict
	}
	if r.Exists {
		extpb.PessimisticLockKeyResult(result).AddCommitTs(r.Commit)
	}
	if r.Deadline != 0 {
		extpb.PessimisticLockKeyResult(result).AddDeadline(r.Deadline)
	}
	return result
}

// FailForced adds the failed result that a request for a forced lock needs beside its key errors.
// Without it, client-go takes a response with a lock for corrupt.
func FailForced(req *kvrpcpb.PessimisticLockRequest, response *kvrpcpb.PessimisticLockResponse) {
	if forced(req) && len(response.GetErrors()) > 0 {
		response.Results = []*kvrpcpb.PessimisticLockKeyResult{{Type: kvrpcpb.PessimisticLockKeyResultType_LockResultFailed}}
	}
}

// addPessimistic adds to a prewrite what its request says about pessimistic locks. A transaction
// without a for_update_ts has taken none, and is checked like an optimistic one.
func addPessimistic(p *percolator.Prewrite, req *kvrpcpb.PrewriteRequest) error {
	if req.ForUpdateTs == 0 {
		return nil
	}
	p.ForUpdate = req.ForUpdateTs
	if len(req.PessimisticActions) < len(p.Mutations) { // client-rust sends those of all its regions
		return request.Invalidf("%d pessimistic actions for %d mutations", len(req.PessimisticActions), len(p.Mutations))
	}
	for i, action := range req.PessimisticActions[:len(p.Mutations)] {
		switch m := &p.Mutations[i]; action {
		case kvrpcpb.PrewriteRequest_SKIP_PESSIMISTIC_CHECK:
			m.Check = percolator.CheckNothing
		case kvrpcpb.PrewriteRequest_DO_PESSIMISTIC_CHECK:
			m.Check = percolator.CheckLock
			if m.Op == percolator.CheckNotExists { // client-rust commits such a key, even as its primary one
				m.Op = percolator.LockNotExists
			}
		case kvrpcpb.PrewriteRequest_DO_CONSTRAINT_CHECK:
			m.Check = percolator.CheckConflict
		default:
			return request.Invalidf("unknown pessimistic action %d", action)
		}
	}
	for _, c := range req.ForUpdateTsConstraints {
		if uint64(c.GetIndex()) >= uint64(len(p.Mutations)) {
			return request.Invalidf("for_update_ts constraint for mutation %d of %d", c.GetIndex(), len(p.Mutations))
		}
		p.Mutations[c.GetIndex()].LockedAt = c.GetExpectedForUpdateTs()
	}
	return nil
}
