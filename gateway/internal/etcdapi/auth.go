package etcdapi

import (
	"context"
	"errors"
	"strings"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/flotillakv/flotilla/gateway/internal/core"
)

// ignoredToken is the token of a caller who needs none. It opens nothing.
const ignoredToken = "unused"

// auth is etcd's Auth service. It has no sessions: the token that it returns is the password
// itself, so every gateway accepts it, also after a restart.
type auth struct {
	pb.UnimplementedAuthServer
	endpoint  *endpoint
	plaintext sync.Once // limits the log
}

// Authenticate accepts any password from a caller who has a certificate, or no TLS. An error would
// be more honest, but only some clients go on after etcd's "authentication is not enabled".
func (a *auth) Authenticate(ctx context.Context, req *pb.AuthenticateRequest) (*pb.AuthenticateResponse, error) {
	e := a.endpoint
	service := e.server.o.Service

	if !service.NeedsToken(callOf(ctx).who) {
		if !e.server.o.TLS.Enabled() {
			a.plaintext.Do(func() { e.log.Warn("an etcd client has sent a password, which protects nothing without TLS") })
		}
		return &pb.AuthenticateResponse{Header: e.currentHeader(ctx), Token: ignoredToken}, nil
	}

	// A password that was read from a file often ends with its newline, which no header could carry.
	secret := strings.TrimSpace(req.Password)
	switch err := service.LogIn(ctx, req.Name, secret); {
	case errors.Is(err, core.ErrBadToken):
		// The name stays out of the log, because a mistaken configuration may have the secret there.
		e.denials.Do(func() {
			e.log.Warn("an etcd client's password is not a valid token of its user: see flotilla access token list")
		})
		return nil, rpctypes.ErrGRPCAuthFailed
	case err != nil:
		return nil, err
	}

	// The header has no revision, because the user may lack the permission to read.
	return &pb.AuthenticateResponse{Header: e.header(0), Token: secret}, nil
}

// AuthStatus says whether this caller needs its password.
func (a *auth) AuthStatus(ctx context.Context, _ *pb.AuthStatusRequest) (*pb.AuthStatusResponse, error) {
	return &pb.AuthStatusResponse{Header: a.endpoint.currentHeader(ctx), Enabled: callOf(ctx).who.HasToken(), AuthRevision: 1}, nil
}
