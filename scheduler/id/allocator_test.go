package id_test

import (
	"context"
	"errors"
	"math"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/scheduler/id"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

func open(t *testing.T, kv storage.KV) *id.Allocator {
	t.Helper()
	a, err := id.New(t.Context(), kv)
	require.NoError(t, err)
	return a
}

func TestIdsAreNeverGivenTwice(t *testing.T) {
	kv := storage.NewMemory()
	var mu sync.Mutex
	given := make(map[uint64]bool)
	last := uint64(0)
	for range 3 { // terms
		a := open(t, kv)
		var all sync.WaitGroup
		for range 4 {
			all.Go(func() {
				for n := range uint32(300) {
					count := n%7 + 1
					first, err := a.Alloc(context.Background(), count)
					if err != nil {
						t.Error(err)
						return
					}
					mu.Lock()
					for i := range uint64(count) {
						if given[first+i] || first <= last {
							t.Errorf("id %d was given before", first+i)
						}
						given[first+i] = true
					}
					mu.Unlock()
				}
			})
		}
		all.Wait()
		for g := range given {
			last = max(last, g)
		}
	}
}

func TestFirstIdIsOne(t *testing.T) {
	a := open(t, storage.NewMemory())
	require.False(t, a.Issued(1))
	first, err := a.Alloc(t.Context(), 2)
	require.NoError(t, err)
	require.Equal(t, uint64(1), first)
	require.True(t, a.Issued(2))
	require.False(t, a.Issued(3))
	require.False(t, a.Issued(0))
}

func TestFailedWriteGivesNothingAndTheNextTryGoesOn(t *testing.T) {
	kv := storage.NewMemory()
	a := open(t, kv)
	broken := errors.New("no quorum")
	kv.BeforeCommit(func(storage.Txn) error { return broken })
	_, err := a.Alloc(t.Context(), 1)
	require.ErrorIs(t, err, broken)

	// The write whose outcome was open arrives after all.
	kv.BeforeCommit(nil)
	_, err = kv.Commit(t.Context(), storage.Txn{Then: []storage.Op{storage.Put(storage.IDPath, storage.EncodeNumber(1000))}})
	require.NoError(t, err)
	first, err := a.Alloc(t.Context(), 1)
	require.NoError(t, err)
	require.Equal(t, uint64(1), first)
	require.Equal(t, uint64(1001), next(t, open(t, kv)))
}

func next(t *testing.T, a *id.Allocator) uint64 {
	t.Helper()
	first, err := a.Alloc(t.Context(), 1)
	require.NoError(t, err)
	return first
}

func TestDeposedAllocatorGivesOnlyWhatItHolds(t *testing.T) {
	kv := storage.NewMemory()
	revision, err := kv.Commit(t.Context(), storage.Txn{Then: []storage.Op{storage.Put(storage.LeaderPath, nil)}})
	require.NoError(t, err)
	old := open(t, storage.Guarded(kv, storage.Cond{Key: storage.LeaderPath, Revision: revision}))
	require.Equal(t, uint64(1), next(t, old))
	_, err = kv.Commit(t.Context(), storage.Txn{Then: []storage.Op{storage.Put(storage.LeaderPath, nil)}})
	require.NoError(t, err)
	successor := open(t, kv)
	require.Equal(t, uint64(1001), next(t, successor))
	_, err = old.Alloc(t.Context(), 1000)
	require.ErrorIs(t, err, storage.ErrGuardLost)
}

func TestCountsAtTheEdges(t *testing.T) {
	kv := storage.NewMemory()
	a := open(t, kv)
	_, err := a.Alloc(t.Context(), 0)
	require.ErrorIs(t, err, id.ErrNoCount)
	first, err := a.Alloc(t.Context(), math.MaxUint32)
	require.NoError(t, err)
	require.Equal(t, uint64(1), first)
	require.Equal(t, uint64(math.MaxUint32)+1, next(t, a))

	_, err = kv.Commit(t.Context(), storage.Txn{Then: []storage.Op{storage.Put(storage.IDPath, storage.EncodeNumber(math.MaxUint64-10))}})
	require.NoError(t, err)
	_, err = open(t, kv).Alloc(t.Context(), 1)
	require.ErrorIs(t, err, id.ErrExhausted)
}

// slowReads calls before at each read.
type slowReads struct {
	storage.KV
	before func()
}

func (kv *slowReads) Get(ctx context.Context, key string) (*storage.Item, error) {
	kv.before()
	return kv.KV.Get(ctx, key)
}

// A write whose answer was lost makes the next one read the bound again. By then the bound may be
// a successor's.
func TestAllocatorDoesNotTakeItsSuccessorsBlockForItsOwn(t *testing.T) {
	kv := storage.NewMemory()
	put := func(path string, value []byte) int64 {
		revision, err := kv.Commit(t.Context(), storage.Txn{Then: []storage.Op{storage.Put(path, value)}})
		require.NoError(t, err)
		return revision
	}
	slow := &slowReads{storage.Guarded(kv, storage.Cond{Key: storage.LeaderPath, Revision: put(storage.LeaderPath, nil)}), func() {}}
	old := open(t, slow)
	put(storage.IDPath, storage.EncodeNumber(1000)) // its unanswered write
	slow.before = func() {
		put(storage.LeaderPath, nil)
		require.Equal(t, uint64(1001), next(t, open(t, kv)))
	}
	_, err := old.Alloc(t.Context(), 1001)
	require.ErrorIs(t, err, storage.ErrGuardLost)
}
