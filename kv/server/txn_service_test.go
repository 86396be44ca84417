package server_test

import (
	"context"
	"fmt"
	"math"
	"testing"

	"github.com/pingcap/kvproto/pkg/errorpb"
	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/kv/server"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/kv/txn/memlock"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// eachDoor runs a test with unary calls and with a stream, each on a store of its own.
func eachDoor(t *testing.T, change func(*server.Options), test func(t *testing.T, call caller)) {
	t.Helper()
	t.Run("unary", func(t *testing.T) { test(t, unaryDoor(start(t, change))) })
	t.Run("stream", func(t *testing.T) { test(t, streamDoor(start(t, change).open(t))) })
}

// ask sends a request and returns the response, which must carry no region error.
func ask[A any](t *testing.T, call caller, request any) *A {
	t.Helper()
	response := new(A)
	call(t, request, response)
	require.Nil(t, regionErrorOf(response), "%T", request)
	return response
}

// ms is a timestamp at a millisecond.
func ms(n uint64) uint64 { return n << 18 }

func prewrite(start uint64, keysAndValues ...string) *kvrpcpb.PrewriteRequest {
	req := &kvrpcpb.PrewriteRequest{Context: kctx(), StartVersion: start, PrimaryLock: []byte(keysAndValues[0]), LockTtl: 3000, TxnSize: 5}
	for _, p := range pairs(keysAndValues...) {
		req.Mutations = append(req.Mutations, &kvrpcpb.Mutation{Key: p.Key, Value: p.Value})
	}
	return req
}

func write(t *testing.T, call caller, start, commit uint64, keysAndValues ...string) {
	t.Helper()
	require.Empty(t, ask[kvrpcpb.PrewriteResponse](t, call, prewrite(start, keysAndValues...)).Errors)
	req := &kvrpcpb.CommitRequest{Context: kctx(), StartVersion: start, CommitVersion: commit}
	for _, p := range pairs(keysAndValues...) {
		req.Keys = append(req.Keys, p.Key)
	}
	committed := ask[kvrpcpb.CommitResponse](t, call, req)
	require.Nil(t, committed.Error)
	require.Equal(t, commit, committed.CommitVersion)
}

func get(at uint64, key string) *kvrpcpb.GetRequest {
	return &kvrpcpb.GetRequest{Context: kctx(), Version: at, Key: []byte(key)}
}

func TestTransactionalReads(t *testing.T) {
	eachDoor(t, nil, func(t *testing.T, call caller) {
		write(t, call, ms(1), ms(2), "a", "1", "b", "", "c", "3")
		req := get(ms(3), "a")
		req.NeedCommitTs = true
		got := ask[kvrpcpb.GetResponse](t, call, req)
		require.Equal(t, "1", string(got.Value))
		require.Equal(t, ms(2), got.CommitTs)
		require.False(t, ask[kvrpcpb.GetResponse](t, call, get(ms(3), "b")).NotFound, "an empty value is a value")
		require.True(t, ask[kvrpcpb.GetResponse](t, call, get(ms(1), "a")).NotFound)
		require.Zero(t, ask[kvrpcpb.GetResponse](t, call, get(ms(3), "a")).CommitTs, "not asked for")

		batch := &kvrpcpb.BatchGetRequest{Context: kctx(), Version: ms(3), Keys: keys("c", "x", "a")}
		requirePairs(t, pairs("c", "3", "a", "1"), ask[kvrpcpb.BatchGetResponse](t, call, batch).Pairs)
		scan := &kvrpcpb.ScanRequest{Context: kctx(), Version: ms(3), StartKey: []byte("a"), EndKey: []byte("c"), Limit: 10}
		requirePairs(t, pairs("a", "1", "b", ""), ask[kvrpcpb.ScanResponse](t, call, scan).Pairs)
		scan.StartKey, scan.EndKey, scan.Reverse, scan.KeyOnly = nil, []byte("b"), true, true
		requirePairs(t, pairs("c", "", "b", ""), ask[kvrpcpb.ScanResponse](t, call, scan).Pairs)
		sample := &kvrpcpb.ScanRequest{Context: kctx(), Version: ms(3), Limit: 10, SampleStep: 2}
		requirePairs(t, pairs("a", "1", "c", "3"), ask[kvrpcpb.ScanResponse](t, call, sample).Pairs)
	})
}

// A lock is told with all that a client needs to find out about its transaction.
func TestLocksAreToldInFull(t *testing.T) {
	eachDoor(t, nil, func(t *testing.T, call caller) {
		write(t, call, ms(1), ms(2), "b", "old")
		require.Empty(t, ask[kvrpcpb.PrewriteResponse](t, call, prewrite(ms(5), "a", "1", "b", "2")).Errors)
		want := &kvrpcpb.LockInfo{PrimaryLock: []byte("a"), LockVersion: ms(5), Key: []byte("b"), LockTtl: 3000, TxnSize: 5}
		read := get(ms(6), "b")
		require.Equal(t, want, ask[kvrpcpb.GetResponse](t, call, read).Error.GetLocked())

		rows := ask[kvrpcpb.BatchGetResponse](t, call, &kvrpcpb.BatchGetRequest{Context: kctx(), Version: ms(6), Keys: keys("x", "b")}).Pairs
		require.Len(t, rows, 1)
		require.Equal(t, want, rows[0].Error.GetLocked())
		require.Equal(t, "b", string(rows[0].Key))
		rows = ask[kvrpcpb.ScanResponse](t, call, &kvrpcpb.ScanRequest{Context: kctx(), Version: ms(6), Limit: 5}).Pairs
		require.Len(t, rows, 2)
		require.Equal(t, want, rows[1].Error.GetLocked())
		locks := ask[kvrpcpb.ScanLockResponse](t, call, &kvrpcpb.ScanLockRequest{Context: kctx(), MaxVersion: ms(9), StartKey: []byte("b")}).Locks
		require.Equal(t, []*kvrpcpb.LockInfo{want}, locks)
		require.Equal(t, want, ask[kvrpcpb.PrewriteResponse](t, call, prewrite(ms(7), "b", "3")).Errors[0].GetLocked())

		// What the client knows of locks counts, and so does its level of isolation.
		read.Context.ResolvedLocks = []uint64{ms(5)}
		require.Equal(t, "old", string(ask[kvrpcpb.GetResponse](t, call, read).Value))
		read.Context.ResolvedLocks, read.Context.CommittedLocks = nil, []uint64{ms(5)}
		require.Equal(t, "2", string(ask[kvrpcpb.GetResponse](t, call, read).Value))
		read.Context.CommittedLocks, read.Context.IsolationLevel = nil, kvrpcpb.IsolationLevel_RC
		require.Equal(t, "old", string(ask[kvrpcpb.GetResponse](t, call, read).Value))
	})
}

func TestMutationsAndTheirErrors(t *testing.T) {
	eachDoor(t, nil, func(t *testing.T, call caller) {
		write(t, call, ms(10), ms(20), "a", "1", "b", "2")
		try := func(start uint64, m *kvrpcpb.Mutation) *kvrpcpb.KeyError {
			req := &kvrpcpb.PrewriteRequest{
				Context: kctx(), StartVersion: start, PrimaryLock: m.Key, Mutations: []*kvrpcpb.Mutation{m}, AssertionLevel: kvrpcpb.AssertionLevel_Strict,
			}
			if errs := ask[kvrpcpb.PrewriteResponse](t, call, req).Errors; len(errs) > 0 {
				require.Len(t, errs, 1)
				return errs[0]
			}
			return nil
		}
		conflict := try(ms(15), &kvrpcpb.Mutation{Key: []byte("a")})
		require.Equal(t, &kvrpcpb.WriteConflict{
			StartTs: ms(15), ConflictTs: ms(10), ConflictCommitTs: ms(20), Key: []byte("a"), Primary: []byte("a"), Reason: kvrpcpb.WriteConflict_Optimistic,
		}, conflict.Conflict)
		require.Contains(t, conflict.Retryable, "write conflict")
		for _, op := range []kvrpcpb.Op{kvrpcpb.Op_Insert, kvrpcpb.Op_CheckNotExists} {
			require.Equal(t, "a", string(try(ms(30), &kvrpcpb.Mutation{Op: op, Key: []byte("a")}).AlreadyExist.Key))
		}
		assertion := try(ms(30), &kvrpcpb.Mutation{Key: []byte("a"), Assertion: kvrpcpb.Assertion_NotExist}).AssertionFailed
		require.Equal(t, &kvrpcpb.AssertionFailed{
			StartTs: ms(30), Key: []byte("a"), Assertion: kvrpcpb.Assertion_NotExist, ExistingStartTs: ms(10), ExistingCommitTs: ms(20),
		}, assertion)
		require.NotNil(t, try(ms(30), &kvrpcpb.Mutation{Key: []byte("x"), Assertion: kvrpcpb.Assertion_Exist}).AssertionFailed)

		require.Nil(t, try(ms(30), &kvrpcpb.Mutation{Op: kvrpcpb.Op_Del, Key: []byte("a")}))
		require.Nil(t, try(ms(30), &kvrpcpb.Mutation{Op: kvrpcpb.Op_Lock, Key: []byte("b")}))
		locks := ask[kvrpcpb.ScanLockResponse](t, call, &kvrpcpb.ScanLockRequest{Context: kctx(), MaxVersion: ms(99)}).Locks
		require.Len(t, locks, 2)
		require.Equal(t, kvrpcpb.Op_Del, locks[0].LockType)
		require.Equal(t, kvrpcpb.Op_Lock, locks[1].LockType)
		require.NotZero(t, locks[0].LockTtl, "0 would mean: resolve at once")
		ask[kvrpcpb.CommitResponse](t, call, &kvrpcpb.CommitRequest{Context: kctx(), StartVersion: ms(30), CommitVersion: ms(40), Keys: keys("a", "b")})
		scan := &kvrpcpb.ScanRequest{Context: kctx(), Version: ms(50), Limit: 9}
		requirePairs(t, pairs("b", "2"), ask[kvrpcpb.ScanResponse](t, call, scan).Pairs)
	})
}

func TestTheFateOfTransactions(t *testing.T) {
	eachDoor(t, nil, func(t *testing.T, call caller) {
		check := func(start, now uint64, change func(*kvrpcpb.CheckTxnStatusRequest)) *kvrpcpb.CheckTxnStatusResponse {
			req := &kvrpcpb.CheckTxnStatusRequest{Context: kctx(), PrimaryKey: []byte("a"), LockTs: start, CallerStartTs: now, CurrentTs: now}
			if change != nil {
				change(req)
			}
			return ask[kvrpcpb.CheckTxnStatusResponse](t, call, req)
		}
		rollbackIfNotExist := func(r *kvrpcpb.CheckTxnStatusRequest) { r.RollbackIfNotExist = true }
		beat := func(start, ttl uint64) *kvrpcpb.TxnHeartBeatResponse {
			return ask[kvrpcpb.TxnHeartBeatResponse](t, call, &kvrpcpb.TxnHeartBeatRequest{
				Context: kctx(), PrimaryLock: []byte("a"), StartVersion: start, AdviseLockTtl: ttl,
			})
		}
		commit := func(start, at uint64) *kvrpcpb.CommitResponse {
			return ask[kvrpcpb.CommitResponse](t, call, &kvrpcpb.CommitRequest{Context: kctx(), StartVersion: start, CommitVersion: at, Keys: keys("a")})
		}
		rollback := func(start uint64) *kvrpcpb.BatchRollbackResponse {
			return ask[kvrpcpb.BatchRollbackResponse](t, call, &kvrpcpb.BatchRollbackRequest{Context: kctx(), StartVersion: start, Keys: keys("a")})
		}
		cleanup := func(start, now uint64) *kvrpcpb.CleanupResponse {
			return ask[kvrpcpb.CleanupResponse](t, call, &kvrpcpb.CleanupRequest{Context: kctx(), StartVersion: start, Key: []byte("a"), CurrentTs: now})
		}

		require.Equal(t, &kvrpcpb.TxnNotFound{StartTs: ms(10), PrimaryKey: []byte("a")}, check(ms(10), ms(11), nil).Error.GetTxnNotFound())
		require.Equal(t, ms(10), beat(ms(10), 1).Error.GetTxnNotFound().GetStartTs())

		large := prewrite(ms(10), "a", "1")
		large.MinCommitTs = ms(10) + 1
		require.Empty(t, ask[kvrpcpb.PrewriteResponse](t, call, large).Errors)
		alive := check(ms(10), ms(12), nil)
		require.EqualValues(t, 3000, alive.LockTtl)
		require.Equal(t, kvrpcpb.Action_MinCommitTSPushed, alive.Action)
		require.Equal(t, "a", string(alive.LockInfo.GetPrimaryLock()))
		require.Greater(t, alive.LockInfo.MinCommitTs, ms(12))
		expired := commit(ms(10), ms(11)).Error.GetCommitTsExpired()
		require.Equal(t, &kvrpcpb.CommitTsExpired{
			StartTs: ms(10), AttemptedCommitTs: ms(11), Key: []byte("a"), MinCommitTs: alive.LockInfo.MinCommitTs,
		}, expired)
		require.EqualValues(t, 9000, beat(ms(10), 9000).LockTtl)
		require.NotNil(t, cleanup(ms(10), ms(20)).Error.GetLocked())
		require.Nil(t, commit(ms(10), ms(20)).Error)
		require.Equal(t, ms(20), check(ms(10), ms(99999), nil).CommitVersion)
		require.Contains(t, rollback(ms(10)).Error.GetAbort(), "committed")
		require.Equal(t, &kvrpcpb.CleanupResponse{CommitVersion: ms(20)}, cleanup(ms(10), 0))

		require.Equal(t, kvrpcpb.Action_LockNotExistRollback, check(ms(30), ms(31), rollbackIfNotExist).Action)
		late := ask[kvrpcpb.PrewriteResponse](t, call, prewrite(ms(30), "a", "late")).Errors
		require.Equal(t, kvrpcpb.WriteConflict_SelfRolledBack, late[0].GetConflict().GetReason())
		require.Contains(t, commit(ms(30), ms(40)).Error.GetRetryable(), "TxnLockNotFound")

		require.Empty(t, ask[kvrpcpb.PrewriteResponse](t, call, prewrite(ms(50), "a", "1")).Errors)
		require.Equal(t, kvrpcpb.Action_TTLExpireRollback, check(ms(50), ms(50+3001), nil).Action)
		require.Nil(t, rollback(ms(50)).Error)

		elsewhere := prewrite(ms(60), "b", "1")
		elsewhere.Mutations[0].Key = []byte("a")
		require.Empty(t, ask[kvrpcpb.PrewriteResponse](t, call, elsewhere).Errors)
		mismatch := check(ms(60), ms(61), func(r *kvrpcpb.CheckTxnStatusRequest) { r.VerifyIsPrimary = true }).Error.GetPrimaryMismatch()
		require.Equal(t, "b", string(mismatch.GetLockInfo().GetPrimaryLock()))
		require.Nil(t, cleanup(ms(60), 0).Error)
		require.Empty(t, ask[kvrpcpb.ScanLockResponse](t, call, &kvrpcpb.ScanLockRequest{Context: kctx(), MaxVersion: math.MaxUint64}).Locks)
	})
}

// The numbers of the protocol and of kv/txn are the same where the server does not
// translate them.
func TestNumbersOfTheProtocol(t *testing.T) {
	for theirs, ours := range map[kvrpcpb.Action]percolator.Action{
		kvrpcpb.Action_NoAction: percolator.NoAction, kvrpcpb.Action_TTLExpireRollback: percolator.TTLExpireRollback,
		kvrpcpb.Action_LockNotExistRollback: percolator.LockNotExistRollback, kvrpcpb.Action_MinCommitTSPushed: percolator.MinCommitPushed,
		kvrpcpb.Action_TTLExpirePessimisticRollback: percolator.TTLExpirePessimisticRollback,
		kvrpcpb.Action_LockNotExistDoNothing:        percolator.LockNotExistDoNothing,
	} {
		require.EqualValues(t, theirs, ours)
	}
	for theirs, ours := range map[kvrpcpb.Assertion]percolator.Assertion{
		kvrpcpb.Assertion_None: percolator.NoAssertion, kvrpcpb.Assertion_Exist: percolator.Exists, kvrpcpb.Assertion_NotExist: percolator.NotExists,
	} {
		require.EqualValues(t, theirs, ours)
	}
}

func TestLocksAreResolved(t *testing.T) {
	eachDoor(t, nil, func(t *testing.T, call caller) {
		lock := func(start uint64, keysAndValues ...string) {
			require.Empty(t, ask[kvrpcpb.PrewriteResponse](t, call, prewrite(start, keysAndValues...)).Errors)
		}
		resolve := func(req *kvrpcpb.ResolveLockRequest) {
			t.Helper()
			req.Context = kctx()
			require.Nil(t, ask[kvrpcpb.ResolveLockResponse](t, call, req).Error)
		}
		state := func() (rows []string) {
			for _, p := range ask[kvrpcpb.ScanResponse](t, call, &kvrpcpb.ScanRequest{Context: kctx(), Version: ms(90), Limit: 99}).Pairs {
				if l := p.Error.GetLocked(); l != nil {
					p.Value = fmt.Appendf(nil, "locked by %d", l.LockVersion>>18)
				}
				rows = append(rows, fmt.Sprintf("%s=%s", p.Key, p.Value))
			}
			return rows
		}
		lock(ms(1), "a", "1", "b", "1")
		lock(ms(2), "c", "2")
		lock(ms(3), "d", "3")
		lock(ms(4), "e", "4", "f", "4")
		resolve(&kvrpcpb.ResolveLockRequest{StartVersion: ms(4), CommitVersion: ms(14), Keys: keys("e")})
		require.Equal(t, []string{"a=locked by 1", "b=locked by 1", "c=locked by 2", "d=locked by 3", "e=4", "f=locked by 4"}, state())
		resolve(&kvrpcpb.ResolveLockRequest{TxnInfos: []*kvrpcpb.TxnInfo{{Txn: ms(2)}, {Txn: ms(3), Status: ms(13)}}})
		resolve(&kvrpcpb.ResolveLockRequest{StartVersion: ms(1), CommitVersion: ms(11)})
		resolve(&kvrpcpb.ResolveLockRequest{StartVersion: ms(4), CommitVersion: ms(14)})
		require.Equal(t, []string{"a=1", "b=1", "d=3", "e=4", "f=4"}, state())
	})
}

// Whatever is wrong with a request has a typed error, and nothing is written.
func TestBadTransactionalRequests(t *testing.T) {
	limits := request.DefaultLimits()
	long := string(make([]byte, limits.KeyBytes+1))
	changed := func(change func(*kvrpcpb.PrewriteRequest)) *kvrpcpb.PrewriteRequest {
		req := prewrite(ms(1), "k", "v")
		change(req)
		return req
	}
	commit := func(start, at uint64, keys ...[]byte) *kvrpcpb.CommitRequest {
		return &kvrpcpb.CommitRequest{Context: kctx(), StartVersion: start, CommitVersion: at, Keys: keys}
	}
	v2, check := kctx(), kctx()
	v2.ApiVersion, check.IsolationLevel = kvrpcpb.APIVersion_V2, 9
	eachDoor(t, nil, func(t *testing.T, call caller) {
		for name, req := range map[string]any{
			"get empty key":           get(ms(1), ""),
			"get long key":            get(ms(1), long),
			"get api version":         &kvrpcpb.GetRequest{Context: v2, Key: []byte("k")},
			"get isolation":           &kvrpcpb.GetRequest{Context: check, Key: []byte("k")},
			"batch get empty key":     &kvrpcpb.BatchGetRequest{Context: kctx(), Keys: keys("a", "")},
			"scan isolation":          &kvrpcpb.ScanRequest{Context: check, Limit: 1},
			"prewrite empty key":      prewrite(ms(1), "k", "v", "", "v"),
			"prewrite long key":       prewrite(ms(1), "k", "v", long, "v"),
			"prewrite key twice":      prewrite(ms(1), "k", "v", "k", "w"),
			"prewrite start 0":        prewrite(0, "k", "v"),
			"prewrite start max":      prewrite(math.MaxUint64, "k", "v"),
			"prewrite no primary":     changed(func(r *kvrpcpb.PrewriteRequest) { r.PrimaryLock = nil }),
			"prewrite rollback":       changed(func(r *kvrpcpb.PrewriteRequest) { r.Mutations[0].Op = kvrpcpb.Op_Rollback }),
			"prewrite unknown":        changed(func(r *kvrpcpb.PrewriteRequest) { r.Mutations[0].Op = 4711 }),
			"prewrite for update":     changed(func(r *kvrpcpb.PrewriteRequest) { r.ForUpdateTs = ms(1) }),
			"prewrite files":          changed(func(r *kvrpcpb.PrewriteRequest) { r.TxnFileChunks = []uint64{1} }),
			"prewrite api version":    changed(func(r *kvrpcpb.PrewriteRequest) { r.Context = v2 }),
			"prewrite large value":    prewrite(ms(1), "k", string(make([]byte, limits.ValueBytes+1))),
			"commit start 0":          commit(0, ms(2), []byte("k")),
			"commit before start":     commit(ms(2), ms(1), []byte("k")),
			"commit at start":         commit(ms(2), ms(2), []byte("k")),
			"commit empty key":        commit(ms(1), ms(2), nil),
			"rollback start 0":        &kvrpcpb.BatchRollbackRequest{Context: kctx(), Keys: keys("k")},
			"cleanup empty key":       &kvrpcpb.CleanupRequest{Context: kctx(), StartVersion: ms(1)},
			"check empty key":         &kvrpcpb.CheckTxnStatusRequest{Context: kctx(), LockTs: ms(1), RollbackIfNotExist: true},
			"heart beat start 0":      &kvrpcpb.TxnHeartBeatRequest{Context: kctx(), PrimaryLock: []byte("k")},
			"resolve start 0":         &kvrpcpb.ResolveLockRequest{Context: kctx(), CommitVersion: ms(1)},
			"resolve before start":    &kvrpcpb.ResolveLockRequest{Context: kctx(), StartVersion: ms(2), CommitVersion: ms(1)},
			"resolve keys of several": &kvrpcpb.ResolveLockRequest{Context: kctx(), Keys: keys("k"), TxnInfos: []*kvrpcpb.TxnInfo{{Txn: 1}, {Txn: 2}}},
		} {
			response := emptyResponse(req)
			call(t, req, response)
			require.Nil(t, regionErrorOf(response), name)
			errs := keyErrorsOf(response)
			require.Len(t, errs, 1, name)
			require.NotEmpty(t, errs[0].Abort, "%s: %v", name, errs[0])
			require.Less(t, len(errs[0].Abort), 200, name)
		}
		scan := &kvrpcpb.ScanRequest{Context: kctx(), Version: math.MaxUint64, Limit: 9}
		require.Empty(t, ask[kvrpcpb.ScanResponse](t, call, scan).Pairs)
		for _, key := range []string{"k", "a"} { // not even that a transaction was rolled back
			later := ask[kvrpcpb.PrewriteResponse](t, call, prewrite(ms(1), key, "v"))
			require.Empty(t, later.Errors)
		}
	})
}

func keyErrorsOf(response any) []*kvrpcpb.KeyError {
	switch r := response.(type) {
	case interface{ GetErrors() []*kvrpcpb.KeyError }:
		return r.GetErrors()
	case interface{ GetError() *kvrpcpb.KeyError }:
		if e := r.GetError(); e != nil {
			return []*kvrpcpb.KeyError{e}
		}
	}
	return nil
}

func transactional(c *kvrpcpb.Context) []any {
	k := keys("k")
	return []any{
		&kvrpcpb.GetRequest{Context: c, Key: k[0], Version: 9}, &kvrpcpb.BatchGetRequest{Context: c, Keys: k, Version: 9},
		&kvrpcpb.ScanRequest{Context: c, Limit: 1, Version: 9}, &kvrpcpb.ScanLockRequest{Context: c, MaxVersion: 9},
		&kvrpcpb.PrewriteRequest{Context: c, StartVersion: 9, PrimaryLock: k[0], Mutations: []*kvrpcpb.Mutation{{Key: k[0]}}},
		&kvrpcpb.PessimisticRollbackRequest{Context: c, StartVersion: 9, Keys: k},
		&kvrpcpb.PessimisticLockRequest{
			Context: c, StartVersion: 9, ForUpdateTs: 9, PrimaryLock: k[0], Mutations: []*kvrpcpb.Mutation{{Op: kvrpcpb.Op_PessimisticLock, Key: k[0]}},
		},
		&kvrpcpb.CommitRequest{Context: c, StartVersion: 9, CommitVersion: 10, Keys: k},
		&kvrpcpb.BatchRollbackRequest{Context: c, StartVersion: 9, Keys: k}, &kvrpcpb.CleanupRequest{Context: c, StartVersion: 9, Key: k[0]},
		&kvrpcpb.CheckTxnStatusRequest{Context: c, LockTs: 9, PrimaryKey: k[0]},
		&kvrpcpb.TxnHeartBeatRequest{Context: c, StartVersion: 9, PrimaryLock: k[0]}, &kvrpcpb.ResolveLockRequest{Context: c, StartVersion: 9},
	}
}

func TestTransactionalRequestsForOthers(t *testing.T) {
	eachDoor(t, nil, func(t *testing.T, call caller) {
		other := kctx()
		other.RegionEpoch.Version = 5
		for c, right := range map[*kvrpcpb.Context]func(*errorpb.Error) bool{
			nil:   func(e *errorpb.Error) bool { return e.GetRegionNotFound() != nil },
			other: func(e *errorpb.Error) bool { return e.GetEpochNotMatch() != nil },
		} {
			for _, req := range transactional(c) {
				response := emptyResponse(req)
				call(t, req, response)
				require.True(t, right(regionErrorOf(response)), "%T: %v", req, response)
				require.Empty(t, keyErrorsOf(response), "%T", req)
			}
		}
	})
	r := start(t, nil)
	foreign := kctx()
	foreign.ClusterId++
	l := r.open(t)
	for _, req := range transactional(foreign) {
		response := emptyResponse(req)
		streamDoor(l)(t, req, response)
		require.Contains(t, keyErrorsOf(response)[0].Abort, "cluster")
	}
	_, err := r.KvGet(t.Context(), &kvrpcpb.GetRequest{Context: foreign, Key: []byte("k")})
	require.Equal(t, codes.InvalidArgument, status.Code(err))
}

// Without closed times, only the leader serves transactional reads, whatever the context allows.
func TestTransactionalReadsGoToTheLeader(t *testing.T) {
	var asked []region.Ref
	eachDoor(t, func(o *server.Options) {
		o.Txn = txn.New(&watched{Backend: o.Backend, asked: &asked}, txn.Options{Locks: memlock.NewTable(0)})
	}, func(t *testing.T, call caller) {
		asked = nil
		c := kctx()
		c.ReplicaRead, c.StaleRead = true, true
		for _, req := range transactional(c)[:4] {
			call(t, req, emptyResponse(req))
		}
		require.Len(t, asked, 4)
		for _, ref := range asked {
			require.False(t, ref.Replica)
			require.False(t, ref.Stale)
		}
	})
}

func TestStoreWithoutTransactions(t *testing.T) {
	r := start(t, func(o *server.Options) { o.Txn = nil })
	_, err := r.KvGet(t.Context(), get(ms(1), "k"))
	require.Equal(t, codes.Unimplemented, status.Code(err))
	call := streamDoor(r.open(t))
	for _, req := range transactional(kctx()) {
		response := emptyResponse(req)
		call(t, req, response)
		require.Contains(t, keyErrorsOf(response)[0].Abort, "not offered")
	}
}

// The gets of one frame share a view. One that names a time of the future fails alone.
func TestGetsOfAFrameShareAView(t *testing.T) {
	var asked []region.Ref
	now := ms(1000)
	r := start(t, func(o *server.Options) {
		o.Txn = txn.New(&watched{Backend: o.Backend, asked: &asked}, txn.Options{
			Locks: memlock.NewTable(0), Now: func(context.Context) (uint64, error) { return now, nil },
		})
	})
	l := r.open(t)
	write(t, streamDoor(l), ms(1), ms(2), "a", "1", "b", "2")
	asked = nil
	got := l.collectAll(wrap(t, get(ms(3), "a")), wrap(t, get(math.MaxUint64, "b")), wrap(t, get(ms(1), "a")), wrap(t, get(ms(3), "")), getCmd("a"))
	require.Len(t, asked, 2, "one for the gets at a time, one for that of the newest version")
	require.Equal(t, "1", string(got[0].GetGet().Value))
	require.Equal(t, "2", string(got[1].GetGet().Value))
	require.True(t, got[2].GetGet().NotFound)
	require.Contains(t, got[3].GetGet().Error.GetAbort(), "key is empty")
	require.True(t, got[4].GetRawGet().NotFound)

	got = l.collectAll(wrap(t, get(ms(3), "a")), wrap(t, get(ms(1<<40), "a")))
	require.Equal(t, "1", string(got[0].GetGet().Value))
	require.Contains(t, got[1].GetGet().Error.GetAbort(), "too far ahead")
}

func TestHistoryOfAKey(t *testing.T) {
	r := start(t, nil)
	call, long := unaryDoor(r), string(make([]byte, 5000))
	write(t, call, ms(1), ms(2), "a", "1")
	write(t, call, ms(3), ms(4), "a", long)
	ask[kvrpcpb.BatchRollbackResponse](t, call, &kvrpcpb.BatchRollbackRequest{Context: kctx(), StartVersion: ms(5), Keys: keys("a")})
	require.Empty(t, ask[kvrpcpb.PrewriteResponse](t, call, prewrite(ms(6), "a", "6")).Errors)

	found := ask[kvrpcpb.MvccGetByKeyResponse](t, call, &kvrpcpb.MvccGetByKeyRequest{Context: kctx(), Key: []byte("a")}).Info
	require.Equal(t, &kvrpcpb.MvccLock{StartTs: ms(6), Primary: []byte("a"), ShortValue: []byte("6"), Ttl: 3000, TxnSize: 5}, found.Lock)
	require.Equal(t, []*kvrpcpb.MvccWrite{
		{Type: kvrpcpb.Op_Rollback, StartTs: ms(5), CommitTs: ms(5)},
		{StartTs: ms(3), CommitTs: ms(4)},
		{StartTs: ms(1), CommitTs: ms(2), ShortValue: []byte("1")},
	}, found.Writes)
	require.Equal(t, []*kvrpcpb.MvccValue{{StartTs: ms(3), Value: []byte(long)}}, found.Values)

	byStart := &kvrpcpb.MvccGetByStartTsRequest{Context: kctx(), StartTs: ms(3)}
	answer := ask[kvrpcpb.MvccGetByStartTsResponse](t, call, byStart)
	require.Equal(t, "a", string(answer.Key))
	require.Len(t, answer.Info.Writes, 3)
	byStart.StartTs = ms(77)
	require.Empty(t, ask[kvrpcpb.MvccGetByStartTsResponse](t, call, byStart).Key)
	bad, err := r.MvccGetByKey(t.Context(), &kvrpcpb.MvccGetByKeyRequest{Context: kctx()})
	require.NoError(t, err)
	require.Contains(t, bad.Error, "key is empty")
}

// Large answers of transactions take from the room that all answers share.
func TestTransactionalAnswersTakeRoom(t *testing.T) {
	room := server.NewRoom(4 << 20)
	r := start(t, func(o *server.Options) {
		o.Room = room
		o.Txn = txn.New(o.Backend, txn.Options{Locks: memlock.NewTable(0), Room: room})
	})
	call := unaryDoor(r)
	write(t, call, ms(1), ms(2), "a", string(make([]byte, 3<<20)))
	require.NoError(t, room.Take(2<<20))
	for _, req := range transactional(kctx())[:3] {
		switch r := req.(type) {
		case *kvrpcpb.GetRequest:
			r.Key, r.Version = []byte("a"), ms(3)
		case *kvrpcpb.BatchGetRequest:
			r.Keys, r.Version = keys("a"), ms(3)
		case *kvrpcpb.ScanRequest:
			r.Version = ms(3)
		}
		response := emptyResponse(req)
		call(t, req, response)
		require.Contains(t, regionErrorOf(response).GetServerIsBusy().GetReason(), "too many bytes of answers", "%T", req)
	}
	room.Give(2 << 20)
	require.Len(t, ask[kvrpcpb.GetResponse](t, call, get(ms(3), "a")).Value, 3<<20)
}
