package worker_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/memdb"
	"github.com/flotillakv/flotilla/raftstore/worker"
)

// filled is an engine of n raw rows of 100 bytes each: k0000, k0001, ...
func filled(t *testing.T, n int) *memdb.Engine {
	e := memdb.New(memdb.Options{})
	b := &engine.Batch{}
	for i := range n {
		b.Put(engine.Raw, fmt.Appendf(nil, "k%04d", i), make([]byte, 95))
	}
	_, err := e.Write(b)
	require.NoError(t, err)
	return e
}

func measure(t *testing.T, e engine.Engine, r *metapb.Region, l worker.SplitLimits, p worker.SplitPolicy) worker.Measured {
	t.Helper()
	view := e.Snapshot()
	defer view.Close()
	m, err := worker.Measure(t.Context().Err, view, r, l, p, func(key []byte) []byte { return key[:1] })
	require.NoError(t, err)
	return m
}

var whole = &metapb.Region{Id: 1}

func keysOf(m worker.Measured) (keys []string) {
	for _, k := range m.SplitKeys {
		keys = append(keys, string(k))
	}
	return keys
}

func TestARegionIsCutWhenItIsTooLarge(t *testing.T) {
	limits := worker.SplitLimits{SplitBytes: 1000, MaxBytes: 1500, SplitKeys: 1 << 40, MaxKeys: 1 << 40, BatchKeys: 4}
	for rows, want := range map[int][]string{
		0:  nil,
		14: nil,
		15: {"k0010"},
		24: {"k0010"}, // a rest of 4 would be too small
		25: {"k0010", "k0020"},
		40: {"k0010", "k0020", "k0030"},
	} {
		m := measure(t, filled(t, rows), whole, limits, worker.SplitWhenTooLarge)
		require.Equal(t, want, keysOf(m), "%d rows", rows)
		require.Equal(t, [2]uint64{uint64(rows) * 100, uint64(rows)}, [2]uint64{m.Bytes, m.Keys})
		require.False(t, m.Partial)
	}
}

func TestAWalkEndsWhenThereAreEnoughKeys(t *testing.T) {
	limits := worker.SplitLimits{SplitBytes: 1000, MaxBytes: 1500, SplitKeys: 1 << 40, MaxKeys: 1 << 40, BatchKeys: 2}
	m := measure(t, filled(t, 1000), whole, limits, worker.SplitWhenTooLarge)
	require.Equal(t, []string{"k0010", "k0020"}, keysOf(m))
	require.True(t, m.Partial)
	require.EqualValues(t, 30, m.Keys)
}

func TestManySmallRowsAreCutByTheirNumber(t *testing.T) {
	limits := worker.SplitLimits{SplitBytes: 1 << 40, MaxBytes: 1 << 40, SplitKeys: 7, MaxKeys: 10, BatchKeys: 4}
	require.Nil(t, keysOf(measure(t, filled(t, 9), whole, limits, worker.SplitWhenTooLarge)))
	require.Equal(t, []string{"k0007", "k0014"}, keysOf(measure(t, filled(t, 18), whole, limits, worker.SplitWhenTooLarge)))
}

func TestOnlyTheRegionIsMeasured(t *testing.T) {
	r := &metapb.Region{Id: 1, StartKey: []byte("k0010"), EndKey: []byte("k0030")}
	m := measure(t, filled(t, 50), r, worker.SplitLimits{SplitKeys: 5, MaxKeys: 5, SplitBytes: 1 << 40, MaxBytes: 1 << 40, BatchKeys: 9}, worker.SplitWhenTooLarge)
	require.EqualValues(t, 20, m.Keys)
	require.Equal(t, []string{"k0015", "k0020", "k0025"}, keysOf(m))
}

// The rows of the families lie between each other; those of transactions are
// aligned, raw ones are not, and a row that fills a region by itself is no cut.
func TestRowsOfTransactionsAreAligned(t *testing.T) {
	e := memdb.New(memdb.Options{})
	b := &engine.Batch{}
	for _, key := range []string{"a1", "a2", "a3", "b1", "b2", "c1"} {
		b.Put(engine.Write, []byte(key), nil)
		b.Put(engine.Default, []byte(key), nil)
	}
	b.Put(engine.Lock, []byte("b"), nil)
	b.Put(engine.Raw, []byte("cc"), nil)
	b.Put(engine.Raw, []byte("cd"), nil)
	b.Put(engine.Raw, []byte("ce"), nil)
	b.Put(engine.Local, []byte("aa"), nil)
	_, err := e.Write(b)
	require.NoError(t, err)
	m := measure(t, e, &metapb.Region{Id: 1, StartKey: []byte("a")},
		worker.SplitLimits{SplitKeys: 2, MaxKeys: 2, SplitBytes: 1 << 40, MaxBytes: 1 << 40, BatchKeys: 9}, worker.SplitWhenTooLarge)
	require.EqualValues(t, 15, m.Keys, "locks and local state do not count")
	require.Equal(t, []string{"b", "c", "cc", "ce"}, keysOf(m))
}

func TestHalvesAreAboutEqual(t *testing.T) {
	for _, rows := range []int{2, 3, 100, 128, 129, 1000, 5000} {
		m := measure(t, filled(t, rows), whole, worker.SplitLimits{}, worker.SplitInHalf)
		require.Len(t, m.SplitKeys, 1, "%d rows", rows)
		var at int
		_, err := fmt.Sscanf(string(m.SplitKeys[0]), "k%d", &at)
		require.NoError(t, err)
		require.InDelta(t, float64(rows)/2, at, max(1, float64(rows)/50), "%d rows", rows)
	}
	require.Empty(t, measure(t, filled(t, 1), whole, worker.SplitLimits{}, worker.SplitInHalf).SplitKeys)
	require.Empty(t, measure(t, filled(t, 0), whole, worker.SplitLimits{}, worker.SplitInHalf).SplitKeys)
}

func TestAWalkEndsWithItsContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	view := filled(t, 10).Snapshot()
	defer view.Close()
	_, err := worker.Measure(ctx.Err, view, whole, worker.SplitLimits{}, worker.SplitInHalf, nil)
	require.ErrorIs(t, err, context.Canceled)
}

func TestAScanCountsTheRowsThatHoldHalfOfTheBytes(t *testing.T) {
	limits := worker.SplitLimits{SplitBytes: 1 << 40, MaxBytes: 1 << 40, SplitKeys: 1 << 40, MaxKeys: 1 << 40}
	require.Zero(t, measure(t, filled(t, 0), whole, limits, worker.SplitWhenTooLarge).HeavyKeys)
	e := filled(t, 1000)
	for i, want := range []uint64{500, 301, 102, 3, 4, 4, 5} { // with so many rows of 40,000 bytes
		require.Equal(t, want, measure(t, e, whole, limits, worker.SplitWhenTooLarge).HeavyKeys, "%d large rows", i)
		b := &engine.Batch{}
		b.Put(engine.Default, fmt.Appendf(nil, "l%04d", i), make([]byte, 39_995))
		_, err := e.Write(b)
		require.NoError(t, err)
	}
}
