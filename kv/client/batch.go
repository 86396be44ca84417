package client

import (
	"bytes"
	"cmp"
	"context"
	"sort"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"

	"github.com/flotillakv/flotilla/kv/client/internal/scope"
	"github.com/flotillakv/flotilla/kv/client/internal/wire"
	"github.com/flotillakv/flotilla/kv/mvcc"
)

func (c *Client) rawBatchGet(ctx context.Context, keys [][]byte) ([][]byte, error) {
	in, err := c.rawKeys(ctx)
	if err != nil {
		return nil, err
	}
	b := newBatch(in, keys, nil)
	found := make([]map[string][]byte, len(b.items)) // indexed by a group's first item
	err = c.inGroups(ctx, b, shrinking(func(ctx context.Context, from, to int) (int, error) {
		var taken int
		a, _, err := c.do(ctx, c.group(b, "batch get", from, to, &taken, func(items []item, size int) command {
			return &wire.RawBatchGet{Keys: keysOf(items), Size: size}
		}))
		if err != nil {
			return 0, err
		}
		values := make(map[string][]byte)
		for _, p := range a.(*kvrpcpb.RawBatchGetResponse).Pairs {
			if p.Error != nil {
				return 0, newRefused("batch get", cmp.Or(p.Error.Abort, p.Error.String()), p.Error)
			}
			values[string(in.Strip(p.Key))] = present(p.Value)
		}
		found[from] = values
		return taken, nil
	}))
	if err != nil {
		return nil, err
	}
	all := make(map[string][]byte, len(keys))
	for _, values := range found {
		for k, v := range values {
			all[k] = v
		}
	}
	values := make([][]byte, len(keys))
	for i, k := range keys {
		values[i] = all[string(k)]
	}
	return values, nil
}

// BatchPut sets raw keys, with a time to live as in [Client.PutTTL]. If a key occurs more
// than once, the last value wins. BatchPut is not atomic: after an error any of the pairs
// may have been set, and after [*OutcomeUnknown] some may still be set later.
func (c *Client) BatchPut(ctx context.Context, pairs []Pair, ttl time.Duration) error {
	if c.pair != nil {
		return onSite(ctx, c, func(c *Client) error { return c.BatchPut(ctx, pairs, ttl) })
	}
	seconds, err := ttlSeconds("batch put", ttl)
	if err != nil {
		return err
	}
	var ttls []uint64
	if seconds > 0 {
		ttls = []uint64{seconds}
	}
	return c.batchPut(ctx, pairs, func(_ *scope.Keys, cmd *wire.RawBatchPut) { cmd.TTLs = ttls })
}

// batchPut calls expire to complete each command.
func (c *Client) batchPut(ctx context.Context, pairs []Pair, expire func(*scope.Keys, *wire.RawBatchPut)) error {
	keys, values := make([][]byte, len(pairs)), make([][]byte, len(pairs))
	for i, p := range pairs {
		if err := checkSize("batch put", len(p.Key)+len(p.Value)); err != nil {
			return err
		}
		keys[i], values[i] = p.Key, p.Value
	}
	in, err := c.rawKeys(ctx)
	if err != nil {
		return err
	}
	b := newBatch(in, keys, values)
	err = c.inGroups(ctx, b, func(ctx context.Context, from, to int) (int, error) {
		var taken int
		a, _, err := c.do(ctx, c.group(b, "batch put", from, to, &taken, func(items []item, size int) command {
			cmd := &wire.RawBatchPut{Pairs: pairsOf(items), Size: size}
			expire(in, cmd)
			return cmd
		}))
		if err != nil {
			return 0, err
		}
		response := a.(*kvrpcpb.RawBatchPutResponse)
		return taken, refusedWith("batch put", response.Error, response)
	})
	return c.advise(err, "Tx.Put in Client.Update")
}

