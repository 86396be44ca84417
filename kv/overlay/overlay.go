package overlay

import (
	"bytes"
	"context"
	"iter"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/bulk"
)

// Overlay is the difference between two states of the keys. It is safe for concurrent use.
type Overlay struct {
	LongestKey int // in bytes; no key that it adds is longer

	run    *run
	resets resets
}

// Measure returns about how many bytes the changes of a range have, and whether there may be any.
func (o *Overlay) Measure(keys keyspace.Range) (size uint64, changed bool) {
	blocks := o.run.blocksIn(keys)
	for _, b := range blocks {
		if keys.Contains(b.first) {
			size += uint64(b.size)
		}
	}
	i, j := o.resets.overlapping(keys)
	return size, len(blocks) > 0 || i < j
}

// Divide returns ascending keys inside a range, between which the changes have about some size.
func (o *Overlay) Divide(keys keyspace.Range, size uint64) (bounds [][]byte) {
	var sum uint64
	for _, b := range o.run.blocksIn(keys) {
		if sum >= size {
			bounds, sum = append(bounds, b.first), 0
		}
		sum += uint64(b.size)
	}
	return bounds
}

// Apply returns the rows of a range in the later state, given sorted rows that include those of the
// earlier one. A row is valid until the next one. An error is the last element.
func (o *Overlay) Apply(ctx context.Context, keys keyspace.Range, rows iter.Seq2[bulk.Row, error]) iter.Seq2[bulk.Row, error] {
	earlier := func(yield func(entry, error) bool) {
		for row, err := range rows {
			e := entry{key: row.Key, value: row.Value, deadline: row.Deadline}
			if (err != nil || keys.Contains(row.Key)) && !yield(e, err) {
				return
			}
		}
	}
	return remaining(merge(earlier, o.run.entries(ctx, keys)), o.resets)
}

// remaining returns the entries that are neither deletions nor older than a reset of their key.
func remaining(entries iter.Seq2[entry, error], resets resets) iter.Seq2[bulk.Row, error] {
	return func(yield func(bulk.Row, error) bool) {
		for e, err := range entries {
			gone := e.deleted || e.resets < resets.last(e.key)
			if (err != nil || !gone) && !yield(bulk.Row{Key: e.key, Value: e.value, Deadline: e.deadline}, err) {
				return
			}
		}
	}
}

// Resets returns the parts of a range in which no earlier key remains, in order.
func (o *Overlay) Resets(keys keyspace.Range) (parts []keyspace.Range) {
	i, j := o.resets.overlapping(keys)
	for _, r := range o.resets[i:j] {
		if bytes.Compare(r.Start, keys.Start) < 0 {
			r.Start = keys.Start
		}
		if len(keys.End) > 0 && below(keys.End, r.End) {
			r.End = keys.End
		}
		parts = append(parts, r.Range)
	}
	return parts
}

// Change is the last change of a key. A deletion has only the key.
type Change struct {
	bulk.Row
	Deleted bool
}

// Changes returns the changes of a range that are outside its Resets, in order. The caller may keep
// them. An error is the last element.
func (o *Overlay) Changes(ctx context.Context, keys keyspace.Range) iter.Seq2[Change, error] {
	return func(yield func(Change, error) bool) {
		for e, err := range o.run.entries(ctx, keys) {
			change := Change{bulk.Row{Key: e.key, Value: e.value, Deadline: e.deadline}, e.deleted}
			if (err != nil || o.resets.last(e.key) == 0) && !yield(change, err) {
				return
			}
		}
	}
}
