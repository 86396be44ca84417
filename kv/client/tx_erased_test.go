package client_test

import (
	"context"
	"testing"

	"github.com/pingcap/kvproto/pkg/errorpb"
	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/client"
)

// destroyPrefixA deletes the keys that begin with "a" as a range.
func (s *realStore) destroyPrefixA(t *testing.T) {
	r, err := s.rpc.UnsafeDestroyRange(t.Context(), &kvrpcpb.UnsafeDestroyRangeRequest{StartKey: []byte("a"), EndKey: []byte("b")})
	assert.NoError(t, err)
	assert.Empty(t, r.GetError())
}

// The response that decides a transaction is lost, and the primary key is deleted before the client
// asks again. After a conflict, Update would run the transaction twice.
func TestADeletedCommitIsNotTakenForARollback(t *testing.T) {
	t.Parallel()
	s, ctx := startRealStore(t, "z"), t.Context()
	for protocol, keys := range map[client.Protocol][]string{client.TwoPhases: {"a", "z"}, client.OnePhase: {"a"}} {
		c := s.relay(t, client.Options{Protocol: protocol})
		tx := begin(ctx, t, c.Client, keys...)
		decides := func(q *request) bool { return q.GetCommit() != nil || q.GetPrewrite().GetTryOnePc() }
		c.once(decides, func(ctx context.Context, q *request) (*response, error) {
			_, err := s.call(ctx, q)
			assert.NoError(t, err)
			s.destroyPrefixA(t)
			return nil, errLost
		})

		unknown := tx.Commit(ctx)
		require.True(t, client.IsOutcomeUnknown(unknown), "%v", unknown)
		_, err := c.Settle(ctx, unknown)
		require.ErrorIs(t, err, client.ErrTooOld)
		require.ErrorContains(t, err, "range deletion")
	}
	require.NotEqual(t, []string{"-"}, values(ctx, t, s.Client(), "z"))
}

func TestARejectedPrewriteConflictsWithADeletion(t *testing.T) {
	t.Parallel()
	s, ctx := startRealStore(t), t.Context()
	put(ctx, t, s.Client(), "a", "old")
	c := s.relay(t, client.Options{})
	tx := begin(ctx, t, c.Client, "a", "b")
	c.once(func(q *request) bool { return q.GetPrewrite() != nil }, func(context.Context, *request) (*response, error) {
		s.destroyPrefixA(t)
		rejected := &kvrpcpb.PrewriteResponse{RegionError: &errorpb.Error{ServerIsBusy: &errorpb.ServerIsBusy{}}}
		return &response{Cmd: &tikvpb.BatchCommandsResponse_Response_Prewrite{Prewrite: rejected}}, nil
	})
	require.ErrorIs(t, tx.Commit(ctx), client.ErrConflict)
}
