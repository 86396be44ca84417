package memlock

import (
	"bytes"
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/memdb"
	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/kv/mvcc"
)

// stored returns the locks that the engine has in [from, to).
func stored(t require.TestingT, e engine.Engine, from, to []byte) []Lock {
	view := e.Snapshot()
	defer view.Close()
	it := view.Iterator(engine.Lock, engine.IterOptions{Lower: from, Upper: to})
	defer it.Close()
	var found []Lock
	for ok := it.First(); ok; ok = it.Next() {
		value, err := it.Value()
		require.NoError(t, err)
		row, err := mvcc.DecodeLock(it.Key(), value)
		require.NoError(t, err)
		found = append(found, Lock{Key: bytes.Clone(it.Key()), Start: row.Start, MinCommit: row.MinCommit, Kind: row.Kind, row: bytes.Clone(value)})
	}
	require.NoError(t, it.Err())
	return found
}

func collect(scan func(visit func(Lock) bool)) []Lock {
	var found []Lock
	scan(func(l Lock) bool {
		found = append(found, l)
		return true
	})
	return found
}

// requireSame compares all that a view says about [from, to) with the locks that are there.
func requireSame(t require.TestingT, want []Lock, v View, from, to []byte) {
	require.Equal(t, want, collect(func(visit func(Lock) bool) { v.Scan(from, to, false, visit) }))
	backwards := collect(func(visit func(Lock) bool) { v.Scan(from, to, true, visit) })
	slices.Reverse(backwards)
	require.Equal(t, want, backwards)

	byStart := map[uint64][]Lock{}
	for _, l := range want {
		got, found := v.Get(l.Key)
		require.True(t, found)
		require.Equal(t, l, got)
		byStart[l.Start] = append(byStart[l.Start], l)
	}
	oldest, found := v.Oldest(from, to)
	prewritten := func(l Lock) bool { return l.Kind != mvcc.Pessimistic }
	require.Equal(t, slices.ContainsFunc(want, prewritten), found)
	for start := range uint64(starts) {
		require.Equal(t, byStart[start], collect(func(visit func(Lock) bool) { v.OfTransaction(start, from, to, visit) }))
		if slices.ContainsFunc(byStart[start], prewritten) {
			require.LessOrEqual(t, oldest, start)
		}
	}
	if found {
		require.True(t, slices.ContainsFunc(byStart[oldest], prewritten))
	}
}

const starts = 5 // transactions of a test begin below it

