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

// Caller returns the sender of a request, or the caller that a gateway names.
func (g *Gate) Caller(ctx context.Context) keyspace.Caller {
	if who, known := ctx.Value(callerKey{}).(keyspace.Caller); known || g == nil {
		return who
	}
	who, _ := caller.Original(ctx, g.o.TLS) // after an error, the port's guard has refused the call
	return who
}
