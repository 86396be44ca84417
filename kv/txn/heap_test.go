package txn_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// heap is a store with a history of transactions on one key each, and its own record of them.
type heap struct {
	*store
	t      require.TestingT
	kv     *txn.KV
	now    uint64
	ends   map[string][]deed // of each key, the oldest first
	open   map[string]deed   // locks
	writes int
	steps  int // of iterators, deleted rows included

	beforeWrite func(*backend.Write) // may be nil
}

// deed is what one transaction has done to a key.
type deed struct {
	op            percolator.Op
	start, commit uint64 // commit is 0 after a rollback
	value         []byte
}

func newHeap(t require.TestingT) *heap {
	h := &heap{store: newStore(t, 100), t: t, ends: map[string][]deed{}, open: map[string]deed{}}
	h.kv = txn.New(h, txn.Options{Locks: h.locks})
	return h
}

func (h *heap) Write(ctx context.Context, ref region.Ref, w *backend.Write) error {
	if h.beforeWrite != nil {
		h.beforeWrite(w)
	}
	h.writes++
	return h.store.Write(ctx, ref, w)
}

func (h *heap) Submit(ref region.Ref, w *backend.Write, done func(error)) {
	done(h.Write(context.Background(), ref, w))
}

func (h *heap) tick() uint64 { h.now++; return h.now }

// lock prewrites a key, with a long value if asked.
func (h *heap) lock(key string, op percolator.Op, long bool) {
	e := deed{op: op, start: h.tick()}
	if op == percolator.Put {
		if e.value = fmt.Append(nil, e.start); long {
			e.value = append(e.value, make([]byte, mvcc.ValueInline)...)
		}
	}
	p := percolator.Prewrite{Start: e.start, Primary: []byte(key), TTL: 1, Mutations: []percolator.Mutation{{Op: op, Key: []byte(key), Value: e.value}}}
	require.NoError(h.t, h.prewrite(p))
	h.open[key] = e
}

func (h *heap) prewrite(p percolator.Prewrite) error {
	_, err := h.kv.Prewrite(context.Background(), h.one(p.Primary), p)
	return err
}

// end commits or rolls back the lock of a key.
func (h *heap) end(key string, commit bool) {
	e, keys, err := h.open[key], [][]byte{[]byte(key)}, error(nil)
	if commit {
		e.commit, err = h.kv.Commit(context.Background(), h.one(keys[0]), e.start, h.tick(), keys)
	} else {
		err = h.kv.Rollback(context.Background(), h.one(keys[0]), e.start, keys)
	}
	require.NoError(h.t, err)
	delete(h.open, key)
	h.ends[key] = append(h.ends[key], e)
}

func (h *heap) commit(key string, op percolator.Op, long bool) {
	h.lock(key, op, long)
	h.end(key, true)
}

func (e deed) isVersion() bool { return e.commit != 0 && e.op != percolator.LockOnly }

// visible returns the version that a read at a time sees; the zero value if there is none.
func (h *heap) visible(key string, at uint64) (v deed) {
	for _, e := range h.ends[key] {
		if e.isVersion() && e.commit <= at {
			v = e
		}
	}
	return v
}

// needed returns how many rows of the write and default families a collection at safe must leave.
func (h *heap) needed(safe uint64) (rows int) {
	for key, ends := range h.ends {
		front := 0
		for _, e := range ends {
			switch later := max(e.start, e.commit) > safe; {
			case e.isVersion() && (later || e.op == percolator.Put && e.commit == h.visible(key, safe).commit):
				rows += 1 + len(e.value)/mvcc.ValueInline
			case !e.isVersion() && later:
				rows, front = rows+1, 1
			}
		}
		rows += front
	}
	for _, e := range h.open {
		rows += len(e.value) / mvcc.ValueInline
	}
	return rows
}

// rows counts the rows of some families.
func (h *heap) rows(families ...engine.CF) (n int) {
	view := h.engine.Snapshot()
	defer view.Close()
	for _, cf := range families {
		it := view.Iterator(cf, engine.IterOptions{})
		for ok := it.First(); ok; ok = it.Next() {
			n++
		}
		require.NoError(h.t, it.Close())
	}
	return n
}

// scrub follows every pointer of a key to its long value.
func (h *heap) scrub(key string) {
	view := h.engine.Snapshot()
	defer view.Close()
	stored := mvcc.EncodeKey([]byte(key))
	history, err := mvcc.HistoryOf(view, stored, 1<<30)
	require.NoError(h.t, err, key)
	if history.Lock != nil {
		_, err := mvcc.NewReader(view, stored, stored).LockedValue(stored, *history.Lock)
		require.NoError(h.t, err, key)
	}
}

// check compares every read from the floor on, and every outcome after it, with the record.
func (h *heap) check(key string) {
	h.scrub(key)
	view, err := h.local[h.one([]byte(key)).Region].Snapshot(context.Background(), h.one([]byte(key)), backend.Read{})
	require.NoError(h.t, err)
	defer view.Close()
	stored := mvcc.EncodeKey([]byte(key))
	r := mvcc.NewReader(view, stored, stored)
	defer r.Close()
	for at := view.Floor(); at <= h.now; at++ {
		var got []byte
		v, found, err := r.Version(stored, at)
		if found && v.Kind == mvcc.Put {
			got, err = r.Value(stored, v)
		}
		if want := h.visible(key, at).value; err != nil || !bytes.Equal(want, got) {
			require.Fail(h.t, "a read has changed", "%s at %d, floor %d: %.8q, want %.8q: %v", key, at, view.Floor(), got, want, err)
		}
	}
	for _, e := range h.ends[key] {
		if max(e.start, e.commit) > view.Floor() {
			got, err := r.End(stored, e.start)
			require.NoError(h.t, err)
			require.Equal(h.t, mvcc.End{Commit: e.commit, RolledBack: e.commit == 0}, got, "%s of %d", key, e.start)
		}
	}
}

var errCut = errors.New("cut short")
