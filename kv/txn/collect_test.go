package txn_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
)

func batchesOf(rows int) func() int { return func() int { return rows } }

func TestCollectionKeepsWhatCanBeRead(t *testing.T) {
	keys := []string{"a", "a\x00", "abcdefgh", "b", "c"}
	rapid.Check(t, func(t *rapid.T) {
		h, safe := newHeap(t), uint64(0)
		h.split([]byte(rapid.SampledFrom(keys).Draw(t, "split")))
		write := func(t *rapid.T) {
			key := rapid.SampledFrom(keys).Draw(t, "key")
			for range rapid.SampledFrom([]int{1, 1, 2, 3, 30}).Draw(t, "steps") {
				if _, locked := h.open[key]; locked {
					h.end(key, rapid.IntRange(0, 3).Draw(t, "commit") > 0)
				} else {
					h.lock(key, rapid.SampledFrom([]percolator.Op{percolator.Put, percolator.Put, percolator.Delete, percolator.LockOnly}).Draw(t, "op"), rapid.Bool().Draw(t, "long"))
				}
			}
		}
		collect := func(t *rapid.T) {
			most := h.now
			for _, e := range h.open {
				most = min(most, e.start-1)
			}
			safe = rapid.Uint64Range(safe, most).Draw(t, "safe")
			left, next := rapid.IntRange(0, 20).Draw(t, "batches"), mvcc.Never
			busy := rapid.Bool().Draw(t, "writes between search and decision")
			o := txn.CollectOptions{Batch: batchesOf(rapid.IntRange(1, 6).Draw(t, "batch"))}
			if rapid.Bool().Draw(t, "direct") {
				o.Engine = h.engine
			}
			o.Pace = func(context.Context, int, int) error {
				if left--; left == 0 {
					return errCut
				}
				if busy && left > 0 {
					write(t)
				}
				return nil
			}
			rows, writes, deleted := h.rows(engine.Write, engine.Default), h.writes, 0
			for _, r := range h.regions {
				c, err := h.kv.Collect(context.Background(), refOf(r), safe, o)
				if err == errCut {
					return
				}
				require.NoError(t, err)
				next, deleted = min(next, c.Next), deleted+c.Deleted
			}
			require.Equal(t, h.needed(safe), h.rows(engine.Write, engine.Default), "rows that remain")
			if busy {
				return
			}
			require.Equal(t, rows-h.needed(safe), deleted)
			require.True(t, deleted > 0 || h.writes == writes, "a write without garbage")
			require.Greater(t, next, safe)
			require.Equal(t, h.needed(safe), h.needed(next-1), "there is garbage before %d", next)
			require.Equal(t, h.needed(safe) == h.needed(h.now), next == mvcc.Never, "next is %d", next)
		}
		t.Repeat(map[string]func(*rapid.T){"write": write, "write again": write, "collect": collect, "": func(*rapid.T) {
			for _, key := range keys {
				h.check(key)
			}
		}})
	})
}

// stepping is an engine whose iterators count deleted rows as steps, as those of Badger take them.
type stepping struct {
	engine.Engine
	h    *heap
	past engine.Snapshot // from before the deletions
}

func (e stepping) Snapshot() engine.Snapshot { return steppingView{e.Engine.Snapshot(), e} }

type steppingView struct {
	engine.Snapshot
	e stepping
}

func (v steppingView) Iterator(cf engine.CF, o engine.IterOptions) engine.Iterator {
	return &steppingIterator{v.Snapshot.Iterator(cf, o), v.e.past.Iterator(cf, o), v.e.h}
}

type steppingIterator struct {
	engine.Iterator
	past engine.Iterator
	h    *heap
}

func (it *steppingIterator) First() bool { return it.follow(it.Iterator.First(), it.past.First()) }
func (it *steppingIterator) Next() bool  { return it.follow(it.Iterator.Next(), it.past.Next()) }
func (it *steppingIterator) Seek(k []byte) bool {
	return it.follow(it.Iterator.Seek(k), it.past.Seek(k))
}
func (it *steppingIterator) Close() error { return errors.Join(it.Iterator.Close(), it.past.Close()) }

func (it *steppingIterator) SetBounds(lower, upper []byte) {
	it.Iterator.SetBounds(lower, upper)
	it.past.SetBounds(lower, upper)
}

