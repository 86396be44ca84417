package caller

import (
	"context"
	"net/http"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/security"
	"github.com/flotillakv/flotilla/security/guard"
)

// Of returns the sender of a gRPC call to a server with the configuration t.
func Of(ctx context.Context, t *security.TLS) keyspace.Caller { return Sender(ctx).caller(t) }

// Sender returns the identity in the verified certificate of a gRPC call.
func Sender(ctx context.Context) Identity {
	if from, ok := peer.FromContext(ctx); ok {
		if info, ok := from.AuthInfo.(credentials.TLSInfo); ok && len(info.State.VerifiedChains) > 0 {
			return Identify(info.State.VerifiedChains[0][0])
		}
	}
	return Identity{}
}

// OfRequest is like Of for an HTTP request.
func OfRequest(r *http.Request, t *security.TLS) keyspace.Caller {
	return Identify(guard.HTTPCertificate(r)).caller(t)
}

type contextKey struct{}

// With returns a context that serves a request of who.
func With(ctx context.Context, who keyspace.Caller) context.Context {
	return context.WithValue(ctx, contextKey{}, who)
}

// From returns the caller of With, or one without a certificate. The scheduler's handlers use it
// instead of Of, because a forwarded request comes with the certificate of a member.
func From(ctx context.Context) keyspace.Caller {
	who, _ := ctx.Value(contextKey{}).(keyspace.Caller)
	return who
}

// Secured reports whether a process with the configuration t can enforce rights.
func Secured(t *security.TLS) bool {
	return t.Enabled() && len(t.AdminCN) > 0 && len(t.PeerCN) > 0 && len(t.SchedulerCN) > 0
}
