package server_test

import (
	"strings"
	"testing"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/kv/server"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/kv/txn/memlock"
	"github.com/flotillakv/flotilla/raftstore/region"
)

func TestOnePhaseCommit(t *testing.T) {
	eachDoor(t, nil, func(t *testing.T, call caller) {
		require.True(t, ask[kvrpcpb.GetResponse](t, call, get(ms(5), "other")).NotFound)
		req := prewrite(ms(1), "a", "1")
		req.UseAsyncCommit, req.TryOnePc, req.MaxCommitTs = true, true, ms(9)
		for range 2 { // and again when it is repeated
			require.Equal(t, &kvrpcpb.PrewriteResponse{OnePcCommitTs: ms(5) + 1}, ask[kvrpcpb.PrewriteResponse](t, call, req))
			require.True(t, ask[kvrpcpb.GetResponse](t, call, get(ms(5), "a")).NotFound)
			require.Equal(t, "1", string(ask[kvrpcpb.GetResponse](t, call, get(ms(6), "a")).Value))
		}
	})
}

// A client that meets the locks of an async commit finds all that it needs to end them.
func TestAsyncCommitIsRecovered(t *testing.T) {
	eachDoor(t, nil, func(t *testing.T, call caller) {
		req := prewrite(ms(1), "a", "1", "b", "2")
		req.UseAsyncCommit, req.Secondaries, req.MinCommitTs = true, keys("b", "c"), ms(2)+1
		require.Equal(t, &kvrpcpb.PrewriteResponse{MinCommitTs: ms(2) + 1}, ask[kvrpcpb.PrewriteResponse](t, call, req))

		check := &kvrpcpb.CheckTxnStatusRequest{Context: kctx(), PrimaryKey: []byte("a"), LockTs: ms(1), CallerStartTs: ms(9000), CurrentTs: ms(9000)}
		status := ask[kvrpcpb.CheckTxnStatusResponse](t, call, check)
		require.Equal(t, kvrpcpb.Action_NoAction, status.Action, "the lock has expired, and is neither rolled back nor pushed")
		require.True(t, status.LockInfo.UseAsyncCommit)
		require.Equal(t, keys("b", "c"), status.LockInfo.Secondaries)

		secondaries := func(of ...string) *kvrpcpb.CheckSecondaryLocksResponse {
			return ask[kvrpcpb.CheckSecondaryLocksResponse](t, call, &kvrpcpb.CheckSecondaryLocksRequest{Context: kctx(), StartVersion: ms(1), Keys: keys(of...)})
		}
		found := secondaries("b").Locks
		require.Len(t, found, 1)
		require.True(t, found[0].UseAsyncCommit)
		require.Equal(t, ms(2)+1, found[0].MinCommitTs)
		require.Empty(t, found[0].Secondaries)
		require.Contains(t, secondaries("b", "b").Error.GetAbort(), "more than once")
		require.Equal(t, new(kvrpcpb.CheckSecondaryLocksResponse), secondaries("b", "c"))

		late := prewrite(ms(1), "c", "3")
		require.Equal(t, kvrpcpb.WriteConflict_SelfRolledBack, ask[kvrpcpb.PrewriteResponse](t, call, late).Errors[0].GetConflict().GetReason())
		check.ForceSyncCommit = true
		require.Equal(t, kvrpcpb.Action_TTLExpireRollback, ask[kvrpcpb.CheckTxnStatusResponse](t, call, check).Action)
	})
}

// Both times must be 0: one alone would mean another protocol.
func TestPrewriteFallsBackToTwoPhases(t *testing.T) {
	eachDoor(t, nil, func(t *testing.T, call caller) {
		require.True(t, ask[kvrpcpb.GetResponse](t, call, get(ms(9), "other")).NotFound)
		req := prewrite(ms(1), "a", "1")
		req.UseAsyncCommit, req.TryOnePc, req.MaxCommitTs = true, true, ms(9)
		req.PessimisticActions = []kvrpcpb.PrewriteRequest_PessimisticAction{kvrpcpb.PrewriteRequest_SKIP_PESSIMISTIC_CHECK}
		for range 2 { // and again when it is repeated
			require.Equal(t, new(kvrpcpb.PrewriteResponse), ask[kvrpcpb.PrewriteResponse](t, call, req))
			req.MaxCommitTs = ms(99)
		}
		locked := ask[kvrpcpb.GetResponse](t, call, get(ms(2), "a")).Error.GetLocked()
		require.NotNil(t, locked)
		require.False(t, locked.UseAsyncCommit)
	})
}