// BatchDelete removes raw keys. Like [Client.BatchPut], it is not atomic.
func (c *Client) BatchDelete(ctx context.Context, keys [][]byte) error {
	if c.pair != nil {
		return onSite(ctx, c, func(c *Client) error { return c.BatchDelete(ctx, keys) })
	}
	in, err := c.rawKeys(ctx)
	if err != nil {
		return err
	}
	b := newBatch(in, keys, nil)
	err = c.inGroups(ctx, b, func(ctx context.Context, from, to int) (int, error) {
		var taken int
		a, _, err := c.do(ctx, c.group(b, "batch delete", from, to, &taken, func(items []item, size int) command {
			return &wire.RawBatchDelete{Keys: keysOf(items), Size: size}
		}))
		if err != nil {
			return 0, err
		}
		response := a.(*kvrpcpb.RawBatchDeleteResponse)
		return taken, refusedWith("batch delete", response.Error, response)
	})
	return c.advise(err, "Tx.Delete in Client.Update")
}

// batch holds the items of a batch operation, sorted by key and without duplicates.
type batch struct {
	items   []item
	primary []byte // a transaction's primary key, which is stored with every item
}

type item struct {
	key, value []byte
	place      []byte // the key in the form of region bounds
	sent       bool   // a prewrite has carried the key
	reached    bool   // a store may have received such a prewrite
	locked     bool   // a prewrite may have locked the key
	lockOnly   bool   // the commit leaves the key's value as it is
	forUpdate  uint64 // of the key's pessimistic lock; 0 if it has none
	lifetime   lifetime

	queued *queuedAttempt // for the group that begins with this item; may be nil
}

func txItem(key []byte) item { return item{key: key, place: mvcc.EncodeKey(key)} }

func newBatch(in *scope.Keys, keys, values [][]byte) *batch {
	b := &batch{items: make([]item, len(keys))}
	for i, k := range keys {
		b.items[i].key = in.Whole(k)
		b.items[i].place = in.Bound(b.items[i].key)
		if values != nil {
			b.items[i].value = bytes.Clone(values[i])
		}
	}
	sort.SliceStable(b.items, func(i, j int) bool { return bytes.Compare(b.items[i].key, b.items[j].key) < 0 })
	kept := b.items[:0]
	for i, it := range b.items {
		if i+1 < len(b.items) && bytes.Equal(it.key, b.items[i+1].key) {
			continue // the last duplicate wins
		}
		kept = append(kept, it)
	}
	b.items = kept
	return b
}

// newTxBatch returns a batch of whole transactional keys.
func newTxBatch(keys [][]byte) *batch { return newBatch(scope.WholeTxn, keys, nil) }

// cut returns the end of the group that begins at from.
func (c *Client) cut(b *batch, from int) int {
	if from+1 == len(b.items) {
		return len(b.items)
	}
	return b.cut(c.regions.Cached(b.items[from].place), from)
}

// cut returns the end of the group that begins at from, in the region r if that is not nil.
func (b *batch) cut(r *region, from int) int {
	size := 0
	for i := from; i < len(b.items); i++ {
		size += len(b.items[i].key) + len(b.items[i].value) + len(b.primary)
		if i > from && (size > groupBytes || i-from >= groupPairs || r != nil && !r.Contains(b.items[i].place)) {
			return i
		}
	}
	return len(b.items)
}

// group targets the region of the first item, with as many items as that region holds.
func (c *Client) group(b *batch, name string, from, to int, taken *int, ask func([]item, int) command) target {
	queued := b.items[from].queued
	if queued.pending() {
		*taken = queued.to - from
	}

	return target{
		name:   name,
		queued: queued,
		find:   func(ctx context.Context) (*region, error) { return c.regions.Locate(ctx, b.items[from].place) },
		command: func(r *region) command {
			end := from
			for end < to && r.Contains(b.items[end].place) {
				end++
			}
			*taken = end - from
			return ask(b.items[from:end], requestSize(b.items[from:end]))
		},
	}
}

// requestSize returns the approximate size of a request with these items.
func requestSize(items []item) int {
	size := wire.Overhead
	for i := range items {
		size += len(items[i].key) + len(items[i].value)
	}
	return size
}

func keysOf(items []item) [][]byte {
	keys := make([][]byte, len(items))
	for i := range items { // without a copy: other groups change their items meanwhile
		keys[i] = items[i].key
	}
	return keys
}

func pairsOf(items []item) []*kvrpcpb.KvPair {
	pairs := make([]*kvrpcpb.KvPair, len(items))
	for i, it := range items {
		pairs[i] = &kvrpcpb.KvPair{Key: it.key, Value: it.value}
	}
	return pairs
}
