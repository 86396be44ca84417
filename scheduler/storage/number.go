package storage

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
)

// EncodeNumber returns the stored form of n: eight bytes, big endian.
func EncodeNumber(n uint64) []byte { return binary.BigEndian.AppendUint64(nil, n) }

// DecodeNumber returns the number in an item, or 0 for a nil item.
func DecodeNumber(item *Item) (uint64, error) {
	switch {
	case item == nil:
		return 0, nil
	case len(item.Value) != 8:
		return 0, &Corrupt{item.Key, fmt.Sprintf("%d bytes are not a number", len(item.Value))}
	}
	return binary.BigEndian.Uint64(item.Value), nil
}

// Bound is a durable number that only grows. It has one writer, whose guard excludes all
// others. It is not safe for concurrent use.
type Bound struct {
	kv       KV
	path     string
	value    uint64
	revision int64
}

// OpenBound reads a bound; one that was never raised is 0.
func OpenBound(ctx context.Context, kv KV, path string) (b *Bound, err error) {
	b = &Bound{kv: kv, path: path}
	b.value, b.revision, err = b.read(ctx)
	return b, err
}

// Value returns the value that was opened, or last written. The durable value is at least as large.
func (b *Bound) Value() uint64 { return b.value }

// Raise raises the bound to at least to. Each write is conditional on the revision that it
// replaces, so an abandoned write that arrives late cannot lower the bound.
func (b *Bound) Raise(ctx context.Context, to uint64) error {
	for replaced := b.revision; b.value < to; {
		revision, err := b.kv.Commit(ctx, Txn{
			If:   []Cond{{Key: b.path, Revision: replaced}},
			Then: []Op{Put(b.path, EncodeNumber(to))},
		})
		switch {
		case err == nil:
			b.value, b.revision = to, revision
		case errors.Is(err, ErrConflict): // an earlier write of ours did arrive
			// Reads are not guarded, so this value may be a successor's. Only a write makes it ours.
			var stored uint64
			if stored, replaced, err = b.read(ctx); err != nil {
				return err
			}
			to = max(to, stored)
		default:
			return err
		}
	}
	return nil
}

func (b *Bound) read(ctx context.Context) (value uint64, revision int64, err error) {
	item, err := b.kv.Get(ctx, b.path)
	if err != nil || item == nil {
		return 0, 0, err
	}
	value, err = DecodeNumber(item)
	return value, item.Revision, err
}
