package txn_test

import (
	"bytes"
	"context"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// Other transactions run between any two steps of the deletion, and the deletion may stop there.
func TestDeleteRangeLeavesNoPointerWithoutItsValue(t *testing.T) {
	inside, outside := []string{"b", "b\x00", "c"}, []string{"a", "d"}
	keys := slices.Concat(inside, outside)
	rapid.Check(t, func(t *rapid.T) {
		h := newHeap(t)
		ref := h.one([]byte("b"))
		write := func() {
			key := rapid.SampledFrom(keys).Draw(t, "key")
			history, err := h.kv.History(t.Context(), ref, []byte(key))
			require.NoError(t, err)
			if history.Lock != nil {
				h.end(key, rapid.IntRange(0, 3).Draw(t, "commit") > 0)
			} else {
				h.lock(key, rapid.SampledFrom([]percolator.Op{percolator.Put, percolator.Put, percolator.Delete, percolator.LockOnly}).Draw(t, "op"), true)
			}
		}
		for range rapid.IntRange(0, 30).Draw(t, "before") {
			write()
		}
		old, left := h.now, rapid.IntRange(0, 12).Draw(t, "views")
		// The deleter has latches of its own, so no write may come between a view and its batch.
		between := func() {
			for range rapid.IntRange(0, 4).Draw(t, "meanwhile") {
				write()
			}
		}
		deleter := txn.New(interrupted{h, func() error {
			for _, key := range keys {
				h.scrub(key)
			}
			if left--; left == 0 {
				return errCut
			}
			between()
			return nil
		}}, txn.Options{Locks: h.locks})
		for deleter.DeleteRange(t.Context(), ref, []byte("b"), []byte("d")) == errCut {
		}
		for _, key := range inside {
			h.scrub(key)
			history, err := h.kv.History(t.Context(), ref, []byte(key))
			require.NoError(t, err)
			require.True(t, history.Lock == nil || history.Lock.Start > old, "an old lock of %q", key)
			for _, v := range history.Versions {
				require.Greater(t, v.Commit, old, "an old version of %q", key)
			}
		}
		require.NoError(t, h.kv.DeleteRange(t.Context(), ref, []byte("b"), []byte("d")))
		for _, key := range inside {
			delete(h.ends, key)
			delete(h.open, key)
		}
		require.Equal(t, h.needed(0), h.rows(engine.Write, engine.Default))
		require.Equal(t, len(h.open), h.rows(engine.Lock))
		require.Equal(t, len(h.open), h.locks.View().Len())
		for _, key := range outside {
			h.check(key)
		}
	})
}

// A commit that has read its lock holds the latch until it is applied. Were the range deleted
// meanwhile, the commit would add a version whose long value is gone.
func TestDeleteRangeWaitsForACommitInFlight(t *testing.T) {
	h := newHeap(t)
	h.lock("b", percolator.Put, true)
	ref, kv := h.one([]byte("b")), h.store.kv()
	h.hold = true
	leaves := func(do func(context.Context) error) {
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		defer cancel()
		require.Error(t, do(ctx))
	}
	for len(h.held) == 0 {
		leaves(func(ctx context.Context) error {
			_, err := kv.Commit(ctx, ref, h.now, h.now+1, [][]byte{[]byte("b")})
			return err
		})
	}
	h.hold = false
	leaves(func(ctx context.Context) error { return kv.DeleteRange(ctx, ref, nil, nil) })
	h.held[0]()
	h.scrub("b")
	require.NoError(t, kv.DeleteRange(t.Context(), ref, nil, nil))
	require.Zero(t, h.rows(engine.Write, engine.Default, engine.Lock))
}

// interrupted is a backend that calls a function before each view and each write of ranges.
type interrupted struct {
	*heap
	before func() error
}

func (b interrupted) Snapshot(ctx context.Context, ref region.Ref, o backend.Read) (backend.Snapshot, error) {
	if err := b.before(); err != nil {
		return nil, err
	}
	return b.heap.Snapshot(ctx, ref, o)
}

func (b interrupted) Write(ctx context.Context, ref region.Ref, w *backend.Write) error {
	if err := b.before(); err != nil {
		return err
	}
	return b.heap.Write(ctx, ref, w)
}

func TestDeleteRangeRefusesBadBounds(t *testing.T) {
	h := newHeap(t)
	h.commit("c", percolator.Put, false)
	h.split([]byte("b"))
	h.split([]byte("d"))
	ref := h.one([]byte("c"))
	for _, outside := range [][2]string{{"", "d"}, {"a", "d"}, {"b", "e"}, {"b", ""}} {
		require.ErrorAs(t, h.kv.DeleteRange(t.Context(), ref, []byte(outside[0]), []byte(outside[1])), new(*region.KeyNotInRegion), outside)
	}
	require.ErrorContains(t, h.kv.DeleteRange(t.Context(), ref, []byte("cc"), []byte("c")), "ends before")
	require.ErrorContains(t, h.kv.DeleteRange(t.Context(), ref, []byte("c"), bytes.Repeat([]byte("c"), 17_000)), "longer than")
	require.NoError(t, h.kv.CheckRange(t.Context(), ref, []byte("c"), bytes.Repeat([]byte("c"), 14_000)), "a region may end at such a key")
	require.NoError(t, h.kv.DeleteRange(t.Context(), ref, []byte("c"), []byte("c")))
	require.NoError(t, h.kv.CheckRange(t.Context(), ref, []byte("b"), []byte("d")))
	h.check("c")
}
