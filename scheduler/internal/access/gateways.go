package access

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/caller"
	"github.com/flotillakv/flotilla/internal/schedulerpb"
	"github.com/flotillakv/flotilla/security"
)

// gatewayHeader marks a call that a member passes on for a gateway.
const gatewayHeader = "flotilla-for-gateway"

// FromGateway reports whether a gateway has made a call, directly or through another member.
func (p *Port) FromGateway(ctx context.Context) bool {
	marked := len(metadata.ValueFromIncomingContext(ctx, gatewayHeader)) > 0
	return caller.Sender(ctx).IsGateway(p.Guard.TLS) || marked && p.Guard.TLS.CallAllowed(ctx, security.Peer)
}

// checkLinkReport keeps clients from raising alarms, and gateways from reporting for a store or a
// scheduler. The table of methods cannot do so, because a gateway has the role of a client.
func (p *Port) checkLinkReport(ctx context.Context, req any) error {
	r, is := req.(*schedulerpb.ReportLinksRequest)
	if !is || p.Guard.TLS.CallAllowed(ctx, security.Peer) {
		return nil
	}
	if p.FromGateway(ctx) && r.FromStore == 0 && r.FromScheduler == 0 {
		return nil
	}
	return status.Errorf(codes.PermissionDenied, "method %s: only for stores, schedulers, and a gateway's own links",
		schedulerpb.Scheduler_ReportLinks_FullMethodName)
}
