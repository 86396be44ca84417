package txn_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine/memdb"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/kv/backend/local"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/kv/txn/memlock"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// one is a KV over one region in memory.
type one struct {
	*txn.KV
	t   *testing.T
	ref region.Ref
}

func newOne(t *testing.T, o txn.Options) *one {
	e := memdb.New(memdb.Options{})
	t.Cleanup(func() { require.NoError(t, e.Close()) })
	o.Locks = memlock.NewTable(0) // the engine is asked for every lock
	return &one{
		KV: txn.New(local.New(e, local.WholeRange(1, 2, 3), 3), o), t: t,
		ref: region.Ref{Region: 1, Epoch: region.Epoch{ConfVer: 1, Version: 1}},
	}
}

func (o *one) lock(start uint64, keys ...string) {
	o.t.Helper()
	p := percolator.Prewrite{Start: start, Primary: []byte(keys[0]), TTL: 1000}
	for _, k := range keys {
		p.Mutations = append(p.Mutations, percolator.Mutation{Key: []byte(k), Value: fmt.Appendf(nil, "%s%d", k, start)})
	}
	require.NoError(o.t, errOf(o.Prewrite(context.Background(), o.ref, p)))
}

func (o *one) commit(start, at uint64, keys ...string) {
	o.t.Helper()
	var all [][]byte
	for _, k := range keys {
		all = append(all, []byte(k))
	}
	got, err := o.Commit(context.Background(), o.ref, start, at, all)
	require.NoError(o.t, err)
	require.Equal(o.t, at, got)
}

// scan shows all rows at a time: a locked key as key!start.
func (o *one) scan(r txn.Read, back bool) string {
	o.t.Helper()
	pairs, err := o.Scan(context.Background(), o.ref, r, txn.Scan{Limit: 100, Reverse: back})
	require.NoError(o.t, err)
	var rows []string
	for _, p := range pairs {
		if p.Locked != nil {
			rows = append(rows, fmt.Sprintf("%s!%d", p.Key, p.Locked.Lock.Start))
		} else {
			rows = append(rows, string(p.Value))
		}
	}
	return strings.Join(rows, " ")
}

func TestReadersSeeAllOfATransactionOrNothing(t *testing.T) {
	o := newOne(t, txn.Options{})
	o.lock(10, "a", "b", "c")
	o.commit(10, 20, "a", "b", "c")
	o.lock(30, "b", "d")
	require.Equal(t, "a10 b10 c10", o.scan(txn.Read{At: 25}, false), "the lock is younger than the read")
	require.Equal(t, "a10 b!30 c10 d!30", o.scan(txn.Read{At: 35}, false))
	require.Equal(t, "d!30 c10 b!30 a10", o.scan(txn.Read{At: 35}, true))
	require.Equal(t, "a10 b10 c10", o.scan(txn.Read{At: 35, Resolved: []uint64{30}}, false))
	require.Equal(t, "a10 b30 c10 d30", o.scan(txn.Read{At: 35, Committed: []uint64{30}}, false))
	require.Equal(t, "a10 b10 c10 d!30", o.scan(txn.Read{At: percolator.Newest}, false), "b is the primary key")
	o.commit(30, 40, "b")
	require.Equal(t, "d!30 c10 b10 a10", o.scan(txn.Read{At: 39}, true))
	require.Equal(t, "a10 b30 c10 d!30", o.scan(txn.Read{At: 40}, false))
	require.NoError(t, o.ResolveLocks(t.Context(), o.ref, []txn.Resolution{{Start: 30, Commit: 40}}, nil))
	require.Equal(t, "a10 b30 c10 d30", o.scan(txn.Read{At: 40}, false))
	require.Equal(t, "a10 b10 c10", o.scan(txn.Read{At: 39}, false))
}

func TestARolledBackTransactionStaysSo(t *testing.T) {
	o := newOne(t, txn.Options{})
	o.lock(10, "a")
	require.NoError(t, o.Rollback(t.Context(), o.ref, 10, [][]byte{[]byte("a"), []byte("b")}))
	for _, key := range []string{"a", "b"} {
		err := errOf(o.Prewrite(t.Context(), o.ref, percolator.Prewrite{Start: 10, Primary: []byte("a"), Mutations: []percolator.Mutation{{Key: []byte(key)}}}))
		var met percolator.KeyErrors
		require.ErrorAs(t, err, &met)
		require.True(t, met[0].(*percolator.WriteConflict).RolledBack)
		_, err = o.Commit(t.Context(), o.ref, 10, 20, [][]byte{[]byte(key)})
		require.ErrorAs(t, err, new(*percolator.LockNotFound))
	}
	o.lock(11, "a", "b") // others are not concerned
	require.ErrorAs(t, o.Cleanup(t.Context(), o.ref, 11, []byte("a"), 12), new(*percolator.Locked))
	o.commit(11, 12, "a", "b")
	require.ErrorAs(t, o.Rollback(t.Context(), o.ref, 11, [][]byte{[]byte("a")}), new(*percolator.Committed))
}

