package txn_test

import (
	"context"
	"fmt"
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/badgerdb"
	"github.com/flotillakv/flotilla/engine/pebbledb"
	"github.com/flotillakv/flotilla/kv/backend/local"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/kv/txn/memlock"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
)

// askedContext counts the calls of Err. An iterator of Badger makes one every few hundred rows,
// deleted or not.
type askedContext struct {
	context.Context
	asked uint64
}

func (c *askedContext) Err() error {
	c.asked++
	return c.Context.Err()
}

// overtaken is an engine that writes a batch after it has taken a view. An empty range that Badger
// learns during a scan then does not hold for the view of that scan.
type overtaken struct {
	engine.Engine
	t *testing.T
}

func (e overtaken) Snapshot() engine.Snapshot {
	view := e.Engine.Snapshot()
	_, err := e.Write(&engine.Batch{})
	require.NoError(e.t, err)
	return view
}

// An engine keeps deleted rows until it compacts them, and a seek steps over them until it finds
// a live row or reaches its bound.
func TestRequestsForKeysDoNotPassDeletedNeighbours(t *testing.T) {
	t.Run("badger", func(t *testing.T) {
		e, err := badgerdb.Open(t.TempDir(), badgerdb.Options{})
		require.NoError(t, err)
		ctx := &askedContext{Context: t.Context()}
		// Badger remembers a run of deleted rows, so only the first request that passes it is slow.
		testDeletedNeighbours(ctx, t, e, 1, func() uint64 { return ctx.asked })
	})
	t.Run("pebble", func(t *testing.T) {
		e, err := pebbledb.Open(t.TempDir(), pebbledb.Options{})
		require.NoError(t, err)
		testDeletedNeighbours(t.Context(), t, e, 3, func() uint64 {
			s := e.Stats()
			return s.CacheHits + s.CacheMisses // blocks read
		})
	})
}

func testDeletedNeighbours(ctx context.Context, t *testing.T, e engine.Engine, attempts int, work func() uint64) {
	defer func() { require.NoError(t, e.Close()) }()
	const deleted = 30_000
	name := func(i int) string { return fmt.Sprintf("queue/%08d", i) }
	var w mvcc.Writes
	for i := range deleted {
		w.CommitUnlocked(mvcc.EncodeKey([]byte(name(i))), mvcc.Lock{Kind: mvcc.Put, Start: 1, Value: make([]byte, 50)}, mvcc.Front{}, 2)
	}
	_, err := e.Write(&w.Batch)
	require.NoError(t, err)
	defer e.Snapshot().Close() // no compaction may drop the rows
	var deletions engine.Batch
	for _, op := range w.Ops() {
		deletions.Delete(op.CF, op.Key)
	}
	_, err = e.Write(&deletions)
	require.NoError(t, err)
	require.NoError(t, e.Flush(ctx))

	locks, r := memlock.NewTable(1000), local.WholeRange(1, 2, 3)
	require.NoError(t, locks.Load(e))
	kv, ref := txn.New(local.New(engine.Follow(e, engine.Lock, locks), r, 3), txn.Options{Locks: locks}), refOf(r)

	// Every attempt has a new transaction, and new keys at both ends of the deleted rows. The
	// least of several attempts leaves out what a compaction reads meanwhile.
	var start uint64
	var keys [][]byte
	var p percolator.Prewrite
	cost := func(prepare, request func() error) uint64 {
		least := uint64(math.MaxUint64)
		for range attempts {
			start += 10
			p = write(start, name(int(start)), name(deleted-int(start)))
			keys = keysOf(p)
			if prepare != nil {
				require.NoError(t, prepare())
			}
			before := work()
			require.NoError(t, request())
			least = min(least, work()-before)
		}
		return least
	}

	prewrite := func() error { return errOf(kv.Prewrite(ctx, ref, p)) }
	costs := map[string]uint64{}
	for _, c := range []struct {
		name             string
		prepare, request func() error
	}{
		{"get", nil, func() error {
			_, _, err := kv.Get(ctx, ref, txn.Read{At: start}, keys[0])
			return err
		}},
		{"batch get", nil, func() error {
			_, err := kv.BatchGet(ctx, ref, txn.Read{At: start}, [][]byte{keys[1], keys[0], keys[1]})
			return err
		}},
		{"prewrite", nil, prewrite},
		{"rollback", nil, func() error { return kv.Rollback(ctx, ref, start, keys) }},
		{"check of secondaries", nil, func() error {
			_, err := kv.CheckSecondaries(ctx, ref, start, keys)
			return err
		}},
		{"check of the status", nil, func() error {
			_, err := kv.CheckStatus(ctx, ref, percolator.CheckStatus{Primary: keys[0], Start: start, RollbackIfNotExist: true})
			return err
		}},
		{"commit", func() error {
			for i := range p.Mutations {
				p.Mutations[i].Op, p.Mutations[i].Value = percolator.LockOnly, nil // its commit reads the front row
			}
			return prewrite()
		}, func() error { return errOf(kv.Commit(ctx, ref, start, start+1, keys)) }},
		{"resolution", prewrite, func() error { return kv.ResolveLocks(ctx, ref, []txn.Resolution{{Start: start}}, nil) }},
	} {
		costs[c.name] = cost(c.prepare, c.request)
	}
	scanner := txn.New(local.New(overtaken{e, t}, r, 3), txn.Options{Locks: locks})
	scan := cost(nil, func() error {
		_, err := scanner.Scan(ctx, ref, txn.Read{At: start}, txn.Scan{Limit: 1})
		return err
	})
	require.Greater(t, scan, uint64(100), "a scan passes all deleted rows, and the counter shows it")
	for name, got := range costs {
		if got > scan/5 {
			t.Errorf("%s: %d units of work, and a scan over all deleted rows takes %d", name, got, scan)
		}
	}
}
