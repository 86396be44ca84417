package etcdapi

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/gateway/internal/core"
	"github.com/flotillakv/flotilla/gateway/internal/grpcapi"
	"github.com/flotillakv/flotilla/gateway/internal/httpapi"
)

// A stranger is a caller over TLS who has shown no credential yet. It reaches only the login and the
// probes. These calls are not admitted, so that they take nothing from the applications, and have
// small limits of their own instead.
//
// The login ignores a token among the headers, because clients send the one that has just failed.

const maxLoginBytes = 4 << 10

// identifyGRPC sets the caller of a gRPC call. It reports whether it has served the call itself.
func (c *call) identifyGRPC(ctx context.Context, rpc grpc.ServerStream) (served bool, err error) {
	service := c.endpoint.server.o.Service
	name, _ := grpc.Method(ctx)
	if name == pb.Auth_Authenticate_FullMethodName && service.NeedsToken(c.who) {
		return true, c.serveStrangerGRPC(ctx, rpc)
	}

	c.who, err = grpcapi.Caller(ctx, service)
	if name == healthpb.Health_Check_FullMethodName && errors.Is(err, core.ErrNoCredential) {
		if c.endpoint.isClosed() {
			return true, grpcapi.ServeStranger(service.Connections(), rpc, func(func(any) error) (any, error) {
				return &healthpb.HealthCheckResponse{Status: healthpb.HealthCheckResponse_NOT_SERVING}, nil
			})
		}
		return true, c.serveStrangerGRPC(ctx, rpc)
	}
	return false, err
}

// isClosed reports whether the endpoint serves nobody. A check of its health would then poll the
// scheduler, which a stranger must not cause.
func (e *endpoint) isClosed() bool { return e.view.Load().err != nil }

func (c *call) serveStrangerGRPC(ctx context.Context, rpc grpc.ServerStream) error {
	return grpcapi.ServeStranger(c.endpoint.server.o.Service.Connections(), rpc, func(decode func(any) error) (any, error) {
		return c.method.unary(c.method.service, ctx, decode, nil)
	})
}

// identify sets the caller of an HTTP request. It reports whether it has served the request itself.
func (x *jsonExchange) identify(ctx context.Context) (served bool, err error) {
	c, r := x.call, x.request
	service := c.endpoint.server.o.Service
	isLogin := r.URL.Path == "/v3/auth/authenticate" || r.URL.Path == "/v3beta/auth/authenticate"
	if isLogin && r.Method == http.MethodPost && service.NeedsToken(c.who) {
		return true, x.serveLogin(ctx)
	}

	c.who, err = httpapi.Identify(service, r)
	if errors.Is(err, core.ErrNoCredential) && x.serveStrangerProbe(ctx) {
		return true, nil
	}
	return false, err
}

func (x *jsonExchange) serveLogin(ctx context.Context) error {
	c := x.call
	c.method = c.endpoint.methods[pb.Auth_Authenticate_FullMethodName]

	_ = x.conn.SetReadDeadline(time.Now().Add(grpcapi.StrangerPatience))
	body, err := readRequest(nil, x.request.Body, x.request.ContentLength, maxLoginBytes)
	if err != nil {
		return err
	}
	_ = x.conn.SetReadDeadline(time.Time{})
	x.Header().Del("Connection")

	decode := func(req any) error {
		if jsonFormat.Unmarshal(body, req) != nil { // the decoder's error may quote the password
			return status.Error(codes.InvalidArgument, `flotilla: the body is not JSON of the form {"name": "USER", "password": "TOKEN"}`)
		}
		return nil
	}
	resp, err := c.method.unary(c.method.service, ctx, decode, nil)
	if err != nil {
		return err
	}

	text, err := jsonFormat.Marshal(resp)
	if err == nil {
		_, _ = x.Write(text) // or the client has gone
	}
	return err
}

// serveStrangerProbe is like serveProbe, but responds only with the verdict. The reasons name
// keyspaces and servers.
func (x *jsonExchange) serveStrangerProbe(ctx context.Context) bool {
	path := x.request.URL.Path
	root, _, _ := strings.Cut(strings.TrimPrefix(path, "/"), "/")
	verdict := &probeVerdict{code: http.StatusOK, header: http.Header{}}

	switch {
	case path == "/version": // clients ask for it before they log in
		return x.serveProbe(ctx)
	case path != "/health" && path != "/serving" && root != "livez" && root != "readyz":
		return false
	case root != "livez" && x.call.endpoint.isClosed():
		verdict.code = http.StatusServiceUnavailable
	default:
		muted := *x
		muted.ResponseWriter = verdict
		if !muted.serveProbe(ctx) {
			return false
		}
	}

	healthy := verdict.code == http.StatusOK
	if path == "/health" {
		x.respond(verdict.code, map[string]string{"health": strconv.FormatBool(healthy), "reason": ""})
		return true
	}

	text := "ok\n"
	if !healthy {
		text = "failed\n"
	}
	httpapi.SetPromotion(x.Header(), verdict.header[core.PromotionHeader])
	x.respondWithText(verdict.code, text)
	return true
}

// probeVerdict is a response that keeps only its status and its header.
type probeVerdict struct {
	code   int
	header http.Header
}

func (v *probeVerdict) Header() http.Header       { return v.header }
func (*probeVerdict) Write(p []byte) (int, error) { return len(p), nil }
func (v *probeVerdict) WriteHeader(code int)      { v.code = code }
