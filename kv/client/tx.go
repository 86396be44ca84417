package client

import (
	"bytes"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"

	"github.com/flotillakv/flotilla/kv/mvcc"
)

// Update runs fn in a transaction and commits its writes atomically. Reads see the data as
// of the start of the transaction, plus the transaction's own writes.
//
// If another transaction writes one of the same keys in the meantime, Update calls fn again with a
// new transaction, so fn must have no side effects. If fn returns an error, Update writes nothing
// and returns that error. [*OutcomeUnknown] means that the transaction may have committed.
//
// The isolation level is snapshot isolation: transactions that write different keys do not
// conflict, even if each reads a key that the other writes (write skew). To force a
// conflict, also put the key that was read.
func (c *Client) Update(ctx context.Context, fn func(tx *Tx) error) error {
	p := c.newRetrier("update")
	for {
		tx, err := c.begin(ctx)
		if err != nil {
			return err
		}
		tx.writes = map[string][]byte{}
		if err := fn(tx); err != nil {
			return err
		}
		if err := tx.commit(ctx); !errors.Is(err, ErrConflict) {
			return err
		}
		if err := p.pause(ctx, conflict, ErrConflict, 0); err != nil {
			return err
		}
	}
}

// View runs fn in a read-only transaction. All reads see the data as of its start.
func (c *Client) View(ctx context.Context, fn func(tx *Tx) error) error {
	tx, err := c.begin(ctx)
	if err != nil {
		return err
	}
	return fn(tx)
}

// Tx is a transaction. It is valid only inside the function that receives it, and is not
// safe for concurrent use.
type Tx struct {
	client *Client
	start  uint64 // identifies the transaction
	began  time.Time
	writes map[string][]byte // a nil value is a deletion; the map is nil if read-only or ended

	mu     sync.Mutex // reads of several regions run concurrently
	passed []uint64   // transactions that hold locks and will commit after start
}

func (c *Client) begin(ctx context.Context) (*Tx, error) {
	start, err := c.timestamp(ctx)
	return &Tx{client: c, start: start, began: c.options.Env.Now()}, err
}

// Put sets the value of key when the transaction commits.
func (tx *Tx) Put(key, value []byte) error {
	return tx.write("put", key, append([]byte{}, value...))
}

// Delete removes key when the transaction commits. A missing key is not an error.
func (tx *Tx) Delete(key []byte) error { return tx.write("delete", key, nil) }

func (tx *Tx) write(op string, key, value []byte) error {
	if tx.writes == nil {
		return &Refused{Op: op, Reason: "the transaction is read-only or has ended"}
	}
	if err := checkSize(op, len(key)+len(value)); err != nil {
		return err
	}
	tx.writes[string(key)] = value
	return nil
}

// Get returns the value of key and reports whether the key exists.
func (tx *Tx) Get(ctx context.Context, key []byte) (value []byte, found bool, err error) {
	if value, written := tx.writes[string(key)]; written {
		return bytes.Clone(value), value != nil, nil
	}
	key = bytes.Clone(key)
	place := mvcc.EncodeKey(key)
	a, err := tx.read(ctx, target{
		name:    "get",
		find:    func(ctx context.Context) (*region, error) { return tx.client.regions.locate(ctx, place) },
		command: func(*region) command { return &txGetCommand{key: key, at: tx.start, passed: tx.passing()} },
	})
	if err != nil {
		return nil, false, err
	}
	get := a.(*kvrpcpb.GetResponse)
	if get.NotFound {
		return nil, false, nil
	}
	return present(get.Value), true, nil
}

// BatchGet returns the values in the order of the keys, nil for a missing key.
func (tx *Tx) BatchGet(ctx context.Context, keys [][]byte) ([][]byte, error) {
	var stored [][]byte
	for _, k := range keys {
		if _, written := tx.writes[string(k)]; !written {
			stored = append(stored, k)
		}
	}
	b, found := newTxBatch(stored), map[string][]byte{}
	err := tx.client.inGroups(ctx, b, func(ctx context.Context, from, to int) (int, error) {
		var taken int
		a, err := tx.read(ctx, tx.client.group(b, "batch get", from, to, &taken, func(items []item, size int) command {
			return &txBatchGetCommand{keys: keysOf(items), size: size, at: tx.start, passed: tx.passing()}
		}))
		if err != nil {
			return 0, err
		}
		tx.mu.Lock()
		defer tx.mu.Unlock()
		for _, pair := range a.(*kvrpcpb.BatchGetResponse).Pairs {
			found[string(pair.Key)] = present(pair.Value)
		}
		return taken, nil
	})
	if err != nil {
		return nil, err
	}
	values := make([][]byte, len(keys))
	for i, k := range keys {
		if value, written := tx.writes[string(k)]; written {
			values[i] = bytes.Clone(value)
		} else {
			values[i] = found[string(k)]
		}
	}
	return values, nil
}
