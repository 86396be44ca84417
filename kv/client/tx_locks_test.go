package client_test

import (
	"context"
	"testing"

	"github.com/pingcap/kvproto/pkg/errorpb"
	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/client"
)

// A request meets a lock whose primary key is out of this client's reach. The lock's owner then
// removes it, so the request no longer needs the primary key.
func TestALockEndsWhileItsPrimaryIsUnreachable(t *testing.T) {
	for name, request := range map[string]func(context.Context, *testing.T, *client.Client){
		"read": func(ctx context.Context, t *testing.T, c *client.Client) { values(ctx, t, c, "z") },
		"commit": func(ctx context.Context, t *testing.T, c *client.Client) {
			require.NoError(t, begin(ctx, t, c, "n", "z").Commit(ctx))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ctx, f := withTimeout(t), newFake(t, 1, encoded("m"), encoded("x"))
			start := f.abandon("a", "a", "z")
			f.setHooks(nil, func(command any) (lost bool) {
				check, ok := command.(*kvrpcpb.CheckTxnStatusRequest)
				if !ok || check.LockTs != start {
					return false
				}

				f.row("a").rollBack(start)
				f.row("z").rollBack(start)
				return true
			})

			request(ctx, t, f.client(client.Options{}))
		})
	}
}

// unreachablePrimary is the same story for a pessimistic lock.
func unreachablePrimary(t *testing.T, s *realStore) {
	holder := s.relay(t, client.Options{}).begin(t, pessimistic)
	lock(t, holder, "unreachable/primary")
	lock(t, holder, "unreachable/a")

	c := s.relay(t, client.Options{})
	c.hook = func(ctx context.Context, q *request) (*response, error) {
		if q.GetCheckTxnStatus() == nil {
			return s.call(ctx, q)
		}
		assert.NoError(t, holder.Rollback(t.Context()))
		return nil, errLost
	}

	tx := c.begin(t, pessimistic)
	lock(t, tx, "unreachable/a")
	require.NoError(t, tx.Rollback(t.Context()))
}

// The lock stays, and every status check takes longer than the client waits at first.
func TestASlowStatusCheckFinishes(t *testing.T) {
	t.Parallel()
	ctx, f := withTimeout(t), newFake(t, 1, encoded("m"))
	c := f.client(client.Options{})
	put(ctx, t, c, "z", "old")
	f.abandon("a", "a", "z")

	delayed := false
	f.setHooks(func(command any) *errorpb.Error {
		_, isCheck := command.(*kvrpcpb.CheckTxnStatusRequest)
		if isCheck && !delayed {
			delayed = true
			return &errorpb.Error{ServerIsBusy: &errorpb.ServerIsBusy{BackoffMs: 1000}}
		}
		delayed = false
		return nil
	}, nil)

	require.Equal(t, []string{"old"}, values(ctx, t, c, "z"))
}
