package pebbledb

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
)

// A large store does not rewrite half a GiB for a few deletions, nor for those of locks.
func TestDeletionsMustBeWorthTheirCompaction(t *testing.T) {
	everything := span{[]byte{0}, []byte{9}}
	short := table{span: everything, fileBytes: 512 << 20, rowBytes: 512 << 20, rows: 4 << 20}
	ls := levels{nil, nil, nil, nil, nil, {short}, {short, short}}
	due := func(cf engine.CF, points int, waited time.Duration) bool {
		var d deletions
		for range points {
			d.addBatch([]engine.Op{{CF: cf, Key: []byte("k"), Delete: true}, {CF: cf, Key: []byte("l")}})
		}
		f := &d.of[cf]
		return ls.due(ls.gainOf(f, f.span(cf)), waited)
	}
	require.False(t, due(engine.Raw, 1000, 24*time.Hour))
	require.False(t, due(engine.Raw, 100_000, 0))
	require.True(t, due(engine.Raw, 100_000, 2*time.Minute))
	require.False(t, due(engine.Lock, 100_000, time.Hour))

	few, gathered, many := table{span: everything, tombstones: 1000}, table{span: everything, tombstones: 9000, denseBytes: 200 << 10}, table{span: everything, tombstones: 1 << 20}
	require.False(t, ls.worthCompacting(5, few))
	require.True(t, ls.worthCompacting(5, gathered))
	require.True(t, ls.worthCompacting(5, many))
	require.True(t, ls.worthCompacting(5, table{span: everything, tombstones: 1, coveredBytes: 300 << 20}))

	ls[lastLevel][0] = table{span: everything, fileBytes: 1 << 20, rowBytes: 1 << 30, rows: 1 << 10}
	require.True(t, due(engine.Raw, 1000, 0), "the rows may be long")
}
