package caller

import (
	"context"

	"google.golang.org/grpc/metadata"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/security"
)

// recentHeader is the metadata in which a gateway names its recent callers to a scheduler. It has
// values like that of forwardHeader, but gives the call no permissions.
const recentHeader = "flotilla-recent-caller"

// MaxRecent limits the callers that one call names.
const MaxRecent = 32

// WithRecent returns the context of a call in which a gateway names up to MaxRecent callers.
func WithRecent(ctx context.Context, callers []Identity) context.Context {
	for _, id := range callers {
		ctx = metadata.AppendToOutgoingContext(ctx, recentHeader, id.encode())
	}
	return ctx
}

// Recent returns the callers that a gRPC call names, if t lists its sender as a gateway.
func Recent(ctx context.Context, t *security.TLS) (callers []keyspace.Caller) {
	named := metadata.ValueFromIncomingContext(ctx, recentHeader)
	if len(named) == 0 || !Sender(ctx).IsGateway(t) {
		return nil
	}

	for _, text := range named[:min(len(named), MaxRecent)] {
		if id, ok := decode(text); ok {
			callers = append(callers, id.caller(t))
		}
	}
	return callers
}
