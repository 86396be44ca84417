package cluster_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// The next term knows when a store was heard last, and a store that lives costs hardly a
// write.
func TestTheNextTermKnowsWhenAStoreWasHeard(t *testing.T) {
	kv, world, ctx := storage.NewMemory(), env.NewVirtual(start, 1), t.Context()
	bootstrapped(t, kv)
	c, err := cluster.Load(ctx, options(kv, world))
	require.NoError(t, err)
	writes := 0
	kv.BeforeCommit(func(storage.Txn) error { writes++; return nil })
	var last time.Time
	for range 6 * 60 * 3 { // three hours
		world.Advance(10 * time.Second)
		last = world.Now()
		_, err := c.StoreHeartbeat(&pdpb.StoreStats{StoreId: 3})
		require.NoError(t, err)
		require.NoError(t, c.SaveHeartbeats(ctx))
	}
	require.Equal(t, 36, writes, "the first, and one in five minutes")
	for range 60 {
		world.Advance(time.Second)
		require.NoError(t, c.SaveHeartbeats(ctx))
	}
	require.Equal(t, 37, writes, "when it has fallen silent")
	s, err := load(t, kv).Store(3)
	require.NoError(t, err)
	require.Equal(t, last.UnixNano(), s.Meta.LastHeartbeat)
}

// Clients wait for the end of a term, and each write waits for the disks of a majority.
func TestATermEndsWithFewWrites(t *testing.T) {
	const stores = 100
	kv := storage.NewMemory()
	bootstrapped(t, kv)
	c := load(t, kv)
	for id := uint64(1); id <= stores; id++ {
		require.NoError(t, c.PutStore(t.Context(), store(id)))
		_, err := c.StoreHeartbeat(&pdpb.StoreStats{StoreId: id})
		require.NoError(t, err)
	}

	writes := 0
	kv.BeforeCommit(func(storage.Txn) error { writes++; return nil })
	ended, end := context.WithCancel(t.Context())
	end()
	c.Run(ended)
	require.Equal(t, 2, writes)

	next := load(t, kv).Stores()
	require.Len(t, next, stores)
	for _, s := range next {
		require.NotZero(t, s.Meta.LastHeartbeat, "store %d", s.Meta.Id)
	}
}

func TestALateSaveOfHeartbeatsUndoesNoRemoval(t *testing.T) {
	kv, ctx := storage.NewMemory(), t.Context()
	c := bootstrapped(t, kv)
	_, err := c.StoreHeartbeat(&pdpb.StoreStats{StoreId: 3})
	require.NoError(t, err)

	var abandoned storage.Txn
	kv.BeforeCommit(func(txn storage.Txn) error {
		abandoned = txn
		return errors.New("no response")
	})
	require.Error(t, c.SaveHeartbeats(ctx))
	kv.BeforeCommit(nil)

	require.NoError(t, c.Destroy(ctx, []uint64{3}))
	_, err = kv.Commit(ctx, abandoned)
	require.ErrorIs(t, err, storage.ErrConflict)
}
