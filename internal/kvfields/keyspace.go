package kvfields

import (
	"context"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"

	"github.com/flotillakv/flotilla/proto/unknown"
)

// MarkKeyspace names the keyspace that a request is meant for, with an id from the scheduler's
// catalog. A store rejects the request once that keyspace is dropped, even if another one has taken
// its prefix. A store that does not know the id yet learns that its own catalog is too old.
//
// DEFAULT has the id 0 and gets no mark: clients use it before it exists, and it is never dropped.
func MarkKeyspace(c *kvrpcpb.Context, id uint32) {
	if id != 0 {
		c.XXX_unrecognized = appendNumber(c.XXX_unrecognized, keyspaceField, uint64(id))
	}
}

// Keyspace returns the id of MarkKeyspace, or 0.
func Keyspace(c *kvrpcpb.Context) uint32 {
	if c == nil {
		return 0
	}
	id, _, _ := unknown.Find(c.XXX_unrecognized, keyspaceField)
	return uint32(id)
}

type keyspaceKey struct{}

// WithKeyspace returns a context in which a client of all keyspaces marks its requests with an id.
func WithKeyspace(ctx context.Context, id uint32) context.Context {
	return context.WithValue(ctx, keyspaceKey{}, id)
}

// KeyspaceFrom returns the id of WithKeyspace, or 0.
func KeyspaceFrom(ctx context.Context) uint32 {
	id, _ := ctx.Value(keyspaceKey{}).(uint32)
	return id
}
