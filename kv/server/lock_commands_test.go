package server_test

import (
	"testing"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
)

type pessimisticAction = kvrpcpb.PrewriteRequest_PessimisticAction

// earlyLock returns a request for pessimistic locks that does not wait.
func earlyLock(start, forUpdate uint64, names ...string) *kvrpcpb.PessimisticLockRequest {
	req := &kvrpcpb.PessimisticLockRequest{
		Context: kctx(), StartVersion: start, ForUpdateTs: forUpdate, PrimaryLock: []byte(names[0]), LockTtl: 3000, WaitTimeout: -1,
	}
	for _, key := range keys(names...) {
		req.Mutations = append(req.Mutations, &kvrpcpb.Mutation{Op: kvrpcpb.Op_PessimisticLock, Key: key})
	}
	return req
}

// lockedPrewrite returns a prewrite with one action more than it has keys, as client-rust's may have.
func lockedPrewrite(start, forUpdate uint64, action pessimisticAction, keysAndValues ...string) *kvrpcpb.PrewriteRequest {
	req := prewrite(start, keysAndValues...)
	req.ForUpdateTs = forUpdate
	for range len(req.Mutations) + 1 {
		req.PessimisticActions = append(req.PessimisticActions, action)
	}
	return req
}

func TestPessimisticLockReturnsWhatWasAsked(t *testing.T) {
	eachDoor(t, nil, func(t *testing.T, call caller) {
		write(t, call, ms(1), ms(2), "a", "1", "b", "")
		req := earlyLock(ms(3), ms(4), "x", "b", "a")
		require.Zero(t, *ask[kvrpcpb.PessimisticLockResponse](t, call, req))
		req.CheckExistence = true
		require.Equal(t, &kvrpcpb.PessimisticLockResponse{NotFounds: []bool{true, false, false}}, ask[kvrpcpb.PessimisticLockResponse](t, call, req))
		req.ReturnValues = true
		require.Equal(t, &kvrpcpb.PessimisticLockResponse{Values: keys("", "", "1"), NotFounds: []bool{true, false, false}},
			ask[kvrpcpb.PessimisticLockResponse](t, call, req))
		req.Mutations[2].Assertion = kvrpcpb.Assertion_NotExist
		require.NotNil(t, ask[kvrpcpb.PessimisticLockResponse](t, call, req).Errors[0].AlreadyExist)

		want := &kvrpcpb.LockInfo{
			Key: []byte("a"), PrimaryLock: []byte("x"), LockVersion: ms(3), LockTtl: 3000, LockType: kvrpcpb.Op_PessimisticLock, LockForUpdateTs: ms(4),
		}
		require.Equal(t, want, ask[kvrpcpb.PrewriteResponse](t, call, prewrite(ms(5), "a", "2")).Errors[0].Locked)
		scan := &kvrpcpb.ScanLockRequest{Context: kctx(), MaxVersion: ms(9)}
		require.Equal(t, want, ask[kvrpcpb.ScanLockResponse](t, call, scan).Locks[0])
		rollback := &kvrpcpb.PessimisticRollbackRequest{Context: kctx(), StartVersion: ms(3), ForUpdateTs: ms(4)}
		require.Empty(t, ask[kvrpcpb.PessimisticRollbackResponse](t, call, rollback).Errors)
		require.Empty(t, ask[kvrpcpb.ScanLockResponse](t, call, scan).Locks)
	})
}

func TestPessimisticLockInTheHistoryOfAKey(t *testing.T) {
	call := unaryDoor(start(t, nil))
	require.Empty(t, ask[kvrpcpb.PessimisticLockResponse](t, call, earlyLock(ms(3), ms(4), "k")).Errors)
	want := &kvrpcpb.MvccLock{Type: kvrpcpb.Op_PessimisticLock, StartTs: ms(3), ForUpdateTs: ms(4), Primary: []byte("k"), Ttl: 3000}
	require.Equal(t, want, ask[kvrpcpb.MvccGetByKeyResponse](t, call, &kvrpcpb.MvccGetByKeyRequest{Context: kctx(), Key: []byte("k")}).Info.Lock)
	require.Equal(t, want, ask[kvrpcpb.MvccGetByStartTsResponse](t, call, &kvrpcpb.MvccGetByStartTsRequest{Context: kctx(), StartTs: ms(3)}).Info.Lock)
}

