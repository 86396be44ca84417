package server_test

import (
	"testing"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/stretchr/testify/require"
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
