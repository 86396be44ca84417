package server

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"crypto/x509"
	"net"
	"net/http"
	"net/url"
	"path"
	"sync/atomic"
	"time"

	"github.com/pkg/errors"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/internal/events"
	"github.com/flotillakv/flotilla/scheduler/storage"
	"github.com/flotillakv/flotilla/security/guard"
)

const (
	callerHeader = "flotilla-caller"
	tokenTimeout = 3 * time.Second
)

// auditor connects a member's ports to the audit log of package events. It finds out who has sent a
// request, and acknowledges the request only once its events are stored.
//
// The leader sees only the certificate of a member that forwards a request, so that member names
// the caller in a header. The header also carries a token from the database, which only members can
// read. The member's certificate would not do as proof: there may be none, stores and
// administrators may share it, and a member of an earlier release passes on any header that a
// caller has invented.
type auditor struct {
	Member   string                                        // its name
	KV       func() storage.KV                             // nil until the member has joined its cluster
	Log      func() *events.Log                            // nil while the member does not lead
	Forwards func(ctx context.Context, method string) bool // the member passes this gRPC call on

	token atomic.Pointer[string]
}

// memberToken returns the token that the members share. The first that needs it creates it.
func (a *auditor) memberToken(ctx context.Context) (string, error) {
	kv := a.KV()
	if kv == nil {
		return "", errors.New("this member has not joined its cluster")
	}
	ctx, cancel := context.WithTimeout(ctx, tokenTimeout)
	defer cancel()
	for a.token.Load() == nil {
		item, err := kv.Get(ctx, storage.MemberTokenPath)
		if item != nil {
			a.token.Store(new(string(item.Value)))
		} else if err == nil {
			_, err = kv.Commit(ctx, storage.Txn{
				If: []storage.Cond{{Key: storage.MemberTokenPath}}, Then: []storage.Op{storage.Put(storage.MemberTokenPath, []byte(rand.Text()))},
			})
		}
		if err != nil && !errors.Is(err, storage.ErrConflict) {
			return "", errors.Wrap(err, "the members cannot reach their database")
		}
	}
	return *a.token.Load(), nil
}

// nameCaller returns the header for a request to another member, or "" if ctx has no caller.
func (a *auditor) nameCaller(ctx context.Context) (string, error) {
	caller, ok := events.CallerOf(ctx)
	if !ok {
		return "", nil
	}
	token, err := a.memberToken(ctx)
	return url.Values{"token": {token}, "certificate": {caller.Certificate}, "user": {caller.User}, "address": {caller.Address}, "via": {a.Member}}.Encode(), err
}

// originalCaller returns the caller that a member has named in header, and otherwise the direct one.
func (a *auditor) originalCaller(ctx context.Context, direct admin.Caller, header string) (admin.Caller, error) {
	if header == "" {
		return direct, nil
	}
	named, _ := url.ParseQuery(header) // a malformed one has no valid token
	token, err := a.memberToken(ctx)
	if err == nil && subtle.ConstantTimeCompare([]byte(named.Get("token")), []byte(token)) == 1 {
		direct.Certificate, direct.Address, direct.Via = named.Get("certificate"), named.Get("address"), named.Get("via")
		direct.User = named.Get("user")
	}
	return direct, err
}

// namesOf returns the common name of a certificate, and its holder's name if that differs.
func namesOf(c *x509.Certificate) (common, user string) {
	if units := c.Subject.OrganizationalUnit; len(units) > 0 && units[0] != c.Subject.CommonName {
		user = units[0]
	}
	return c.Subject.CommonName, user
}

func (a *auditor) httpCaller(r *http.Request) (admin.Caller, error) {
	direct := admin.Caller{Cause: "request", Request: r.Method + " " + r.URL.Path}
	if c := guard.HTTPCertificate(r); c != nil {
		direct.Certificate, direct.User = namesOf(c)
	}
	direct.Address, _, _ = net.SplitHostPort(r.RemoteAddr) // empty if the address has another form
	return a.originalCaller(r.Context(), direct, r.Header.Get(callerHeader))
}

// Transport names the caller in the HTTP requests that the member makes for one.
func (a *auditor) Transport(t *http.Transport) http.RoundTripper { return namingTransport{t, a} }

type namingTransport struct {
	*http.Transport
	auditor *auditor
}

func (t namingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	header, err := t.auditor.nameCaller(r.Context())
	if err != nil {
		if r.Body != nil {
			_ = r.Body.Close() // as the interface demands
		}
		return nil, err
	}
	if header != "" {
		r = r.Clone(r.Context())
		r.Header.Set(callerHeader, header)
	}
	return t.Transport.RoundTrip(r)
}

// causes holds the gRPC methods that lead to events.
var causes = map[string]string{
	"/pdpb.PD/PutStore": "store", "/pdpb.PD/Bootstrap": "store", "/keyspacepb.Keyspace/UpdateKeyspaceState": "request",
}

// Unary gives the calls that lead to events their caller, also if they are forwarded.
func (a *auditor) Unary(ctx context.Context, req any, info *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
	cause := causes[info.FullMethod]
	if cause == "" {
		return next(ctx, req)
	}
	caller := admin.Caller{Cause: cause, Request: path.Base(info.FullMethod)}
	if p, ok := peer.FromContext(ctx); ok {
		caller.Address, _, _ = net.SplitHostPort(p.Addr.String()) // empty if the address has another form
		if info, ok := p.AuthInfo.(credentials.TLSInfo); ok && len(info.State.VerifiedChains) > 0 {
			caller.Certificate, caller.User = namesOf(info.State.VerifiedChains[0][0])
		}
	}
	for _, header := range metadata.ValueFromIncomingContext(ctx, callerHeader) {
		var err error
		if caller, err = a.originalCaller(ctx, caller, header); err != nil {
			return nil, status.Error(codes.Unavailable, err.Error())
		}
	}
	ctx, request := events.Begin(ctx, caller, a.Log)
	events.Skip(ctx) // these calls record their own events
	if a.Forwards(ctx, info.FullMethod) {
		header, err := a.nameCaller(ctx)
		if err != nil {
			return nil, status.Error(codes.Unavailable, err.Error())
		}
		ctx = metadata.AppendToOutgoingContext(ctx, callerHeader, header)
	}
	resp, err := next(ctx, req)
	if err == nil && cause == "request" && !request.Finish(ctx) {
		return nil, status.Error(codes.Unavailable, notRecorded)
	}
	return resp, err
}
