package badgerdb_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/badgerdb"
	"github.com/flotillakv/flotilla/internal/testkit/testlength"
)

// deletedRows returns an engine with n deleted rows between the rows a and z.
func deletedRows(t *testing.T, n int) engine.Engine {
	e := open(t, t.TempDir(), badgerdb.Options{})
	t.Cleanup(func() { require.NoError(t, e.Close()) })
	var put, remove engine.Batch
	put.Put(engine.Raw, []byte("a"), []byte("first"))
	put.Put(engine.Raw, []byte("z"), []byte("last"))
	for i := range n {
		key := fmt.Appendf(nil, "m%06d", i)
		put.Put(engine.Raw, key, nil)
		remove.Delete(engine.Raw, key)
	}
	for _, b := range []*engine.Batch{&put, &remove} {
		_, err := e.Write(b)
		require.NoError(t, err)
	}
	return e
}

func TestIterationOverDeletedRowsCanBeStopped(t *testing.T) {
	view := deletedRows(t, 10_000).Snapshot()
	defer view.Close()
	for _, reverse := range []bool{false, true} {
		ctx, cancel := context.WithCancel(t.Context())
		asked := 0
		it := view.Iterator(engine.Raw, engine.IterOptions{Reverse: reverse, Stop: func() error {
			if asked++; asked == 2 {
				cancel() // the client goes
			}
			return ctx.Err()
		}})
		require.True(t, it.First())
		require.False(t, it.Next())
		require.ErrorIs(t, it.Err(), context.Canceled)
		require.Equal(t, 2, asked)
		require.NoError(t, it.Close())
	}
}

func TestIterationEndsAtItsBounds(t *testing.T) {
	view := deletedRows(t, 10_000).Snapshot()
	defer view.Close()
	for _, o := range []engine.IterOptions{
		{Lower: []byte("b"), Upper: []byte("m000010")},
		{Lower: []byte("m009990"), Upper: []byte("y"), Reverse: true},
	} {
		asked := 0
		o.Stop = func() error {
			if asked++; asked == 1 {
				return nil
			}
			return errors.New("it walks on beyond its bounds")
		}
		it := view.Iterator(engine.Raw, o)
		require.False(t, it.First())
		require.NoError(t, it.Err())
		require.NoError(t, it.Close())
	}
}

// A range that DeleteRange has emptied costs no steps, until somebody puts rows there, and
// never hides one.
func TestAnEmptiedRangeIsLeftAtOnce(t *testing.T) {
	const rows = 20_000
	e := open(t, t.TempDir(), badgerdb.Options{})
	defer func() { require.NoError(t, e.Close()) }()
	write := func(keys ...string) {
		var b engine.Batch
		for _, key := range keys {
			b.Put(engine.Raw, []byte(key), nil)
		}
		_, err := e.Write(&b)
		require.NoError(t, err)
	}
	keys := []string{"a", "z"}
	for i := range rows {
		keys = append(keys, fmt.Sprintf("m%06d", i))
	}
	write(keys...)
	before := e.Snapshot()
	defer before.Close()
	_, err := e.DeleteRange(engine.Raw, []byte("m"), []byte("n"))
	require.NoError(t, err)

	walk := func(view engine.Snapshot, reverse bool) (found []string, asked int) {
		it := view.Iterator(engine.Raw, engine.IterOptions{Reverse: reverse, Stop: func() error { asked++; return nil }})
		defer func() { require.NoError(t, it.Close()) }()
		for ok := it.First(); ok; ok = it.Next() {
			found = append(found, string(it.Key()))
		}
		require.NoError(t, it.Err())
		return found, asked
	}
	requireWalks := func(want ...string) {
		t.Helper()
		view := e.Snapshot()
		defer view.Close()
		found, asked := walk(view, false)
		require.Equal(t, want, found)
		require.Equal(t, 1, asked, "so many hundred steps")
		slices.Reverse(want)
		found, asked = walk(view, true)
		require.Equal(t, want, found)
		require.Equal(t, 1, asked, "so many hundred steps")
	}
	requireWalks("a", "z")
	write("m010000")
	requireWalks("a", "m010000", "z")
	write("m010000x", "m010001") // it was deleted, and is back
	requireWalks("a", "m010000", "m010000x", "m010001", "z")
	found, _ := walk(before, false)
	require.Len(t, found, rows+2, "a view from before has them all")
}

// What an iteration finds while ranges are emptied and filled is what Get finds in the same
// view, which knows nothing of emptied ranges.
func TestEmptiedRangesHideNothing(t *testing.T) {
	testlength.SkipIfShort(t)
	const keys = 40
	e := open(t, t.TempDir(), badgerdb.Options{})
	defer func() { require.NoError(t, e.Close()) }()
	key := func(n int) []byte { return fmt.Appendf(nil, "%02d", n) }
	turns := make(chan struct{}, 30) // of the writers: a long history would only make reading slow
	var writers sync.WaitGroup
	for seed := range 3 {
		writers.Go(func() {
			r := rand.New(rand.NewPCG(1, uint64(seed)))
			for range turns {
				var b engine.Batch
				for range r.IntN(4) {
					b.Put(engine.Raw, key(r.IntN(keys)), nil)
				}
				_, err := e.Write(&b)
				if err == nil && r.IntN(3) == 0 {
					from := r.IntN(keys)
					_, err = e.DeleteRange(engine.Raw, key(from), key(from+r.IntN(keys-from+1)))
				}
				if err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	defer writers.Wait()
	defer close(turns)
	for range 200 {
		for range cap(turns) / 2 {
			turns <- struct{}{}
		}
		view := e.Snapshot()
		var want []string
		for n := range keys {
			_, found, err := view.Get(engine.Raw, key(n))
			require.NoError(t, err)
			if found {
				want = append(want, string(key(n)))
			}
		}
		for _, reverse := range []bool{false, true} {
			var found []string
			it := view.Iterator(engine.Raw, engine.IterOptions{Reverse: reverse})
			for ok := it.First(); ok; ok = it.Next() {
				found = append(found, string(it.Key()))
			}
			require.NoError(t, it.Err())
			require.NoError(t, it.Close())
			if reverse {
				slices.Reverse(found)
			}
			require.Equal(t, want, found)
		}
		view.Close()
	}
}