func (it *steppingIterator) follow(live, past bool) bool {
	for it.h.steps++; past && (!live || !bytes.Equal(it.past.Key(), it.Key())); past = it.past.Next() {
		it.h.steps++
	}
	return live
}

func TestCollectionStepsOverDeletedRowsOnce(t *testing.T) {
	h := newHeap(t)
	for i := range 1000 {
		h.commit("hot", percolator.Put, true)
		h.lock("hot", percolator.Put, false)
		h.end("hot", false)
		h.commit(fmt.Sprint("gone", i), percolator.Delete, false)
	}
	h.commit("hot", percolator.Delete, false)
	rows, past := h.rows(engine.Write, engine.Default), h.engine.Snapshot()
	defer past.Close()
	h.beforeWrite = func(w *backend.Write) {
		require.LessOrEqual(t, w.Batch.Len(), 16+3)
		require.True(t, w.Needed && w.Term != 0 && w.Floor == h.now)
	}
	c, err := h.kv.Collect(t.Context(), h.one([]byte("hot")), h.now, txn.CollectOptions{Engine: stepping{h.engine, h, past}, Batch: batchesOf(16)})
	require.NoError(t, err)
	require.Equal(t, rows, c.Deleted)
	require.Zero(t, h.rows(engine.Write, engine.Default))
	require.Less(t, h.steps, 3*rows)
	require.GreaterOrEqual(t, h.steps, rows, "rows are read from the engine, where they are no load of the region")
}

func TestRolledBackTransactionStaysDeadAfterCollection(t *testing.T) {
	h := newHeap(t)
	h.lock("k", percolator.Put, false)
	late := percolator.Prewrite{Start: h.now, Primary: []byte("k"), TTL: 1, Mutations: []percolator.Mutation{{Key: []byte("k")}}}
	h.end("k", false)
	_, err := h.kv.Collect(t.Context(), h.one(late.Primary), late.Start, txn.CollectOptions{})
	require.NoError(t, err)
	require.Zero(t, h.rows(engine.Write, engine.Default))
	require.ErrorAs(t, h.prewrite(late), new(*percolator.TooOld))
}

// A recovery raises the floor of a region past a running transaction, which has given up its primary
// key "a" in that region. A resolver must not take that for a rollback of the other keys.
func TestAFloorDoesNotEndAPessimisticTransaction(t *testing.T) {
	o := newOne(t, txn.Options{})
	o.lock(20, "z")
	o.commit(20, 21, "z")
	o.lock(22, "z")
	o.commit(22, 23, "z")
	_, err := o.Collect(t.Context(), o.ref, 25, txn.CollectOptions{}) // only for the floor
	require.NoError(t, err)

	c := percolator.CheckStatus{Primary: []byte("a"), Start: 10, Now: percolator.Newest, Pessimistic: true, RollbackIfNotExist: true}
	require.Equal(t, percolator.Status{Action: percolator.LockNotExistDoNothing}, o.status(c))
}

// A resolver meets a lock and stalls. Meanwhile the transaction commits, and collection takes its
// version of the primary key, so the resolver is told that it was rolled back.
func TestLateResolverOfACollectedTransaction(t *testing.T) {
	o := newOne(t, txn.Options{})
	o.lock(10, "a", "b")
	o.commit(10, 11, "a", "b")
	o.lock(20, "a")
	o.commit(20, 21, "a")
	_, err := o.Collect(t.Context(), o.ref, 25, txn.CollectOptions{})
	require.NoError(t, err)
	status, err := o.CheckStatus(t.Context(), o.ref, percolator.CheckStatus{Primary: []byte("a"), Start: 10, Now: 30})
	require.NoError(t, err)
	require.NoError(t, o.ResolveLocks(t.Context(), o.ref, []txn.Resolution{{Start: 10, Commit: status.Commit}}, [][]byte{[]byte("a"), []byte("b")}))
	require.Equal(t, "a20 b10", o.scan(txn.Read{At: 30}, false))

	// Half of a committed transaction is still not undone.
	o.lock(40, "a", "b")
	o.commit(40, 41, "a")
	require.ErrorAs(t, o.ResolveLocks(t.Context(), o.ref, []txn.Resolution{{Start: 40}}, [][]byte{[]byte("a"), []byte("b")}), new(*percolator.Committed))
	require.Equal(t, "a40 b!40", o.scan(txn.Read{At: 50}, false))
}
