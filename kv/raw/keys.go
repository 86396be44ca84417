package raw

import (
	"context"

	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// stored returns a key or a bound as rows and regions have it. An empty bound stays empty.
func (kv *KV) stored(key []byte) []byte {
	if !kv.encoded || len(key) == 0 {
		return key
	}
	return mvcc.EncodeKey(key)
}

// errNotEncoded means that a store has read encoded keys in a cluster that has just become raw.
var errNotEncoded = errors.New("a raw row does not belong to a keyspace of API V2")

// asSent returns err with the client's key in place of the stored one. Clients remove their
// keyspace's prefix from it.
func (kv *KV) asSent(err error) error {
	if err == nil || !kv.encoded {
		return err
	}
	if outside := (*region.KeyNotInRegion)(nil); errors.As(err, &outside) {
		key, _ := mvcc.DecodeKey(outside.Key)
		return &region.KeyNotInRegion{Key: key, Region: outside.Region}
	}
	return err
}

// decoding is a backend whose writes fail with the client's keys.
type decoding struct {
	backend.Backend
	kv *KV
}

// Write implements backend.Backend.
func (b decoding) Write(ctx context.Context, ref region.Ref, w *backend.Write) error {
	return b.kv.asSent(b.Backend.Write(ctx, ref, w))
}

// Submit implements backend.Backend.
func (b decoding) Submit(ref region.Ref, w *backend.Write, done func(error)) {
	b.Backend.Submit(ref, w, func(err error) { done(b.kv.asSent(err)) })
}
