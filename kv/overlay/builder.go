package overlay

import (
	"bytes"
	"cmp"
	"context"
	"iter"
	"maps"
	"slices"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/bulk"
)

const (
	runsAtOnce = 16  // in one merge
	entryBytes = 128 // of memory, besides the key and the value
)

// Builder collects changes. It copies their bytes. The caller must call Close.
type Builder struct {
	dir    string
	memory int

	recent     map[string]entry // without their keys
	size       int              // of recent
	runs       []*run           // the oldest first
	resets     resets
	resetCount int
	longestKey int
}

// NewBuilder returns a builder that moves its changes to a file in dir when they exceed some memory.
func NewBuilder(dir string, memory int) *Builder {
	return &Builder{dir: dir, memory: memory, recent: make(map[string]entry)}
}

// Put sets the value and the deadline of a key.
func (b *Builder) Put(ctx context.Context, key, value []byte, deadline int64) error {
	b.longestKey = max(b.longestKey, len(key))
	return b.set(ctx, key, entry{value: bytes.Clone(value), deadline: deadline})
}

// Delete removes a key.
func (b *Builder) Delete(ctx context.Context, key []byte) error {
	return b.set(ctx, key, entry{deleted: true})
}

// Reset removes all keys of a range, which must not be empty.
func (b *Builder) Reset(r keyspace.Range) {
	b.resetCount++
	b.resets = b.resets.with(reset{keyspace.Range{Start: bytes.Clone(r.Start), End: bytes.Clone(r.End)}, b.resetCount})
}

func (b *Builder) set(ctx context.Context, key []byte, e entry) error {
	old, found := b.recent[string(key)]
	if !found {
		b.size += entryBytes + len(key)
	}
	e.resets = b.resetCount
	b.recent[string(key)] = e
	if b.size += len(e.value) - len(old.value); b.size < b.memory {
		return nil
	}
	from, level := len(b.runs), 0
	for ; from >= runsAtOnce-1 && b.runs[from-runsAtOnce+1].level == level; level++ {
		from -= runsAtOnce - 1
	}
	return b.flush(ctx, from, level)
}

// flush replaces the recent changes, and the runs from some index on, with one run.
func (b *Builder) flush(ctx context.Context, from, level int) error {
	merged, err := writeRun(b.dir, b.memory/128, b.entriesFrom(ctx, from))
	if err != nil {
		return err
	}
	for _, r := range b.runs[from:] {
		r.close()
	}
	merged.level = level
	b.runs, b.recent, b.size = append(b.runs[:from], merged), make(map[string]entry), 0
	return nil
}

// entriesFrom merges the runs from some index on with the recent changes.
func (b *Builder) entriesFrom(ctx context.Context, from int) iter.Seq2[entry, error] {
	var sources []iter.Seq2[entry, error]
	for _, r := range b.runs[from:] {
		sources = append(sources, r.entries(ctx, keyspace.Range{}))
	}
	return merge(append(sources, b.sorted)...)
}

func (b *Builder) sorted(yield func(entry, error) bool) {
	for _, key := range slices.Sorted(maps.Keys(b.recent)) {
		e := b.recent[key]
		if e.key = []byte(key); !yield(e, nil) {
			return
		}
	}
}

// Rows returns the keys that the changes have left, in order. Unlike Finish, it writes no file. The
// caller may keep the rows. An error is the last element.
func (b *Builder) Rows(ctx context.Context) iter.Seq2[bulk.Row, error] {
	return remaining(b.entriesFrom(ctx, 0), b.resets)
}

// Finish returns the result of all changes, which is valid until Close.
func (b *Builder) Finish(ctx context.Context) (*Overlay, error) {
	if err := b.flush(ctx, 0, 0); err != nil {
		return nil, err
	}
	return &Overlay{b.longestKey, b.runs[0], b.resets}, nil
}

// Close removes the temporary files.
func (b *Builder) Close() {
	for _, r := range b.runs {
		r.close()
	}
	b.runs = nil
}

// merge joins one or more sorted sequences. Of equal keys, it keeps that of the last sequence.
func merge(sources ...iter.Seq2[entry, error]) iter.Seq2[entry, error] {
	if len(sources) == 1 {
		return sources[0]
	}
	older, newer := merge(sources[:len(sources)/2]...), merge(sources[len(sources)/2:]...)
	byKey := func(a, b *entry) int { return bytes.Compare(a.key, b.key) }
	return func(yield func(entry, error) bool) {
		for m, err := range bulk.Join(older, newer, byKey) {
			if err != nil {
				yield(entry{}, err)
				return
			}
			if !yield(*cmp.Or(m.Right, m.Left), nil) {
				return
			}
		}
	}
}
