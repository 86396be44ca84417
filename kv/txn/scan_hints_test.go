package txn_test

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/txn"
)

func TestScanOfHeadsReadsOnlyValuesWithoutOne(t *testing.T) {
	s, ctx := newStore(t, 100), t.Context()
	kv, ref := txn.New(s, txn.Options{Locks: s.locks, KeepsHead: func(key []byte) bool { return key[0] == 'b' }}), s.one(nil)

	long := bytes.Repeat([]byte("0123456789"), 100)
	p := write(10, "a", "b")
	p.Mutations[0].Value, p.Mutations[1].Value = long, long
	require.NoError(t, errOf(kv.Prewrite(ctx, ref, p)))

	expect := func(want []byte, heads bool) {
		for _, reverse := range []bool{false, true} {
			pairs, err := kv.Scan(ctx, ref, txn.Read{At: 20, Committed: []uint64{10}}, txn.Scan{Limit: 2, Heads: heads, Reverse: reverse})
			require.NoError(t, err)
			require.Equal(t, [][]byte{want, want}, [][]byte{pairs[0].Value, pairs[1].Value})
		}
	}
	expect(long, false)
	require.NoError(t, errOf(kv.Commit(ctx, ref, 10, 11, keysOf(p))))
	expect(long, false)

	_, err := s.engine.DeleteRange(engine.Default, []byte("b"), nil)
	require.NoError(t, err)
	expect(long[:mvcc.HeadBytes], true)
}

func TestScanFailsAtAMissingLongValue(t *testing.T) {
	s, ctx := newStore(t, 100), t.Context()
	kv, ref := s.kv(), s.one(nil)

	var want [][]byte
	for _, start := range []uint64{10, 20, 30} { // the scan reads the second of three versions
		p := write(start, "a", "b", "c", "d")
		for i := range p.Mutations {
			p.Mutations[i].Value = bytes.Repeat([]byte{byte(start), byte(i)}, 500)
			if start == 20 {
				want = append(want, p.Mutations[i].Value)
			}
		}
		require.NoError(t, errOf(kv.Prewrite(ctx, ref, p)))
		require.NoError(t, errOf(kv.Commit(ctx, ref, start, start+1, keysOf(p))))
	}

	pairs, err := kv.Scan(ctx, ref, txn.Read{At: 25}, txn.Scan{Limit: 4})
	require.NoError(t, err)
	require.Equal(t, want, [][]byte{pairs[0].Value, pairs[1].Value, pairs[2].Value, pairs[3].Value})

	_, err = s.engine.DeleteRange(engine.Default, []byte("c"), []byte("d"))
	require.NoError(t, err)
	for _, reverse := range []bool{false, true} {
		_, err = kv.Scan(ctx, ref, txn.Read{At: 25}, txn.Scan{Limit: 4, Reverse: reverse})
		require.ErrorContains(t, err, "the long value of transaction 20 is missing")
	}
}

func TestScanSkipsRowsButNoLocks(t *testing.T) {
	s, ctx := newStore(t, 100), t.Context()
	kv, ref := s.kv(), s.one(nil)
	p := write(10, "a", "b", "c", "d")
	require.NoError(t, errOf(kv.Prewrite(ctx, ref, p)))
	require.NoError(t, errOf(kv.Commit(ctx, ref, 10, 11, keysOf(p))))
	require.NoError(t, errOf(kv.Prewrite(ctx, ref, write(30, "b"))))

	for _, c := range []struct {
		at, skip, skipped uint64
		returned          string
	}{{20, 1, 1, "bc"}, {20, 3, 3, "d"}, {20, 9, 4, ""}, {40, 9, 1, "bc"}} {
		page, err := kv.ScanPage(ctx, ref, txn.Read{At: c.at}, txn.Scan{Limit: 2, Skip: c.skip})
		require.NoError(t, err)
		require.Equal(t, c.skipped, page.Skipped)

		var returned []byte
		for _, pair := range page.Pairs {
			returned = append(returned, pair.Key...)
		}
		require.Equal(t, c.returned, string(returned))
	}
}
