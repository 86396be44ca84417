package keyspace

import "context"

type idKey struct{}

// WithID returns a context in which a client of all keyspaces marks its requests with a keyspace's
// id.
func WithID(ctx context.Context, id uint32) context.Context {
	return context.WithValue(ctx, idKey{}, id)
}

// IDFrom returns the id of WithID, or 0.
func IDFrom(ctx context.Context) uint32 {
	id, _ := ctx.Value(idKey{}).(uint32)
	return id
}
