package caller

import (
	"context"
	"crypto/x509"
	"net/http"
	"slices"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/security"
	"github.com/flotillakv/flotilla/security/authority"
)

// Of returns the sender of a gRPC call to a server with the configuration t.
func Of(ctx context.Context, t *security.TLS) keyspace.Caller {
	if from, ok := peer.FromContext(ctx); ok {
		if info, ok := from.AuthInfo.(credentials.TLSInfo); ok && len(info.State.VerifiedChains) > 0 {
			return OfCertificate(info.State.VerifiedChains[0][0], t)
		}
	}
	return keyspace.Caller{}
}

// OfRequest is like Of for an HTTP request.
func OfRequest(r *http.Request, t *security.TLS) keyspace.Caller {
	if c := security.HTTPCertificate(r); c != nil {
		return OfCertificate(c, t)
	}
	return keyspace.Caller{}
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

// OfCertificate returns the holder of a certificate. Only a name that t lists is privileged: an
// empty list gives no rights on keyspaces.
func OfCertificate(c *x509.Certificate, t *security.TLS) keyspace.Caller {
	name := c.Subject.CommonName
	who := keyspace.Caller{User: name, Serial: c.SerialNumber.Text(16)}
	who.Privileged = slices.Contains(t.AdminCN, name) || slices.Contains(t.PeerCN, name) || slices.Contains(t.SchedulerCN, name)
	if units := c.Subject.OrganizationalUnit; name == string(authority.Client) && len(units) > 0 {
		who.User = units[0]
	}
	return who
}

// Secured reports whether a process with the configuration t can enforce rights.
func Secured(t *security.TLS) bool {
	return t.Enabled() && len(t.AdminCN) > 0 && len(t.PeerCN) > 0 && len(t.SchedulerCN) > 0
}