// The regions of a store write to the engine and to the table in their own time. Whatever
// the table says that it knows is what the engine holds.
func TestTableEqualsEngine(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		e := memdb.New(memdb.Options{})
		defer func() { require.NoError(rt, e.Close()) }()
		limit := rapid.SampledFrom([]int{0, 1, 2, 5, 12, 1000}).Draw(rt, "limit")
		table := NewTable(limit)
		require.False(rt, table.View().Complete(nil, nil), "nothing has been read yet")

		regions := []string{"a", "b", "c"}
		keysOf := func(regions ...string) *rapid.Generator[[]byte] {
			return rapid.Custom(func(rt *rapid.T) []byte {
				rest := rapid.StringOfN(rapid.RuneFrom([]rune("xyz")), 0, 3, -1).Draw(rt, "rest")
				return []byte(rapid.SampledFrom(regions).Draw(rt, "region") + rest)
			})
		}
		keys := keysOf(regions...)
		bounds := rapid.OneOf(keys, rapid.Just([]byte(nil)))
		batch := func(rt *rapid.T, keys *rapid.Generator[[]byte]) []engine.Op {
			w := new(mvcc.Writes)
			for range rapid.IntRange(1, 6).Draw(rt, "ops") {
				key := keys.Draw(rt, "key")
				switch rapid.IntRange(0, 3).Draw(rt, "what") {
				case 0:
					w.Delete(engine.Lock, key)
				case 1:
					w.Put(engine.Write, key, []byte("no lock"))
				case 2:
					w.Lock(key, mvcc.Lock{Kind: mvcc.Pessimistic, Start: rapid.Uint64Range(0, starts-1).Draw(rt, "start")})
				default:
					w.Lock(key, mvcc.Lock{Kind: mvcc.Put, Start: rapid.Uint64Range(0, starts-1).Draw(rt, "start"),
						MinCommit: rapid.Uint64Range(0, 9).Draw(rt, "min commit"), Value: []byte("value")})
				}
			}
			_, err := e.Write(&w.Batch)
			require.NoError(rt, err)
			return w.Ops()
		}
		batch(rt, keys)
		require.NoError(rt, table.Load(e))

		late := map[string][][]engine.Op{} // of each region: in the engine, not yet in the table
		var kept View
		var keptLocks []Lock
		rt.Repeat(map[string]func(*rapid.T){
			"write": func(rt *rapid.T) {
				region := rapid.SampledFrom(regions).Draw(rt, "region")
				if len(late[region]) > 0 {
					return // apply writes the next batch after the table has the one before
				}
				late[region] = append(late[region], batch(rt, keysOf(region)))
			},
			"apply": func(rt *rapid.T) {
				region := rapid.SampledFrom(regions).Draw(rt, "region")
				for _, ops := range late[region] {
					table.Applied(ops)
					table.Applied(ops)
					for _, op := range ops {
						clear(op.Key) // memory of the log entry
						clear(op.Value)
					}
				}
				delete(late, region)
			},
			"replace": func(rt *rapid.T) {
				region := rapid.SampledFrom(regions).Draw(rt, "region")
				from, to := []byte(region), []byte{region[0] + 1}
				_, err := e.DeleteRange(engine.Lock, from, to)
				require.NoError(rt, err)
				batch(rt, keysOf(region))
				delete(late, region)
				require.NoError(rt, table.Replaced(from, to))
			},
			"keep": func(rt *rapid.T) {
				kept = table.View()
				keptLocks = collect(func(visit func(Lock) bool) { kept.Scan(nil, nil, false, visit) })
			},
			"": func(rt *rapid.T) {
				v := table.View()
				all := stored(rt, e, nil, nil)
				if limit == 1000 {
					require.True(rt, v.Complete(nil, nil))
					require.True(rt, table.Lacks([]byte("d")))
				}
				require.LessOrEqual(rt, v.locks.byKey.Len(), limit)
				if v.locks.byStart != nil {
					require.Equal(rt, v.locks.byKey.Len(), v.locks.byStart.Len())
				}
				if kept.locks != nil {
					require.Equal(rt, keptLocks, collect(func(visit func(Lock) bool) { kept.Scan(nil, nil, false, visit) }))
				}
				for _, region := range regions {
					if len(late[region]) > 0 {
						continue
					}
					from, to := []byte(region), []byte{region[0] + 1}
					if v.Complete(from, to) {
						requireSame(rt, stored(rt, e, from, to), v, from, to)
					}
					for _, l := range all {
						inside := (&span{from, to}).has(l.Key)
						require.False(rt, inside && table.Lacks(l.Key), "the engine has a lock on %q", l.Key)
						if inside && v.Complete(l.Key, base.NextKey(l.Key)) {
							requireSame(rt, []Lock{l}, v, l.Key, base.NextKey(l.Key))
						}
					}
				}
				if len(late) == 0 {
					from, to := bounds.Draw(rt, "from"), bounds.Draw(rt, "to")
					if v.Complete(from, to) && before(from, to) {
						requireSame(rt, stored(rt, e, from, to), v, from, to)
					}
				}
			},
		})
	})
}

func lockAll(e engine.Engine, start uint64, keys ...string) []engine.Op {
	w := new(mvcc.Writes)
	for _, key := range keys {
		w.Lock([]byte(key), mvcc.Lock{Kind: mvcc.Put, Start: start})
	}
	_, _ = e.Write(&w.Batch)
	return w.Ops()
}

func numbered(region string, n int) []string {
	keys := make([]string, n)
	for i := range keys {
		keys[i] = fmt.Sprintf("%s%06d", region, i)
	}
	return keys
}

// A transaction that does not fit costs its own region the table, not the others, and the
// table is complete again soon after it has ended.
func TestLargeTransactionIsForgottenAndFoundAgain(t *testing.T) {
	e := memdb.New(memdb.Options{})
	table := NewTable(1000)
	require.NoError(t, table.Load(e))
	table.Applied(lockAll(e, 1, "a", "z"))
	large := numbered("m", 5000)
	for piece := range slices.Chunk(large, 100) {
		table.Applied(lockAll(e, 2, piece...))
	}
	table.Applied(lockAll(e, 3, "b", "y"))
	v := table.View()
	require.False(t, v.Complete([]byte("m"), []byte("n")))
	require.True(t, v.Complete(nil, []byte("m")))
	require.True(t, v.Complete([]byte("n"), nil))

	again := NewTable(1000) // the same holds for a store that starts now
	require.NoError(t, again.Load(e))
	require.False(t, again.View().Complete([]byte("m"), []byte("n")))
	require.True(t, again.View().Complete(nil, []byte("m")))
	require.True(t, again.View().Complete([]byte("n"), nil))

	for piece := range slices.Chunk(large, 100) {
		b := new(engine.Batch)
		for _, key := range piece {
			b.Delete(engine.Lock, []byte(key))
		}
		_, err := e.Write(b)
		require.NoError(t, err)
		table.Applied(b.Ops())
	}
	require.True(t, table.View().Complete(nil, nil))
	requireSame(t, stored(t, e, nil, nil), table.View(), nil, nil)
}