func TestPessimisticLockThatIsForced(t *testing.T) {
	eachDoor(t, nil, func(t *testing.T, call caller) {
		write(t, call, ms(4), ms(5), "k", "1")
		req := earlyLock(ms(1), ms(2), "k")
		require.Equal(t, kvrpcpb.WriteConflict_PessimisticRetry, ask[kvrpcpb.PessimisticLockResponse](t, call, req).Errors[0].Conflict.Reason)
		req.WakeUpMode = kvrpcpb.PessimisticLockWakeUpMode_WakeUpModeForceLock
		result := &kvrpcpb.PessimisticLockKeyResult{
			Type: kvrpcpb.PessimisticLockKeyResultType_LockResultLockedWithConflict, Value: []byte("1"), Existence: true, LockedWithConflictTs: ms(5),
		}
		extpb.PessimisticLockKeyResult(result).AddCommitTs(ms(5))
		want := &kvrpcpb.PessimisticLockResponse{Results: []*kvrpcpb.PessimisticLockKeyResult{result}}
		require.Equal(t, want, ask[kvrpcpb.PessimisticLockResponse](t, call, req))

		req.ForUpdateTs, req.ReturnValues = ms(6), true
		result.Type, result.LockedWithConflictTs = kvrpcpb.PessimisticLockKeyResultType_LockResultNormal, 0
		require.Equal(t, want, ask[kvrpcpb.PessimisticLockResponse](t, call, req))

		req.StartVersion = ms(3)
		failed := ask[kvrpcpb.PessimisticLockResponse](t, call, req)
		require.Equal(t, ms(1), failed.Errors[0].Locked.LockVersion)
		require.Equal(t, []*kvrpcpb.PessimisticLockKeyResult{{Type: kvrpcpb.PessimisticLockKeyResultType_LockResultFailed}}, failed.Results)

		w := lockedPrewrite(ms(1), ms(6), kvrpcpb.PrewriteRequest_DO_PESSIMISTIC_CHECK, "k", "2")
		w.TryOnePc, w.ForUpdateTsConstraints = true, []*kvrpcpb.PrewriteRequest_ForUpdateTSConstraint{{ExpectedForUpdateTs: ms(5)}}
		require.Contains(t, ask[kvrpcpb.PrewriteResponse](t, call, w).Errors[0].Abort, "PessimisticLockNotFound")
		w.ForUpdateTsConstraints[0].ExpectedForUpdateTs = ms(6)
		require.Equal(t, ms(6)+1, ask[kvrpcpb.PrewriteResponse](t, call, w).OnePcCommitTs)
	})
}

func TestPessimisticActions(t *testing.T) {
	eachDoor(t, nil, func(t *testing.T, call caller) {
		write(t, call, ms(4), ms(5), "k", "1")
		w := lockedPrewrite(ms(1), ms(2), kvrpcpb.PrewriteRequest_DO_CONSTRAINT_CHECK, "k", "2")
		require.Equal(t, kvrpcpb.WriteConflict_LazyUniquenessCheck, ask[kvrpcpb.PrewriteResponse](t, call, w).Errors[0].Conflict.Reason)
		w = lockedPrewrite(ms(1), ms(2), kvrpcpb.PrewriteRequest_SKIP_PESSIMISTIC_CHECK, "k", "2")
		w.Context.IsRetryRequest = true
		require.NotNil(t, ask[kvrpcpb.PrewriteResponse](t, call, w).Errors[0].Conflict)
		w.Context.IsRetryRequest = false
		require.Empty(t, ask[kvrpcpb.PrewriteResponse](t, call, w).Errors)

		// client-rust has inserted and deleted its primary key.
		require.Empty(t, ask[kvrpcpb.PessimisticLockResponse](t, call, earlyLock(ms(6), ms(6), "gone")).Errors)
		w = lockedPrewrite(ms(6), ms(6), kvrpcpb.PrewriteRequest_DO_PESSIMISTIC_CHECK, "gone", "")
		w.Mutations[0].Op = kvrpcpb.Op_CheckNotExists
		require.Empty(t, ask[kvrpcpb.PrewriteResponse](t, call, w).Errors)
		commit := &kvrpcpb.CommitRequest{Context: kctx(), StartVersion: ms(6), CommitVersion: ms(7), Keys: keys("gone")}
		require.Nil(t, ask[kvrpcpb.CommitResponse](t, call, commit).Error)
		require.True(t, ask[kvrpcpb.GetResponse](t, call, get(ms(8), "gone")).NotFound)
	})
}

