package storeconn

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/env"
)

// world is a pool with its clock. No test makes a call, so no connection uses the network.
type world struct {
	env.Env
	pool    *Pool
	now     time.Time
	lookups int
}

func newWorld(t *testing.T, redialPause time.Duration) *world {
	w := new(world)
	w.pool = New(Options{
		Dial: []grpc.DialOption{grpc.WithTransportCredentials(insecure.NewCredentials())},
		Resolve: func(context.Context, uint64) (string, error) {
			w.lookups++
			return "resolved", nil
		},
		RedialPause: redialPause,
		Env:         w,
	})
	t.Cleanup(w.pool.Close)
	return w
}

func (w *world) Now() time.Time { return w.now }

func (w *world) acquire(t *testing.T, store uint64) *Conn {
	c, err := w.pool.Acquire(t.Context(), store)
	require.NoError(t, err)
	return c
}

func closed(c *Conn) bool { return c.GetState() == connectivity.Shutdown }

func TestADroppedConnectionLastsUntilItsLastRelease(t *testing.T) {
	w := newWorld(t, 0)
	old := w.acquire(t, 1)
	require.Same(t, old, w.acquire(t, 1))
	old.Release(true)
	require.False(t, closed(old))

	fresh := w.acquire(t, 1)
	require.NotSame(t, old, fresh)
	fresh.Release(false)

	old.Release(true)
	require.True(t, closed(old))
	require.False(t, closed(fresh))
	require.Same(t, fresh, w.acquire(t, 1), "a late failure does not drop the new connection")
	require.Equal(t, 2, w.lookups)
}

func TestOnlyTheUnreachableStoreIsPaused(t *testing.T) {
	w := newWorld(t, time.Second)
	w.acquire(t, 1).Release(true)
	_, err := w.pool.Acquire(t.Context(), 1)
	require.ErrorIs(t, err, ErrPaused)
	w.acquire(t, 2)

	w.now = w.now.Add(time.Second)
	w.acquire(t, 1)
	require.Equal(t, 3, w.lookups)
}

func TestObsoleteConnectionsAreClosed(t *testing.T) {
	w := newWorld(t, 0)
	moves, leaves := w.acquire(t, 1), w.acquire(t, 2)
	moves.Release(false)
	leaves.Release(false)

	moved, err := w.pool.AcquireAt(1, "elsewhere")
	require.NoError(t, err)
	require.True(t, closed(moves))
	require.Equal(t, "passthrough:///elsewhere", moved.Target())

	w.pool.Retain(func(store uint64, _ string) bool { return store == 1 })
	require.True(t, closed(leaves))

	w.pool.Close()
	require.True(t, closed(moved), "although it is in use")
	moved.Release(true)
	_, err = w.pool.Acquire(t.Context(), 1)
	require.ErrorIs(t, err, ErrClosed)
	_, err = w.pool.AcquireAt(1, "elsewhere")
	require.ErrorIs(t, err, ErrClosed)
}

func TestAStoreIsUnreachableIfAnotherHasItsAddress(t *testing.T) {
	id := Identity{ClusterID: 7, StoreID: 1}
	require.NoError(t, id.Check(7, 1))
	require.True(t, Unreachable(id.Check(7, 2)))
	require.True(t, Unreachable(id.Check(8, 1)))
	require.True(t, Unreachable(id.Check(0, 1)))
	require.False(t, Unreachable(status.Error(codes.NotFound, "a response of the right store")))
}