func TestLongValuesAreReadBack(t *testing.T) {
	o := newOne(t, txn.Options{})
	long := bytes.Repeat([]byte("x"), 100*mvcc.ValueInline)
	write := percolator.Prewrite{Start: 10, Primary: []byte("a"), Mutations: []percolator.Mutation{{Key: []byte("a"), Value: long}}}
	require.NoError(t, errOf(o.Prewrite(t.Context(), o.ref, write)))
	p, found, err := o.Get(t.Context(), o.ref, txn.Read{At: 11, Committed: []uint64{10}}, []byte("a"))
	require.NoError(t, err)
	require.True(t, found)
	require.Equal(t, long, p.Value)
	o.commit(10, 20, "a")
	p, found, err = o.Get(t.Context(), o.ref, txn.Read{At: 20}, []byte("a"))
	require.NoError(t, err)
	require.True(t, found)
	require.Equal(t, long, p.Value)
	require.EqualValues(t, 20, p.Commit)
	h, err := o.History(t.Context(), o.ref, []byte("a"))
	require.NoError(t, err)
	require.Equal(t, long, h.Versions[0].Value)
}

// TestTimesOfTheFutureAreRefused: only against a timestamp that was drawn after the request
// came.
func TestTimesOfTheFutureAreRefused(t *testing.T) {
	newest, asked := uint64(1000)<<18, 0
	o := newOne(t, txn.Options{Env: atOnce{env.Real()}, Now: func(context.Context) (uint64, error) { asked++; return newest, nil }})
	get := func(at uint64) error {
		_, _, err := o.Get(t.Context(), o.ref, txn.Read{At: at}, []byte("a"))
		return err
	}
	require.NoError(t, get(newest))
	require.NoError(t, get(newest-5))
	require.Equal(t, 1, asked)
	require.ErrorAs(t, get(newest+(24*3600*1000)<<18), new(*txn.FutureTime))
	require.Equal(t, 2, asked)
	newest += (24 * 3600 * 1000) << 18 // the scheduler's clock was set
	require.NoError(t, get(newest))
	require.NoError(t, get(percolator.Newest))
	require.Equal(t, 3, asked)

	o.lock(newest, "a")
	future := newest + (24*3600*1000)<<18
	require.ErrorAs(t, errOf(o.Prewrite(t.Context(), o.ref, percolator.Prewrite{Start: future, Primary: []byte("b")})), new(*txn.FutureTime))
	_, err := o.Commit(t.Context(), o.ref, newest, future, [][]byte{[]byte("a")})
	require.ErrorAs(t, err, new(*txn.FutureTime), "no reader would see it, and no writer could follow")
	require.ErrorAs(t, get(newest+18446744073710<<18), new(*txn.FutureTime), "its distance in nanoseconds is more than 64 bits")
}

// TestRequestsAsLargeAsClientsMakeThem: client-go cuts a commit by the bytes of its keys
// alone, 16 KiB, and asks for 5,120 keys of a region at once.
func TestRequestsAsLargeAsClientsMakeThem(t *testing.T) {
	o := newOne(t, txn.Options{})
	var keys [][]byte
	for i := range 8192 {
		keys = append(keys, binary.BigEndian.AppendUint16(nil, uint16(i)))
	}
	write := func(start uint64, keys [][]byte, value []byte) {
		for some := range slices.Chunk(keys, 512) {
			p := percolator.Prewrite{Start: start, Primary: keys[0], TTL: 1}
			for _, k := range some {
				p.Mutations = append(p.Mutations, percolator.Mutation{Key: k, Value: value})
			}
			require.NoError(t, errOf(o.Prewrite(t.Context(), o.ref, p)))
		}
		_, err := o.Commit(t.Context(), o.ref, start, start+1, keys)
		require.NoError(t, err)
	}
	write(10, keys, make([]byte, mvcc.ValueInline))
	write(20, keys[:5120], make([]byte, 10<<10))
	rows, err := o.BatchGet(t.Context(), o.ref, txn.Read{At: 30}, keys[:5120])
	require.NoError(t, err)
	require.Len(t, rows, 5120)
}

// A scan steps over a few versions of a key, and seeks past many.
func TestScansFindEachOfManyVersions(t *testing.T) {
	const versions = 50
	o := newOne(t, txn.Options{})
	for start := uint64(10); start <= 10*versions; start += 10 {
		o.lock(start, "a", "b")
		o.commit(start, start+1, "a", "b")
	}
	for start := uint64(10); start <= 10*versions; start += 10 {
		require.Equal(t, fmt.Sprintf("a%d b%[1]d", start), o.scan(txn.Read{At: start + 1}, false))
		require.Equal(t, fmt.Sprintf("b%d a%[1]d", start), o.scan(txn.Read{At: start + 1}, true))
	}
}
