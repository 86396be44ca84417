package access

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"strings"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/caller"
	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/usage"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/internal/catalog"
	"github.com/flotillakv/flotilla/security/guard"
)

const (
	accessRoute = "/pd/api/v1/flotilla/access"
	eventsRoute = "/pd/api/v1/flotilla/events" // events name the rights of other users
)

var errUnknown = errcode.New(errcode.Unavailable, "this scheduler does not know the rights of users yet")

// Port checks the requests to one member. It gives their contexts the caller for caller.From.
type Port struct {
	Guard   caller.Guard
	Cluster func() *cluster.Cluster // nil while the member does not lead
	Keeper  func() *catalog.Keeper  // nil while the member does not lead
	Env     env.Env

	FirstSerial string // of the certificate with which the member has started
	Replacement bool   // the member was started to replace a lost scheduler

	seen         seenTable
	storeCallers sync.Map // of keyspace.Caller, by the id of the store

	meterOnce  sync.Once
	rejections *usage.Meter // use meter
}

// Unsecured reports whether rights are on, and this member cannot enforce them.
func (p *Port) Unsecured() bool {
	x := p.Guard.Index()
	return x != nil && x.Access.Enabled && !caller.Secured(p.Guard.TLS)
}

// admit refuses a caller whose certificate is revoked, or may be.
func (p *Port) admit(who keyspace.Caller) error {
	if p.Guard.Index() == nil && p.Guard.Restricts(who) {
		return errUnknown
	}
	return p.Guard.Check(who)
}

func (p *Port) admitCall(ctx context.Context) (keyspace.Caller, error) {
	direct := caller.Of(ctx, p.Guard.TLS)
	who := p.original(direct, metadata.ValueFromIncomingContext(ctx, userHeader))
	err := cmp.Or(p.Guard.Check(direct), p.admit(who))
	if errors.Is(err, errUnknown) {
		return who, status.Error(codes.Unavailable, err.Error())
	}
	if err != nil && p.Guard.Check(who) != nil {
		p.noteRevoked(who)
	}
	return who, caller.Status(err)
}

// Unary is the interceptor for unary calls.
func (p *Port) Unary(ctx context.Context, req any, info *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
	// This comes first, or a call could pass both checks while the catalog arrives between them.
	if p.awaitsAdoption(ctx, info.FullMethod) {
		return nil, status.Error(codes.Unavailable, errAdopting.Error())
	}

	who, err := p.admitCall(ctx)
	if err != nil {
		return nil, err
	}
	p.seen.note(who, p.Env.Now(), 0)
	for _, user := range caller.Recent(ctx, p.Guard.TLS) {
		p.seen.note(user, p.Env.Now(), 0)
	}
	p.noteStore(who, info.FullMethod, req)
	if err := p.checkCall(who, info.FullMethod, req); err != nil {
		return nil, caller.Status(err)
	}
	if err := cmp.Or(p.checkLinkReport(ctx, req), p.checkGatewayMark(ctx, info.FullMethod)); err != nil {
		return nil, err
	}
	if err := p.checkGatewayRelease(ctx, info.FullMethod, req); err != nil {
		return nil, err
	}
	return next(caller.With(ctx, who), req)
}

// Stream is the interceptor for streams.
func (p *Port) Stream(srv any, stream grpc.ServerStream, info *grpc.StreamServerInfo, next grpc.StreamHandler) error {
	who, err := p.admitCall(stream.Context())
	if err != nil {
		return err
	}
	p.seen.note(who, p.Env.Now(), +1)
	defer func() { p.seen.note(who, p.Env.Now(), -1) }()
	return p.Guard.Stream(srv, namedStream{stream, caller.With(stream.Context(), who)}, info, next)
}

type namedStream struct {
	grpc.ServerStream
	ctx context.Context
}

func (s namedStream) Context() context.Context { return s.ctx }

// Handler guards an HTTP port.
func (p *Port) Handler(next http.Handler) http.Handler {
	return p.Guard.Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		who := p.original(caller.OfRequest(r, p.Guard.TLS), r.Header.Values(userHeader))
		if err := p.checkRequest(who, r); err != nil {
			caller.Refuse(w, err)
			return
		}
		p.seen.noteRequest(who, p.Env.Now())
		next.ServeHTTP(w, r.WithContext(caller.With(r.Context(), who)))
	}))
}

func (p *Port) checkRequest(who keyspace.Caller, r *http.Request) error {
	if !strings.HasPrefix(r.URL.Path, "/pd/api/") { // probes and metrics also work without the catalog
		return nil
	}
	switch err := p.admit(who); {
	case err != nil:
		return err
	case strings.HasPrefix(r.URL.Path, accessRoute) && !guard.HTTPAllowed(p.Guard.TLS, r, guard.Admin):
		return errcode.New(errcode.PermissionDenied, "only for administrators")
	case reachesKeys(r.URL.Path) && p.Guard.TLS.Enabled() && p.Guard.Index() == nil: // the administrator may be revoked
		return errUnknown
	case r.URL.Path == eventsRoute && p.Guard.Restricts(who):
		return caller.ErrAdministrators
	}
	return nil
}

// reachesKeys reports whether a route reads or changes keys with the member's own certificate.
func reachesKeys(path string) bool {
	first, _, _ := strings.Cut(strings.TrimPrefix(path, "/pd/api/v1/flotilla/"), "/")
	return first == "keys" || first == "transactions"
}
