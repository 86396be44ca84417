package etcdapi

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/version"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/gateway/internal/httpapi"
)

const healthTimeout = 5 * time.Second

// clusterVersion is that of the etcd whose code evaluates the requests, without its patch number.
var clusterVersion = version.Cluster(version.Version) + ".0"

// checkHealth returns nil if a linearizable read is possible.
func (e *endpoint) checkHealth(ctx context.Context) error {
	if e.view.Load().err != nil {
		e.server.schedulerPoller.catalog.refresh(ctx)
	}
	v := e.view.Load()
	if v.err != nil {
		return v.err
	}

	limited, cancel := context.WithTimeout(ctx, healthTimeout)
	defer cancel()

	_, err := v.binding.store.Sync(limited)
	return e.translate(ctx, err)
}

// serveProbe serves the routes that need no permission, and reports whether the request was for one.
func (x *jsonExchange) serveProbe(ctx context.Context) bool {
	switch x.request.URL.Path {
	case "/version":
		x.respond(http.StatusOK, version.Versions{Server: version.Version, Cluster: clusterVersion, Storage: clusterVersion})
	case "/health":
		x.serveHealth(ctx)
	case "/serving":
		x.serveServing(ctx)
	default:
		return x.serveChecks(ctx)
	}
	return true
}

func (x *jsonExchange) serveHealth(ctx context.Context) {
	e, query := x.call.endpoint, x.request.URL.Query()

	var reason string
	if e.checkSpace() != nil && !slices.Contains(query["exclude"], "NOSPACE") {
		reason = "ALARM NOSPACE"
	} else if query.Get("serializable") != "true" {
		reason = status.Convert(e.checkHealth(ctx)).Message()
	}

	if reason != "" {
		x.respond(http.StatusServiceUnavailable, map[string]string{"health": "false", "reason": reason})
		return
	}
	x.respond(http.StatusOK, map[string]string{"health": "true", "reason": ""})
}

// checkServing returns nil if a load balancer should send the keyspace's clients to this gateway.
func (e *endpoint) checkServing(ctx context.Context) error {
	// The site comes first, because checkHealth would poll the scheduler for each probe of a standby.
	if err := e.server.o.Catalog.CheckSite(); err != nil {
		return err
	}
	if reason := e.withdrawal.reason.Load(); reason != nil {
		return *reason
	}
	return cmp.Or(e.checkIntact(ctx), e.checkHealth(ctx))
}

func (x *jsonExchange) serveServing(ctx context.Context) {
	e := x.call.endpoint
	if err := e.checkServing(ctx); err != nil {
		x.respondWithText(http.StatusServiceUnavailable, status.Convert(err).Message()+"\n")
		return
	}
	httpapi.SetPromotion(x.Header(), e.server.o.Catalog.Promotion())
	x.respondWithText(http.StatusOK, "ok\n")
}

// health is gRPC's health service.
type health struct {
	healthpb.UnimplementedHealthServer
	endpoint *endpoint
}

func (h health) Check(ctx context.Context, _ *healthpb.HealthCheckRequest) (*healthpb.HealthCheckResponse, error) {
	if h.endpoint.checkHealth(ctx) != nil {
		return &healthpb.HealthCheckResponse{Status: healthpb.HealthCheckResponse_NOT_SERVING}, nil
	}
	return &healthpb.HealthCheckResponse{Status: healthpb.HealthCheckResponse_SERVING}, nil
}

// Watch sends the status, and then each change. While the endpoint is well, it reads nothing itself,
// because the store's own rounds notice a fault.
func (h health) Watch(r *healthpb.HealthCheckRequest, stream healthpb.Health_WatchServer) error {
	ctx, sent := stream.Context(), healthpb.HealthCheckResponse_UNKNOWN
	for {
		faulty := callOf(ctx).binding.store.Head().Err != nil || h.endpoint.withdrawal.reason.Load() != nil
		if sent != healthpb.HealthCheckResponse_SERVING || faulty {
			now, _ := h.Check(ctx, r) // it has no errors
			if now.Status != sent {
				if err := stream.Send(now); err != nil {
					return err
				}
				sent = now.Status
			}
		}

		if !await(ctx, time.After(leaderCheckInterval)) {
			return ctx.Err()
		}
	}
}
