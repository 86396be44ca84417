package gate

import (
	"context"

	"github.com/flotillakv/flotilla/internal/caller"
	"github.com/flotillakv/flotilla/internal/keyspace"
)

type callerKey struct{}

// Identify returns the context for the commands of a stream, in which Caller is cheap.
func (g *Gate) Identify(ctx context.Context) context.Context {
	return context.WithValue(ctx, callerKey{}, g.Caller(ctx))
}

// Caller returns the sender of a request.
func (g *Gate) Caller(ctx context.Context) keyspace.Caller {
	if who, known := ctx.Value(callerKey{}).(keyspace.Caller); known || g == nil {
		return who
	}
	return caller.Of(ctx, g.o.TLS)
}
