package client

import (
	"context"
	"slices"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/kv/client/internal/wire"
	"github.com/flotillakv/flotilla/kv/mvcc"
)

// Get returns the value of key and reports whether the key exists.
func (tx *Tx) Get(ctx context.Context, key []byte) (value []byte, found bool, err error) {
	r, err := tx.get(ctx, key)
	return r.Value, r.Value != nil, err
}

// GetEntry is like [Tx.Get], and also returns when the key was committed, and its deadline.
func (tx *Tx) GetEntry(ctx context.Context, key []byte) (e Entry, found bool, err error) {
	r, err := tx.get(ctx, key)
	return tx.client.entry(key, r), r.Value != nil, err
}

func (tx *Tx) get(ctx context.Context, key []byte) (row, error) {
	key = tx.keys.Whole(key)
	if own, ok := tx.written(key); ok {
		return own, nil
	}
	var a answer
	err := tx.readCurrent(ctx, func() (err error) {
		a, _, err = tx.read(ctx, target{
			name: "get",
			find: tx.client.finder(key),
			command: func(*region) command {
				return &wire.Get{Key: key, At: tx.start, Passed: tx.passing(), KeepOverdue: tx.keepsOverdue()}
			},
		})
		return err
	})
	if err != nil {
		return row{}, err
	}
	if err := tx.noteRead("get", key); err != nil {
		return row{}, err
	}
	return rowOf(key, a.(*kvrpcpb.GetResponse)), nil
}

func rowOf(key []byte, get *kvrpcpb.GetResponse) row {
	if get.NotFound {
		return row{}
	}
	return storedRow(key, get.Value, get.CommitTs, extpb.GetResponse(get).Deadline())
}

// BatchGet returns the values in the order of the keys, nil for a missing key.
func (tx *Tx) BatchGet(ctx context.Context, keys [][]byte) ([][]byte, error) {
	found, err := tx.batchGet(ctx, keys)
	if err != nil {
		return nil, err
	}

	values := make([][]byte, len(keys))
	for i, k := range keys {
		values[i] = found[string(k)].Value
	}
	return values, nil
}

// BatchGetEntries is like [Tx.BatchGet], but returns entries. A missing key has a nil Value.
func (tx *Tx) BatchGetEntries(ctx context.Context, keys [][]byte) ([]Entry, error) {
	found, err := tx.batchGet(ctx, keys)
	if err != nil {
		return nil, err
	}

	entries := make([]Entry, len(keys))
	for i, k := range keys {
		entries[i] = tx.client.entry(k, found[string(k)])
	}
	return entries, nil
}

func (tx *Tx) batchGet(ctx context.Context, keys [][]byte) (found map[string]row, err error) {
	err = tx.readCurrent(ctx, func() (err error) {
		found, err = tx.batchGetOnce(ctx, keys)
		return err
	})
	return found, err
}

func (tx *Tx) batchGetOnce(ctx context.Context, keys [][]byte) (map[string]row, error) {
	found := map[string]row{}
	b := newBatch(tx.keys, keys, nil)
	b.items = slices.DeleteFunc(b.items, func(it item) bool {
		own, written := tx.written(it.key)
		if written {
			found[string(tx.keys.Strip(it.key))] = own
		}
		return written
	})
	err := tx.client.inGroups(ctx, b, shrinking(func(ctx context.Context, from, to int) (int, error) {
		var taken int
		a, _, err := tx.read(ctx, tx.client.group(b, "batch get", from, to, &taken, func(items []item, size int) command {
			return &wire.BatchGet{Keys: keysOf(items), Size: size, At: tx.start, Passed: tx.passing(), KeepOverdue: tx.keepsOverdue()}
		}))
		if err != nil {
			return 0, err
		}
		tx.mu.Lock()
		defer tx.mu.Unlock()
		for _, pair := range a.(*kvrpcpb.BatchGetResponse).Pairs {
			found[string(tx.keys.Strip(pair.Key))] = storedRow(pair.Key, pair.Value, pair.CommitTs, extpb.KvPair(pair).Deadline())
		}
		return taken, nil
	}))
	if err != nil {
		return nil, err
	}
	for _, it := range b.items {
		if err := tx.noteRead("batch get", it.key); err != nil {
			return nil, err
		}
	}
	return found, nil
}

// finder returns a function that locates the region of a transaction's key.
func (c *Client) finder(key []byte) func(context.Context) (*region, error) {
	place := mvcc.EncodeKey(key)
	return func(ctx context.Context) (*region, error) { return c.regions.Locate(ctx, place) }
}

// atKey targets the region of a transaction's key with a fixed command.
func (c *Client) atKey(key []byte, cmd command) target {
	return target{name: cmd.Name(), find: c.finder(key), command: func(*region) command { return cmd }}
}
