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
func OpenBound(ctx context.Context, kv KV, path string) (*Bound, error) {
	b := &Bound{kv: kv, path: path}
	return b, b.read(ctx)
}

// Value returns the last known value. The durable value is at least as large.
func (b *Bound) Value() uint64 { return b.value }

// Raise raises the bound to at least to. Each write is conditional on the revision that it
// replaces, so an abandoned write that arrives late cannot lower the bound.
func (b *Bound) Raise(ctx context.Context, to uint64) error {
	for b.value < to {
		revision, err := b.kv.Commit(ctx, Txn{
			If:   []Cond{{Key: b.path, Revision: b.revision}},
			Then: []Op{Put(b.path, EncodeNumber(to))},
		})
		switch {
		case err == nil:
			b.value, b.revision = to, revision
		case errors.Is(err, ErrConflict): // an earlier write of ours did arrive
			if err := b.read(ctx); err != nil {
				return err
			}
		default:
			return err
		}
	}
	return nil
}

func (b *Bound) read(ctx context.Context) error {
	item, err := b.kv.Get(ctx, b.path)
	if err != nil {
		return err
	}
	value, err := DecodeNumber(item)
	if err != nil {
		return err
	}
	b.value, b.revision = value, 0
	if item != nil {
		b.revision = item.Revision
	}
	return nil
}