// A row that cannot be decoded is in the way of every reader, who then asks the engine.
func TestUnreadableRowIsALock(t *testing.T) {
	e := memdb.New(memdb.Options{})
	b := new(engine.Batch)
	b.Put(engine.Lock, []byte("k"), []byte("rubbish"))
	_, err := e.Write(b)
	require.NoError(t, err)
	table := NewTable(10)
	require.NoError(t, table.Load(e))
	l, found := table.View().Get([]byte("k"))
	require.True(t, found)
	require.Equal(t, Lock{Key: []byte("k"), row: []byte("rubbish")}, l)
}

func TestRowsOfLongOrManyLocksAreLeftToTheEngine(t *testing.T) {
	table := NewTable(2 * mostRows)
	require.NoError(t, table.Load(memdb.New(memdb.Options{})))
	known := func(key string, bytes int) bool {
		table.Applied([]engine.Op{{CF: engine.Lock, Key: []byte(key), Value: make([]byte, bytes)}})
		_, known := table.View().Row([]byte(key))
		require.False(t, table.View().Unlocked([]byte(key)))
		return known
	}
	require.False(t, known("long", rowBytes+1))
	for i := 1; i < mostRows; i++ {
		require.True(t, known(fmt.Sprint(i), rowBytes))
	}
	require.False(t, known("one more", 1))
}

// When the engine fails, the table knows nothing any more.
func TestFailedEngineIsAskedForEverything(t *testing.T) {
	e := memdb.New(memdb.Options{})
	table := NewTable(10)
	require.NoError(t, table.Load(e))
	require.True(t, table.View().Complete(nil, nil))
	require.NoError(t, e.Close())
	require.Error(t, table.Replaced([]byte("a"), []byte("b")))
	require.False(t, table.View().Complete([]byte("c"), []byte("d")))
	require.Error(t, NewTable(10).Load(e))
}

// Oldest ends also with the largest start times.
func TestOldestPassesOtherRegions(t *testing.T) {
	e := memdb.New(memdb.Options{})
	table := NewTable(10)
	require.NoError(t, table.Load(e))
	table.Applied(lockAll(e, 3, "a", "z"))
	table.Applied(lockAll(e, ^uint64(0), "y"))
	_, found := table.View().Oldest([]byte("b"), []byte("c"))
	require.False(t, found)
	start, found := table.View().Oldest([]byte("b"), []byte("z"))
	require.True(t, found)
	require.Equal(t, ^uint64(0), start)
}

// Regions apply and readers look at the same time.
func TestTableIsSafeForAll(t *testing.T) {
	e := memdb.New(memdb.Options{})
	table := NewTable(50)
	require.NoError(t, table.Load(e))
	var done sync.WaitGroup
	for i, region := range []string{"a", "b", "c", "d"} {
		done.Go(func() {
			for n := range 300 {
				key := fmt.Sprintf("%s%d", region, n%30)
				if n%5 == 4 {
					if err := table.Replaced([]byte(region), []byte{region[0] + 1}); err != nil {
						t.Error(err)
					}
				}
				table.Applied(lockAll(e, uint64(n), key))
				v := table.View()
				if l, found := v.Get([]byte(key)); v.Complete([]byte(key), base.NextKey([]byte(key))) && (!found || l.Start != uint64(n)) {
					t.Errorf("the lock %d of %s is missing", n, key)
				}
				table.RaiseRead(uint64(n*4 + i))
			}
		})
	}
	done.Wait()
	require.EqualValues(t, 299*4+3, table.LargestRead())
	table.RaiseRead(7)
	require.EqualValues(t, 299*4+3, table.LargestRead())
}

// One prewrite and one commit of three keys, beside n locks of others.
func BenchmarkApplied(b *testing.B) {
	for _, n := range []int{0, 100, 100_000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			e := memdb.New(memdb.Options{})
			lockAll(e, 1, numbered("m", n)...)
			table := NewTable(1 << 20)
			require.NoError(b, table.Load(e))
			locked := lockAll(e, 2, "m000050a", "m050000a", "m070000a")
			unlocked := new(engine.Batch)
			for _, op := range locked {
				unlocked.Delete(engine.Lock, op.Key)
			}
			b.ReportAllocs()
			for b.Loop() {
				table.Applied(locked)
				table.Applied(unlocked.Ops())
			}
		})
	}
}
