package core

import (
	"context"
	"net/http"
	"strings"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/flotillakv/flotilla/internal/caller"
	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/keyspace"
)

// maxAwaitingTokens limits the requests that wait because their token may be newer than the catalog.
const maxAwaitingTokens = 256

var (
	// ErrNoCredential rejects a request over TLS that has neither a certificate nor a token.
	ErrNoCredential = unauthenticated("the request has no credential: " +
		"send a token in the header Authorization: Bearer TOKEN, or use a client certificate")

	// ErrBadToken has one text for all causes, so that it tells a stranger nothing about the cluster.
	ErrBadToken = unauthenticated("the token is wrong, has expired or is revoked, or the cluster accepts no tokens: " +
		"ask an administrator to check flotilla access token list")

	errUnlistedGateway = errcode.New(errcode.PermissionDenied, "the gateway may not see the tokens: "+
		"list its common name in security.cert-gateway-cn of every scheduler and store")
)

func unauthenticated(message string) error {
	return &refusal{Failure{errcode.PermissionDenied, message, http.StatusUnauthorized, codes.Unauthenticated}}
}

// Secret returns the token in the first of some headers that has one, or "". etcd's clients leave
// out the scheme Bearer. Other schemes are meant for proxies, and are ignored.
func Secret(headers ...string) string {
	for _, header := range headers {
		switch words := strings.Fields(header); {
		case len(words) == 1:
			return words[0]
		case len(words) == 2 && strings.EqualFold(words[0], "Bearer"):
			return words[1]
		}
	}
	return ""
}

// AcceptsTokens reports whether the cluster accepts tokens, so that a client may connect without a certificate.
func (s *Service) AcceptsTokens() bool {
	c := s.catalog.state.Load().catalog
	return c != nil && c.Access.AcceptsTokens()
}

// NeedsToken reports whether a connection with the given certificate, which may be the zero value,
// leaves its caller unknown. Without TLS nobody needs a credential.
func (s *Service) NeedsToken(certificate caller.Identity) bool {
	return s.secured && certificate == (caller.Identity{})
}

// Identify returns the caller of a request, given the certificate of its connection and the result
// of Secret. A certificate always decides, also if it is revoked: the secret is then not looked at.
// Besides ErrNoCredential and ErrBadToken, it returns errors that mean to try again.
func (s *Service) Identify(ctx context.Context, certificate caller.Identity, secret string) (caller.Identity, error) {
	switch {
	case !s.NeedsToken(certificate):
		return certificate, nil
	case secret == "":
		return caller.Identity{}, ErrNoCredential
	}

	t, err := s.token(ctx, secret)
	if err != nil {
		return caller.Identity{}, err
	}
	return caller.OfToken(t), nil
}

// CheckCertificate rejects a revoked certificate or token, and a caller over TLS who has neither.
// Begin does so too, so it is for the routes that begin no call.
func (s *Service) CheckCertificate(who caller.Identity) error {
	if s.NeedsToken(who) {
		return ErrNoCredential
	}
	return s.catalog.checkCertificate(who)
}

// LogIn is like Identify for a user's name and password.
func (s *Service) LogIn(ctx context.Context, user, password string) error {
	t, err := s.token(ctx, password)
	if err == nil && t.User != user {
		return ErrBadToken
	}
	return err
}

// token returns the valid token that has a secret. It counts a rejection only if the secret is right,
// so that nobody can raise findings about another user.
func (s *Service) token(ctx context.Context, secret string) (*keyspace.Token, error) {
	t, err := s.catalog.token(ctx, secret)
	if err == nil {
		return t, nil
	}

	if t != nil {
		s.countRejection(caller.OfToken(t))
	}
	return nil, err
}

// token returns the token that has a secret. If that token is no longer valid, it also returns
// ErrBadToken.
func (c *Catalog) token(ctx context.Context, secret string) (*keyspace.Token, error) {
	serial, ok := keyspace.SerialOfSecret(secret)
	if !ok {
		return nil, ErrBadToken
	}

	known := c.state.Load().catalog
	if known == nil || known.Access.Token(serial) == nil {
		var err error
		if known, err = c.awaitNext(ctx); err != nil {
			return nil, err
		}
	}

	if known.Roles == nil && known.Access.AcceptsTokens() {
		return nil, errUnlistedGateway
	}

	t := known.Access.Token(serial)
	if t == nil {
		t = c.state.Load().deleted.find(serial) // Revokes is true for it
	}

	switch {
	case t == nil || !t.Matches(secret):
		return nil, ErrBadToken
	case t.ExpiredAt(known.ClusterTime(time.Now())) || known.Revokes(keyspace.Caller{Serial: serial, Token: true}):
		return t, ErrBadToken
	}
	return t, nil
}

// awaitNext returns a catalog that was fetched after the call, so that a new token works at once.
// Anybody can cause this call. It therefore starts no fetch before the copy is due for one.
func (c *Catalog) awaitNext(ctx context.Context) (*keyspace.Catalog, error) {
	defer c.awaiting.Add(-1)
	if c.awaiting.Add(1) > maxAwaitingTokens {
		return nil, unavailable("too many requests have an unknown token: try again later")
	}

	switch s := c.awaitFetch(ctx, catalogLife); {
	case s == nil:
		return nil, errcode.New(errcode.FromContext(ctx.Err()), "the call ended before its token was checked")
	case s.err != nil:
		return nil, unavailable("the gateway does not know the token, and reaches no scheduler: try again later")
	default:
		return s.catalog, nil
	}
}

// checkExpiry ends a stream whose token has expired. The stores enforce all else that ends a token.
func (c *Call) checkExpiry() error {
	if known := c.service.catalog.state.Load().catalog; known != nil {
		return c.who.CheckExpiry(known)
	}
	return nil
}
