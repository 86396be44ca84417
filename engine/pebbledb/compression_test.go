package pebbledb_test

import (
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
)

// newCompressibleHeap returns an empty heap, whose values will compress to a quarter.
func newCompressibleHeap(t *testing.T, value int) *heap {
	h := newEmptyHeap(t, value, never)
	h.zeros = value / 4 * 3
	return h
}

func TestCompression(t *testing.T) {
	t.Parallel()
	requireCompressed := func(h *heap) {
		require.NoError(h.t, h.Settle())
		require.Less(h.t, h.disk.used(), int64(heapBytes/2))
		h.restart(never)
		h.requireRows(h.Snapshot(), all)
	}

	t.Run("value files", func(t *testing.T) {
		h := newCompressibleHeap(t, 5<<10)
		h.fill()
		requireCompressed(h)
	})

	t.Run("the last level", func(t *testing.T) {
		h := newCompressibleHeap(t, 800)
		for range 2 { // pebble moves a table unchanged if nothing lies below it
			h.fill()
			require.NoError(t, h.CompactAll())
		}
		requireCompressed(h)
	})

	t.Run("ingested tables", func(t *testing.T) {
		h := newCompressibleHeap(t, 5<<10)
		row := -1
		_, err := h.IngestRange(t.Context(), engine.Raw, nil, nil, func() (key, value []byte, err error) {
			row++
			if row == h.rows {
				return nil, nil, io.EOF
			}
			return rowKey(row), h.valueOf(row), nil
		})
		require.NoError(t, err)
		requireCompressed(h)
	})
}

func TestCompressedRowsLeaveTheDiskWhenDeleted(t *testing.T) {
	t.Parallel()
	eachDeletion(t, func(t *testing.T, value int, remove func(*heap) func(int) bool) {
		h := newCompressibleHeap(t, value)
		h.fill()
		require.NoError(t, h.CompactAll())
		h.restart(often)
		before := h.disk.used()

		kept := remove(h)
		wait.Until(t, "half of the space is free", func() bool { return h.disk.used() < before/2 })
		h.requireRows(h.Snapshot(), kept)
	})
}