// The prewrites of one frame share a view and a write, and each has its own outcome.
func TestPrewritesOfAFrameShareAView(t *testing.T) {
	var asked []region.Ref
	r := start(t, func(o *server.Options) {
		o.Txn = txn.New(&watched{Backend: o.Backend, asked: &asked}, txn.Options{Locks: memlock.NewTable(0)})
	})
	l := r.open(t)
	call := streamDoor(l)
	write(t, call, ms(1), ms(5), "old", "1")
	onePhase := prewrite(ms(3), "z", "1")
	onePhase.TryOnePc = true
	asked = nil
	got := l.collectAll(wrap(t, onePhase), wrap(t, prewrite(ms(2), "a", "1", "old", "2")), wrap(t, prewrite(ms(4), "b", "1")), wrap(t, prewrite(0, "c", "1")))
	require.Len(t, asked, 1)
	require.Equal(t, ms(3)+1, got[0].GetPrewrite().OnePcCommitTs)
	require.NotNil(t, got[1].GetPrewrite().Errors[0].Conflict)
	require.Empty(t, got[2].GetPrewrite().Errors)
	require.Contains(t, got[3].GetPrewrite().Errors[0].Abort, "not the start time")

	commit := func(of ...string) *kvrpcpb.CommitRequest {
		return &kvrpcpb.CommitRequest{Context: kctx(), StartVersion: ms(4), CommitVersion: ms(6), Keys: keys(of...)}
	}
	require.Empty(t, ask[kvrpcpb.PrewriteResponse](t, call, prewrite(ms(4), "d", "1")).Errors)
	got = l.collectAll(wrap(t, commit("b")), wrap(t, commit("d", "never locked")))
	require.Equal(t, ms(6), got[0].GetCommit().CommitVersion)
	require.NotNil(t, got[1].GetCommit().Error)
	require.True(t, ask[kvrpcpb.GetResponse](t, call, get(ms(7), "a")).NotFound)
	require.Equal(t, "1", string(ask[kvrpcpb.GetResponse](t, call, get(ms(7), "b")).Value))
	require.NotNil(t, ask[kvrpcpb.GetResponse](t, call, get(ms(7), "d")).Error.GetLocked(), "a failed command writes none of its keys")
}

// Of two prewrites of a key in one frame, the second sees the first.
func TestPrewritesOfAFrameExcludeEachOther(t *testing.T) {
	got := start(t, nil).open(t).collectAll(wrap(t, prewrite(ms(1), "k", "1")), wrap(t, prewrite(ms(2), "k", "2")))
	require.Empty(t, got[0].GetPrewrite().Errors)
	require.Equal(t, ms(1), got[1].GetPrewrite().Errors[0].GetLocked().GetLockVersion())
}

// unsure is a backend that cannot tell whether its writes are applied.
type unsure struct{ backend.Backend }

func (u unsure) Submit(ref region.Ref, w *backend.Write, done func(error)) {
	u.Backend.Submit(ref, w, func(error) { done(&region.Undetermined{Region: ref.Region, Why: "leader lost"}) })
}

// client-go takes every region error for proof that a request had no effect. It reports an
// unknown outcome only after a failed call.
func TestUnknownOutcomeOfACommitFailsTheCall(t *testing.T) {
	r := start(t, func(o *server.Options) { o.Txn = txn.New(unsure{o.Backend}, txn.Options{Locks: memlock.NewTable(0)}) })
	commit := func(key string) *kvrpcpb.CommitRequest {
		return &kvrpcpb.CommitRequest{Context: kctx(), StartVersion: ms(1), CommitVersion: ms(2), Keys: keys(key)}
	}
	_, err := r.KvPrewrite(t.Context(), prewrite(ms(1), "a", "1"))
	require.Equal(t, codes.Unavailable, status.Code(err))
	_, err = r.KvCommit(t.Context(), commit("a"))
	require.Equal(t, codes.Unavailable, status.Code(err))

	l := r.open(t)
	large := prewrite(ms(1), "c", strings.Repeat("v", 1<<20)) // joins no group
	for _, req := range []any{prewrite(ms(1), "b", "1"), large, commit("b")} {
		require.Nil(t, l.collectAll(wrap(t, req))[0].Cmd)
	}
}

func TestReadOfCommitTimesMeetsCommittedLocks(t *testing.T) {
	eachDoor(t, nil, func(t *testing.T, call caller) {
		require.Empty(t, ask[kvrpcpb.PrewriteResponse](t, call, prewrite(ms(1), "a", "1")).Errors)
		read := get(ms(5), "a")
		read.Context.CommittedLocks = []uint64{ms(1)}
		require.Equal(t, "1", string(ask[kvrpcpb.GetResponse](t, call, read).Value))
		read.NeedCommitTs = true
		require.NotNil(t, ask[kvrpcpb.GetResponse](t, call, read).Error.GetLocked())
	})
}

// client-rust's cleanup sends this if it has resolved all transactions of a page before.
func TestResolveLockWithoutTransactions(t *testing.T) {
	eachDoor(t, nil, func(t *testing.T, call caller) {
		require.Equal(t, new(kvrpcpb.ResolveLockResponse), ask[kvrpcpb.ResolveLockResponse](t, call, &kvrpcpb.ResolveLockRequest{Context: kctx()}))
	})
}