func TestPessimisticRequestsThatAreRejected(t *testing.T) {
	shared, put, mode := earlyLock(ms(1), ms(1), "k"), earlyLock(ms(1), ms(1), "k"), earlyLock(ms(1), ms(1), "k")
	shared.Mutations[0].Op, put.Mutations[0].Op, mode.WakeUpMode = kvrpcpb.Op_SharedPessimisticLock, kvrpcpb.Op_Put, 9
	sharedWrite, index := prewrite(ms(1), "k", ""), lockedPrewrite(ms(1), ms(1), 0, "k", "")
	sharedWrite.Mutations[0].Op, index.ForUpdateTsConstraints = kvrpcpb.Op_SharedLock, []*kvrpcpb.PrewriteRequest_ForUpdateTSConstraint{{Index: 1}}
	eachDoor(t, nil, func(t *testing.T, call caller) {
		for req, want := range map[any]string{
			shared: "a shared lock is not offered", sharedWrite: "a shared lock is not offered",
			put: "mutation Put cannot be locked", mode: "unknown wake-up mode 9", index: "constraint for mutation 1 of 1",
			lockedPrewrite(ms(1), ms(1), 9, "k", ""): "unknown pessimistic action 9",
		} {
			response := emptyResponse(req)
			call(t, req, response)
			require.Len(t, keyErrorsOf(response), 1, want)
			require.Contains(t, keyErrorsOf(response)[0].Abort, want)
		}
	})
}

func TestPipelinedTransactionsAreRejectedByName(t *testing.T) {
	r := start(t, nil)
	flush, read := &kvrpcpb.FlushRequest{Context: kctx()}, &kvrpcpb.BufferBatchGetRequest{Context: kctx()}
	call := streamDoor(r.open(t))
	require.Contains(t, ask[kvrpcpb.FlushResponse](t, call, flush).Errors[0].Abort, "pipelined transactions")
	require.Contains(t, ask[kvrpcpb.BufferBatchGetResponse](t, call, read).Error.Abort, "pipelined transactions")
	_, err := r.KvFlush(t.Context(), flush)
	require.ErrorContains(t, err, "pipelined transactions")
	_, err = r.KvBufferBatchGet(t.Context(), read)
	require.ErrorContains(t, err, "pipelined transactions")
}

func TestReadsThatCheckTheirTimestamp(t *testing.T) {
	eachDoor(t, nil, func(t *testing.T, call caller) {
		write(t, call, ms(1), ms(2), "a", "1", "b", "1", "c", "1")
		write(t, call, ms(4), ms(5), "b", "2")
		require.Empty(t, ask[kvrpcpb.PrewriteResponse](t, call, prewrite(ms(6), "c", "3")).Errors)
		require.Empty(t, ask[kvrpcpb.PessimisticLockResponse](t, call, earlyLock(ms(2), ms(7), "a")).Errors)
		c := kctx()
		c.IsolationLevel = kvrpcpb.IsolationLevel_RCCheckTS
		for key, want := range map[string]kvrpcpb.WriteConflict_Reason{"a": 0, "b": kvrpcpb.WriteConflict_RcCheckTs, "c": kvrpcpb.WriteConflict_RcCheckTs} {
			for _, req := range []any{
				&kvrpcpb.GetRequest{Context: c, Version: ms(3), Key: []byte(key)},
				&kvrpcpb.BatchGetRequest{Context: c, Version: ms(3), Keys: keys("x", key)},
				&kvrpcpb.ScanRequest{Context: c, Version: ms(3), StartKey: []byte(key), Limit: 1},
			} {
				response := emptyResponse(req)
				call(t, req, response)
				failure := response.(interface{ GetError() *kvrpcpb.KeyError }).GetError()
				require.Equal(t, want == 0, failure == nil, "%s: %T", key, req)
				require.Equal(t, want, failure.GetConflict().GetReason(), "%s: %T", key, req)
			}
		}
	})
}
