package mvcc_test

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/memdb"
	"github.com/flotillakv/flotilla/kv/mvcc"
)

// TestRecordsStayAsTheyAre pins every kind of row: stores hold them.
func TestRecordsStayAsTheyAre(t *testing.T) {
	key := mvcc.EncodeKey([]byte("key"))
	var w mvcc.Writes
	w.Lock(key, mvcc.Lock{Kind: mvcc.Put, Start: 300, Primary: []byte("p"), TTL: 3000, TxnSize: 2, MinCommit: 301, Value: []byte("v")})
	w.Lock(key, mvcc.Lock{Kind: mvcc.Put, Start: 300, Primary: []byte("p"), TTL: 1, Value: bytes.Repeat([]byte("x"), mvcc.ValueInline+1)})
	w.Commit(key, mvcc.Lock{Kind: mvcc.Put, Start: 300, Value: []byte("v")}, mvcc.Front{}, 302)
	w.Commit(key, mvcc.Lock{Kind: mvcc.Delete, Start: 300}, mvcc.Front{}, 302)
	w.Commit(key, mvcc.Lock{Kind: mvcc.LockOnly, Start: 300}, mvcc.Front{RolledBack: 200}, 302)
	w.Rollback(key, 300, mvcc.Front{Locked: 100}, true)
	w.Lock(key, asyncLock)
	w.CommitUnlocked(key, mvcc.Lock{Kind: mvcc.Put, Start: 300, Value: []byte("v")}, mvcc.Front{}, 302)
	w.Lock(key, pessimisticLock)
	var got []string
	for _, op := range w.Ops() {
		value := op.Value
		if len(value) > mvcc.ValueInline {
			value = append(slices.Clone(value[:4]), value[len(value)-4:]...)
		}
		got = append(got, fmt.Sprintf("%s %x = %x", op.CF, op.Key[9:], value))
	}
	require.Equal(t, strings.TrimPrefix(rows, "\n"), strings.Join(got, "\n")+"\n")
}

var asyncLock = mvcc.Lock{
	Kind: mvcc.Put, Start: 300, Primary: []byte("key"), TTL: 1, MinCommit: 301, Value: []byte("v"), Async: true, Secondaries: [][]byte{{'s'}, {'t', 'u'}},
}

var pessimisticLock = mvcc.Lock{Kind: mvcc.Pessimistic, Start: 300, Primary: []byte("p"), TTL: 3000, MinCommit: 303, ForUpdate: 302}

const rows = `
lock  = 010100ac02b81702ad0201707616f7df5a
default fffffffffffffed3 = 01017878e0355196
lock  = 010101ac0201000001700b770737
write fffffffffffffed1 = 010100ac02762eac5d8e
lock  = 
write fffffffffffffed1 = 010200ac0216464182
lock  = 
default fffffffffffffed3 = 0103ae02f9910ea1
write 0000000000000000 = 01c801ae02c7514d04
lock  = 
default fffffffffffffed3 = 0102039cce31
write 0000000000000000 = 01ac0264b9107bf7
lock  = 
lock  = 010102ac020100ad02036b657902017302747576f477f249
write fffffffffffffed1 = 010100ac02762eac5d8e
lock  = 010400ac02b81700af02ae020170573d6dda
`

// TestCursorsAndReadersFindTheSameVersions compares both with a plain search.
func TestCursorsAndReadersFindTheSameVersions(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		e := memdb.New(memdb.Options{})
		defer e.Close()
		type row struct {
			commit uint64
			value  string
		}
		want := map[string][]row{}
		for i := range rapid.IntRange(0, 60).Draw(t, "rows") {
			key := rapid.SampledFrom([]string{"a", "b", "b\x00", "ccccccccc", "d"}).Draw(t, "key")
			commit := uint64(i*3 + 2)
			w := new(mvcc.Writes)
			encoded := mvcc.EncodeKey([]byte(key))
			l := mvcc.Lock{Kind: mvcc.Put, Start: commit - 1, Value: []byte(fmt.Sprint(i))}
			if rapid.IntRange(0, 9).Draw(t, "what") == 0 {
				w.Rollback(encoded, commit-1, mvcc.Front{}, false)
			} else {
				w.Commit(encoded, l, mvcc.Front{}, commit)
				want[key] = append(want[key], row{commit, fmt.Sprint(i)})
			}
			_, err := e.Write(&w.Batch)
			require.NoError(t, err)
		}
		at := rapid.SampledFrom([]uint64{0, 10, 50, 100, 170, ^uint64(0)}).Draw(t, "at")
		var expect []string
		view := e.Snapshot()
		defer view.Close()
		reader := mvcc.NewReader(view, mvcc.EncodeKey([]byte("a")), mvcc.EncodeKey([]byte("d")))
		defer reader.Close()
		for _, key := range []string{"a", "b", "b\x00", "ccccccccc", "d"} {
			newest := ""
			for _, r := range want[key] {
				if r.commit <= at {
					newest = r.value
				}
			}
			v, found, err := reader.Version(mvcc.EncodeKey([]byte(key)), at)
			require.NoError(t, err)
			require.Equal(t, newest != "", found, "%q at %d", key, at)
			require.Equal(t, newest, string(v.Value))
			if found {
				expect = append(expect, key+"="+newest)
			}
		}
		for _, back := range []bool{false, true} {
			got := []string{}
			c := mvcc.NewCursor(view, nil, nil, at, back)
			for c.Next() {
				encoded, v := c.Key()
				key, ok := mvcc.DecodeKey(encoded)
				require.True(t, ok)
				got = append(got, string(key)+"="+string(v.Value))
			}
			require.NoError(t, c.Err())
			require.NoError(t, c.Close())
			if back {
				slices.Reverse(got)
			}
			require.Equal(t, strings.Join(expect, " "), strings.Join(got, " "), "back %v at %d", back, at)
		}
	})
}

func FuzzDecodeLock(f *testing.F) {
	key := mvcc.EncodeKey([]byte("k"))
	var w mvcc.Writes
	w.Lock(key, mvcc.Lock{Kind: mvcc.Put, Start: 300, Primary: []byte("p"), TTL: 3000, Value: []byte("v")})
	w.Lock(key, asyncLock)
	w.Lock(key, pessimisticLock)
	for _, op := range w.Ops() {
		f.Add(op.Value[:len(op.Value)-4])
	}
	table := crc32.MakeTable(crc32.Castagnoli)
	f.Fuzz(func(t *testing.T, record []byte) {
		stored := binary.BigEndian.AppendUint32(slices.Clone(record), crc32.Checksum(slices.Concat(key, record), table))
		l, err := mvcc.DecodeLock(key, stored)
		if err != nil {
			require.ErrorAs(t, err, new(*engine.Corrupt))
			return
		}
		var w mvcc.Writes
		w.Relock(key, l)
		again, err := mvcc.DecodeLock(key, w.Ops()[0].Value)
		require.NoError(t, err)
		require.Equal(t, l, again)
	})
}
