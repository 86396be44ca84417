package core

import (
	"context"
	"time"

	"github.com/flotillakv/flotilla/kv/client"
)

// source is a transaction, or a batch of raw keys. The value of a missing key is nil.
type source interface {
	// GetEntry sees the source's own writes. BatchGetEntries must precede them.
	GetEntry(ctx context.Context, key []byte) (client.Entry, bool, error)
	BatchGetEntries(ctx context.Context, keys [][]byte) ([]client.Entry, error)

	PutTTL(key, value []byte, ttl time.Duration) error
	Delete(key []byte) error
	Increment(ctx context.Context, key []byte, delta int64) (int64, error)
}

// rawBatch reads raw keys, and collects the last change of each. Its entries have no deadlines,
// which would take another request for each key.
type rawBatch struct {
	kv      *client.Client
	changes []change
	changed map[string]int // the index in changes
}

func (b *rawBatch) GetEntry(ctx context.Context, key []byte) (client.Entry, bool, error) {
	if i, ok := b.changed[string(key)]; ok {
		value := b.changes[i].value
		return client.Entry{Key: key, Value: value}, value != nil, nil
	}

	value, found, err := b.kv.Get(ctx, key)
	return client.Entry{Key: key, Value: value}, found, err
}

func (b *rawBatch) BatchGetEntries(ctx context.Context, keys [][]byte) ([]client.Entry, error) {
	values, err := b.kv.BatchGet(ctx, keys)
	entries := make([]client.Entry, len(values))
	for i, value := range values {
		entries[i] = client.Entry{Key: keys[i], Value: value}
	}
	return entries, err
}

func (b *rawBatch) PutTTL(key, value []byte, ttl time.Duration) error {
	b.add(change{key: key, value: value, ttl: ttl})
	return nil
}

func (b *rawBatch) Delete(key []byte) error {
	b.add(change{key: key})
	return nil
}

func (*rawBatch) Increment(context.Context, []byte, int64) (int64, error) { return 0, errRawIncrement }

func (b *rawBatch) add(ch change) {
	if i, ok := b.changed[string(ch.key)]; ok {
		b.changes[i] = ch
		return
	}

	if b.changed == nil {
		b.changed = map[string]int{}
	}
	b.changed[string(ch.key)] = len(b.changes)
	b.changes = append(b.changes, ch)
}
