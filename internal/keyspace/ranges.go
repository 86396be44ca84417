package keyspace

import (
	"bytes"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/proto/kind"
)

// Mode is the first byte of a key of API V2.
type Mode byte

// The modes.
const (
	Raw Mode = 'r'
	Txn Mode = 'x'
)

// Range is the keys [Start, End) as clients send them. An empty End is unbounded.
type Range struct{ Start, End []byte }

// Contains reports whether key is in r.
func (r Range) Contains(key []byte) bool {
	return bytes.Compare(r.Start, key) <= 0 && (len(r.End) == 0 || bytes.Compare(key, r.End) < 0)
}

// Overlaps reports whether two ranges that are not empty share a key.
func (r Range) Overlaps(other Range) bool { return r.Contains(other.Start) || other.Contains(r.Start) }

// Prefix returns the bytes with which the keys of a V2 keyspace begin.
func (m Mode) Prefix(id uint32) []byte {
	return []byte{byte(m), byte(id >> 16), byte(id >> 8), byte(id)}
}

// Range returns the keys of a V2 keyspace.
func (m Mode) Range(id uint32) Range { return Range{m.Prefix(id), m.Prefix(id + 1)} }

// Reserved returns the range that holds all V2 keyspaces.
func (m Mode) Reserved() Range { return Range{m.Prefix(0), []byte{byte(m), 1}} }

// PrefixRange returns the keys that begin with prefix.
func PrefixRange(prefix []byte) Range { return Range{prefix, base.PrefixEnd(prefix)} }

// Ranges returns the keys of k in order: one range of a prefix keyspace, or the raw and the
// transactional range of a V2 keyspace.
func (k *Keyspace) Ranges() []Range {
	if k.V2() {
		return []Range{Raw.Range(k.ID), Txn.Range(k.ID)}
	}
	return []Range{PrefixRange(k.Prefix)}
}

// Bound returns a key in the form that the bounds of regions have. An empty key stays empty.
func (c *Catalog) Bound(key []byte) []byte {
	if len(key) == 0 || c.Kind != kind.Transactional {
		return key
	}
	return mvcc.EncodeKey(key)
}
