package pebbledb_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/pebbledb"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
)

// layered returns a heap with so many layers in level 0, which pebble itself leaves there.
func layered(t *testing.T, layers int) *heap {
	h := newHeap(t, 100, never)
	require.NoError(t, h.CompactAll())
	h.restartWithUsualLevels(never)
	for range layers {
		h.writeEnds(10)
		require.NoError(t, h.FlushAndMeasure())
	}
	require.Equal(t, layers, h.Layers())
	return h
}

func (h *heap) restartWithUsualLevels(look time.Duration) {
	require.NoError(h.t, h.Close())
	var err error
	h.Engine, err = pebbledb.OpenLooking("db", pebbledb.Options{FS: h.disk, MemtableBytes: h.memtables}, look)
	require.NoError(h.t, err)
}

// writeEnds writes the first and the last rows again, so many of each.
func (h *heap) writeEnds(rows int) {
	var b engine.Batch
	for i := range rows {
		b.Put(engine.Raw, rowKey(i), h.valueOf(i))
		b.Put(engine.Raw, rowKey(h.rows-1-i), h.valueOf(h.rows-1-i))
	}
	_, err := h.Write(&b)
	require.NoError(h.t, err)
}

func TestIdleEngineEmptiesLevel0(t *testing.T) {
	for _, c := range []struct {
		name         string
		layers, rows int // the rows are written before each look
		free         int64
		want         int
	}{
		{"no writes", 4, 0, 1 << 40, 0},
		{"few writes", 4, 1, 1 << 40, 0},
		{"more writes", 4, 10, 1 << 40, 4},
		{"few layers", 3, 0, 1 << 40, 3},
		{"little disk space", 4, 0, 100 << 20, 4},
	} {
		t.Run(c.name, func(t *testing.T) {
			h := layered(t, c.layers)
			h.disk.leave(c.free)
			look := h.IdleCompactor()
			for range 11 {
				require.Equal(t, c.layers, h.Layers(), "before ten looks have passed")
				h.writeEnds(c.rows)
				require.NoError(t, look())
			}
			require.Equal(t, c.want, h.Layers())
		})
	}
}

func TestIdleEngineNeedsNoCall(t *testing.T) {
	h := layered(t, 4)
	h.restartWithUsualLevels(often)
	wait.Until(t, "the layers are compacted", func() bool { return h.Layers() == 0 })
}
