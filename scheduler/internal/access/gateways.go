package access

import (
	"context"
	"slices"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/caller"
	"github.com/flotillakv/flotilla/internal/feature"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/internal/pb/schedulerpb"
	"github.com/flotillakv/flotilla/security/guard"
)

// gatewayHeader marks a call that a member passes on for a gateway.
const gatewayHeader = "flotilla-for-gateway"

// FromGateway reports whether a gateway has made a call, directly or through another member.
func (p *Port) FromGateway(ctx context.Context) bool {
	return caller.Sender(ctx).IsGateway(p.Guard.TLS) || markedForGateway(ctx) && guard.CallAllowed(ctx, p.Guard.TLS, guard.Peer)
}

// CatalogForGateway adds what a gateway checks itself to the visible part of a catalog: the revoked
// certificates, the tokens, and who may use the etcd keyspaces.
func (p *Port) CatalogForGateway(visible, whole *keyspace.Catalog) *keyspace.Catalog {
	c, t := *visible, p.Guard.TLS
	c.Access.Revoked, c.Access.RevokedUsers = whole.Access.Revoked, whole.Access.RevokedUsers
	c.Access.Tokens = whole.Access.Tokens
	c.Roles = &keyspace.Roles{Admins: t.AdminCN, Servers: slices.Concat(t.PeerCN, t.SchedulerCN), Gateways: t.GatewayCN}

	c.Keyspaces = slices.Clone(c.Keyspaces)
	for i, k := range whole.Keyspaces {
		if k.Etcd() {
			c.Keyspaces[i].Grants = k.Grants
		}
	}
	return &c
}

func markedForGateway(ctx context.Context) bool {
	return len(metadata.ValueFromIncomingContext(ctx, gatewayHeader)) > 0
}

// checkGatewayMark fails a request for the catalog whose mark is not believed. The gateway would
// get a catalog without the revoked certificates, and admit them.
func (p *Port) checkGatewayMark(ctx context.Context, method string) error {
	if method == schedulerpb.Scheduler_GetCatalog_FullMethodName && markedForGateway(ctx) && !p.FromGateway(ctx) {
		return status.Error(codes.Unavailable, "only a member may forward a gateway's call: check security.cert-scheduler-cn")
	}
	return nil
}

// checkGatewayRelease withholds the catalog from a gateway below feature.Floor, which may admit revoked
// users to etcd's API. A gateway stops serving that API as soon as the scheduler rejects it.
func (p *Port) checkGatewayRelease(ctx context.Context, method string, req any) error {
	r, is := req.(*pdpb.GetClusterConfigRequest)
	if !is || method != schedulerpb.Scheduler_GetCatalog_FullMethodName || !p.FromGateway(ctx) {
		return nil
	}

	if extpb.GetClusterConfigRequest(r).Level() < feature.Floor {
		return caller.Status(keyspace.Denied.Errorf("this gateway %s", feature.TooOld))
	}
	return nil
}

// checkLinkReport keeps clients from raising alarms, and gateways from reporting for a store or a
// scheduler. The table of methods cannot do so, because a gateway has the role of a client.
func (p *Port) checkLinkReport(ctx context.Context, req any) error {
	r, is := req.(*schedulerpb.ReportLinksRequest)
	if !is || guard.CallAllowed(ctx, p.Guard.TLS, guard.Peer) {
		return nil
	}
	if p.FromGateway(ctx) && r.FromStore == 0 && r.FromScheduler == 0 {
		return nil
	}
	return status.Errorf(codes.PermissionDenied, "method %s: only for stores, schedulers, and a gateway's own links",
		schedulerpb.Scheduler_ReportLinks_FullMethodName)
}
