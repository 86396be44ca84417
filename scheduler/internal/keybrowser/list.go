package keybrowser

import (
	"bytes"
	"context"
	"iter"
	"math"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// A page ends early when it has read this many bytes of values, or has taken this long. Stores send
// whole values, and a cluster may have thousands of empty regions.
const (
	pageBytes = 16 << 20
	pageTime  = 2 * time.Second
)

// List returns up to limit keys, beginning at from.
func (b *Browser) List(ctx context.Context, from []byte, limit int) (*admin.Keys, error) {
	return b.ListRange(ctx, from, nil, limit)
}

// ListRange is like List, and ends before the key to, unless that is empty.
func (b *Browser) ListRange(ctx context.Context, from, to []byte, limit int) (*admin.Keys, error) {
	return b.ListRangeIn(ctx, Stored, from, to, limit)
}

// ListRangeIn is like ListRange, for the keys of a view.
func (b *Browser) ListRangeIn(ctx context.Context, view View, from, to []byte, limit int) (*admin.Keys, error) {
	switch {
	case len(to) > 0 && bytes.Compare(from, to) >= 0:
		return nil, invalid("from must be less than to")
	case limit < 1 || limit > admin.MaxListedKeys:
		return nil, invalid("limit %d is not between 1 and %d", limit, admin.MaxListedKeys)
	case len(from) > maxKeyBytes+1: // the page after the longest key begins one byte later
		return nil, invalid("from has %d bytes, and a key has at most %d", len(from), maxKeyBytes)
	}
	p := page{view: view, keys: []admin.ListedKey{}, next: from, to: to, limit: limit}
	err := b.read(ctx, func(ctx context.Context, r reader) error {
		if r.kind == kind.Undecided { // nothing was ever written
			p.next = nil
			return nil
		}
		for began := time.Now(); ; {
			if err := p.addRegion(ctx, r); err != nil || p.atEnd() || p.full() || time.Since(began) > pageTime {
				return err
			}
		}
	})
	if p.atEnd() {
		p.next = nil
	}
	return &admin.Keys{Keys: p.keys, Next: p.next}, err
}

// page is a list of keys that is being read.
type page struct {
	view  View
	keys  []admin.ListedKey
	next  []byte // the first key that was not read
	to    []byte // the end of the range, or empty
	limit int
	bytes int // of the values that were read
}

func (p *page) full() bool { return len(p.keys) >= p.limit || p.bytes >= pageBytes }

// atEnd reports whether the range has no keys from p.next on.
func (p *page) atEnd() bool {
	return len(p.next) == 0 || len(p.to) > 0 && bytes.Compare(p.next, p.to) >= 0
}

// addRegion adds the keys from p.next to the end of their region, or until the page is full, and
// advances p.next.
func (p *page) addRegion(ctx context.Context, r reader) error {
	from := p.next
	if prefix := r.etcdPrefix(p.view, from); prefix != nil {
		return p.addEtcd(ctx, r, prefix)
	}

	_, end, err := r.locate(ctx, from)
	if err != nil {
		return err
	}
	p.next = end
	if p.atEnd() {
		p.next = p.to
	}

	for pair, err := range r.pairs(ctx, client.Scan{From: from, To: p.next, Limit: p.limit - len(p.keys)}) {
		if err != nil {
			return err
		}
		if !p.add(admin.ListedKey{Key: bytes.Clone(pair.Key), Deadline: pair.Deadline.UTC()}, pair.Value) {
			break
		}
	}
	if !r.transactional(from) {
		return nil
	}
	return p.addLocks(r.kv.Locks(ctx, from, p.next, math.MaxUint64))
}

// add adds a key with its value. If that fills the page, the next one begins after the key.
func (p *page) add(k admin.ListedKey, value []byte) (more bool) {
	k.Value, k.Size = beginning(value, admin.MaxListedValue), len(value)
	p.keys = append(p.keys, k)
	p.bytes += len(value)
	if p.full() {
		p.next = base.NextKey(k.Key)
	}
	return !p.full()
}

// addLocks marks the locked keys, and inserts those that have no value yet. That may push the last
// keys onto the next page.
func (p *page) addLocks(locks iter.Seq2[client.Lock, error]) error {
	for lock, err := range locks {
		if err != nil {
			return err
		}
		i, listed := slices.BinarySearchFunc(p.keys, lock.Key, func(k admin.ListedKey, key []byte) int { return bytes.Compare(k.Key, key) })
		if !listed {
			p.keys = slices.Insert(p.keys, i, admin.ListedKey{Key: bytes.Clone(lock.Key)})
		}
		if p.keys[i].Locked = true; i >= p.limit {
			break
		}
	}
	if len(p.keys) > p.limit {
		p.keys, p.next = p.keys[:p.limit], p.keys[p.limit].Key
	}
	return nil
}

// pairs returns the pairs of a scan, a few megabytes at a time.
func (r reader) pairs(ctx context.Context, s client.Scan) iter.Seq2[client.Entry, error] {
	if r.transactional(s.From) {
		return r.kv.Internal().PeekEntries(ctx, s)
	}
	return func(yield func(client.Entry, error) bool) {
		for pair, err := range r.kv.RangeTTL(ctx, s) {
			if !yield(client.Entry{Key: pair.Key, Value: pair.Value, Deadline: deadlineAfter(pair.TTL)}, err) {
				return
			}
		}
	}
}
