package engine

import (
	"fmt"
	"slices"
	"strings"
)

// Op is one change of a batch.
type Op struct {
	CF     CF
	Delete bool
	Key    []byte
	Value  []byte // nil for a delete
}

// Batch is an ordered list of puts and deletes that become visible together. A
// later operation on the same key wins. The zero value is an empty batch.
//
// A batch keeps the slices it is given: they must not change until the batch
// has been written.
type Batch struct {
	ops   []Op
	bytes int
}

// Put sets key to value; a nil value is stored as an empty one.
func (b *Batch) Put(cf CF, key, value []byte) {
	b.ops = append(b.ops, Op{CF: cf, Key: key, Value: value})
	b.bytes += len(key) + len(value)
}

// Delete removes key; it need not exist.
func (b *Batch) Delete(cf CF, key []byte) {
	b.ops = append(b.ops, Op{CF: cf, Delete: true, Key: key})
	b.bytes += len(key)
}

// Ops returns the operations in order. They must not be changed.
func (b *Batch) Ops() []Op { return b.ops }

// Len returns the number of operations.
func (b *Batch) Len() int { return len(b.ops) }

// Bytes returns the sum of key and value lengths.
func (b *Batch) Bytes() int { return b.bytes }

// Truncate keeps the first n operations.
func (b *Batch) Truncate(n int) {
	for _, op := range b.ops[n:] {
		b.bytes -= len(op.Key) + len(op.Value)
	}
	b.ops = slices.Delete(b.ops, n, len(b.ops))
}

// Reset empties the batch and keeps its memory.
func (b *Batch) Reset() {
	clear(b.ops)
	b.ops, b.bytes = b.ops[:0], 0
}

// String prints one operation a line, for golden files of test data. It shows
// keys and values in full: never log it.
func (b *Batch) String() string {
	var s strings.Builder
	for _, op := range b.ops {
		if op.Delete {
			fmt.Fprintf(&s, "delete %s %q\n", op.CF, op.Key)
		} else {
			fmt.Fprintf(&s, "put %s %q = %q\n", op.CF, op.Key, op.Value)
		}
	}
	return s.String()
}
