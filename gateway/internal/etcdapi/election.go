package etcdapi

import (
	"cmp"
	"context"

	"go.etcd.io/etcd/client/v3/concurrency"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
)

// electionService implements etcd's service Election with etcd's own server.
type electionService struct {
	v3electionpb.UnimplementedElectionServer
	*dataServices
}

func (s electionService) Campaign(
	ctx context.Context, r *v3electionpb.CampaignRequest,
) (*v3electionpb.CampaignResponse, error) {
	campaign := func(c *localCall) (*v3electionpb.CampaignResponse, error) {
		return v3election.NewElectionServer(c.client).Campaign(c.ctx, r)
	}
	return callWaiting(ctx, s.dataServices, concurrency.ErrElectionNotLeader, campaign)
}

func (s electionService) Proclaim(
	ctx context.Context, r *v3electionpb.ProclaimRequest,
) (*v3electionpb.ProclaimResponse, error) {
	return callLocal(ctx, s.dataServices, func(c *localCall) (*v3electionpb.ProclaimResponse, error) {
		return v3election.NewElectionServer(c.client).Proclaim(c.ctx, r)
	})
}

func (s electionService) Leader(
	ctx context.Context, r *v3electionpb.LeaderRequest,
) (*v3electionpb.LeaderResponse, error) {
	return callLocal(ctx, s.dataServices, func(c *localCall) (*v3electionpb.LeaderResponse, error) {
		return v3election.NewElectionServer(c.client).Leader(c.ctx, r)
	})
}

func (s electionService) Resign(
	ctx context.Context, r *v3electionpb.ResignRequest,
) (*v3electionpb.ResignResponse, error) {
	return callLocal(ctx, s.dataServices, func(c *localCall) (*v3electionpb.ResignResponse, error) {
		return v3election.NewElectionServer(c.client).Resign(c.ctx, r)
	})
}

func (s electionService) Observe(r *v3electionpb.LeaderRequest, stream v3electionpb.Election_ObserveServer) error {
	store, err := s.storeFor(stream.Context())
	if err != nil {
		return err
	}

	return runStream(stream.Context(), store, func(ctx context.Context) error {
		_, err := callLocal(ctx, s.dataServices, func(c *localCall) (any, error) {
			// etcd's server returns nil when a read or a watch has failed.
			err := v3election.NewElectionServer(c.client).Observe(r, observeStream{stream, c.ctx})
			return nil, cmp.Or(err, c.ctx.Err())
		})
		return err
	})
}

// observeStream is a stream with the context of a localCall.
type observeStream struct {
	v3electionpb.Election_ObserveServer
	ctx context.Context
}

func (s observeStream) Context() context.Context { return s.ctx }
