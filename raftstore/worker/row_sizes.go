package worker

import (
	"math/bits"
	"slices"
)

// rowSizes is a histogram of the sizes of rows, with one bucket for each power of two.
type rowSizes [65]struct{ rows, bytes, largest uint64 }

func (h *rowSizes) add(size uint64) {
	b := &h[bits.Len64(size)]
	b.rows, b.bytes, b.largest = b.rows+1, b.bytes+size, max(b.largest, size)
}

// fewestFor returns how many rows it takes at least to hold a number of bytes. The result may be
// too small, by less than half.
func (h *rowSizes) fewestFor(bytes uint64) (rows uint64) {
	for _, b := range slices.Backward(h[:]) {
		if b.bytes > bytes {
			return rows + (bytes+b.largest-1)/b.largest
		}
		rows, bytes = rows+b.rows, bytes-b.bytes
	}
	return rows
}
