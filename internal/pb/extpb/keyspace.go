package extpb

import "context"

type keyspaceKey struct{}

// WithKeyspace returns a context in which a client of all keyspaces marks its requests with a
// keyspace's id.
func WithKeyspace(ctx context.Context, id uint32) context.Context {
	return context.WithValue(ctx, keyspaceKey{}, id)
}

// KeyspaceFrom returns the id of WithKeyspace, or 0.
func KeyspaceFrom(ctx context.Context) uint32 {
	id, _ := ctx.Value(keyspaceKey{}).(uint32)
	return id
}
