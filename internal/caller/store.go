package caller

import (
	"context"
	"strings"
	"time"

	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/internal/keyspace"
)

// refusalPause delays the refusal of BatchCommands. client-go opens a failed stream again at once,
// even when it has nothing to send.
const refusalPause = 100 * time.Millisecond

// admit returns the Original of a call to a store, or the status that refuses the call.
func (g Guard) admit(ctx context.Context, method string) (keyspace.Caller, error) {
	who, err := Original(ctx, g.TLS)
	if err == errGatewayItself && strings.HasPrefix(method, "/grpc.") { // health and reflection
		who, err = Of(ctx, g.TLS), nil
	}
	if err == nil {
		err = g.Check(who)
	}
	return who, Status(err)
}

// StoreUnary is a store's interceptor for unary calls.
func (g Guard) StoreUnary(ctx context.Context, req any, info *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
	if _, err := g.admit(ctx, info.FullMethod); err != nil {
		return nil, err
	}
	return next(ctx, req)
}

// StoreStream is a store's interceptor for streams. Once BatchCommands is open, the store's gate
// refuses each command by itself: ending the stream would lose the outcomes of those in service.
func (g Guard) StoreStream(srv any, stream grpc.ServerStream, info *grpc.StreamServerInfo, next grpc.StreamHandler) error {
	who, err := g.admit(stream.Context(), info.FullMethod)
	switch commands := info.FullMethod == "/tikvpb.Tikv/BatchCommands"; {
	case err == nil && commands:
		return next(srv, stream)
	case err == nil:
		return g.serve(who, srv, stream, next)
	case commands:
		select {
		case <-time.After(refusalPause):
		case <-stream.Context().Done():
		}
	}
	return err
}
