package txn_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// Every commit leaves a deleted lock in the engine, and an iterator would step over all of them.
// So reads do not look at the lock family while no key is locked.
func TestReadsDoNotPassDeletedLocks(t *testing.T) {
	ctx, s := t.Context(), &lockCounter{store: newStore(t, 1000)}
	kv, ref := txn.New(s, txn.Options{Locks: s.locks}), s.one([]byte("a"))
	for i := range uint64(100) {
		key := fmt.Sprint(i % 10)
		require.NoError(t, errOf(kv.Prewrite(ctx, ref, write(10+2*i, key))))
		_, err := kv.Commit(ctx, ref, 10+2*i, 11+2*i, [][]byte{[]byte(key)})
		require.NoError(t, err)
	}
	require.Zero(t, s.looks, "commits find their locks in memory")
	for _, reverse := range []bool{false, true} {
		pairs, err := kv.Scan(ctx, ref, txn.Read{At: 1000}, txn.Scan{Limit: 100, Reverse: reverse})
		require.NoError(t, err)
		require.Len(t, pairs, 10)
	}
	_, found, err := kv.Get(ctx, ref, txn.Read{At: 1000}, []byte("7"))
	require.NoError(t, err)
	require.True(t, found)
	require.Zero(t, s.looks)
	_, err = kv.History(ctx, ref, []byte("7"))
	require.NoError(t, err)
	require.NotZero(t, s.looks, "the counter works")
}

// lockCounter counts how often the views of a store are asked for the lock family.
type lockCounter struct {
	*store
	looks int
}

func (c *lockCounter) Snapshot(ctx context.Context, ref region.Ref, o backend.Read) (backend.Snapshot, error) {
	view, err := c.store.Snapshot(ctx, ref, o)
	return countedView{view, c}, err
}

func (c *lockCounter) count(cf engine.CF) {
	if cf == engine.Lock {
		c.looks++
	}
}

type countedView struct {
	backend.Snapshot
	counter *lockCounter
}

func (v countedView) Get(cf engine.CF, key []byte) ([]byte, bool, error) {
	v.counter.count(cf)
	return v.Snapshot.Get(cf, key)
}

func (v countedView) Iterator(cf engine.CF, o engine.IterOptions) engine.Iterator {
	v.counter.count(cf)
	return v.Snapshot.Iterator(cf, o)
}
