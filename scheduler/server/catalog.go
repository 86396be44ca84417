package server

import (
	"context"
	"errors"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/internal/caller"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/scheduler/internal/catalog"
	"github.com/flotillakv/flotilla/scheduler/internal/catalog/storedata"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

func (s *Server) openCatalog(ctx context.Context, t *term, kv storage.KV) (*catalog.Keeper, error) {
	worker := &storedata.Worker{Cluster: t.cluster, Leading: t.valid, Stores: t.stores, Locks: s.locks.Load(), GC: t.gc}
	return catalog.Open(ctx, catalog.Options{
		KV: kv, Cluster: t.cluster, OlderMember: s.olderMember, Split: t.coordinator.AskSplits, Work: worker.Do,
		Loads: t.coordinator.Loads, Event: t.events.Record, Clock: t.clocks.env(), Env: s.env, Logger: s.log,
		TimeBounds: t.clocks.bounds,
	})
}

// keeper returns nil if this member does not lead.
func (s *Server) keeper() *catalog.Keeper {
	if t := s.term.Load(); t != nil && t.valid() {
		return t.catalog
	}
	return nil
}

// catalogIndex returns the newest catalog that this member knows, or catalog.ErrUnknown.
func (s *Server) catalogIndex() (*keyspace.Index, error) {
	if k := s.keeper(); k != nil {
		return k.Index()
	}
	return s.followed.Index()
}

func (s schedulerService) SyncCatalog(ctx context.Context, req *pdpb.GetClusterConfigRequest) (*pdpb.GetClusterConfigResponse, error) {
	return s.serveCatalog(req, func(k *catalog.Keeper) (keyspace.Update, error) {
		return k.Sync(ctx, keyspace.DecodeReport(extpb.GetClusterConfigRequest(req)))
	})
}

func (s schedulerService) GetCatalog(ctx context.Context, req *pdpb.GetClusterConfigRequest) (*pdpb.GetClusterConfigResponse, error) {
	t, err := s.leading(req.Header)
	if err != nil {
		return nil, err
	}

	return s.serveCatalog(req, func(k *catalog.Keeper) (u keyspace.Update, err error) {
		x, err := s.indexForClients(k)
		if err != nil {
			return u, err
		}
		if extpb.GetClusterConfigRequest(req).RoleOnly() { // every client of a pair asks once a second
			role := &keyspace.Catalog{Standby: x.Standby}
			role.Standby.Source = keyspace.Source{}
			return keyspace.Update{Catalog: t.startCheck.AddTo(role).Encode()}, nil
		}

		visible := catalog.VisibleTo(x.Catalog, caller.From(ctx))
		if s.access.FromGateway(ctx) {
			visible = s.access.CatalogForGateway(visible, x.Catalog)
		}
		return keyspace.Update{Catalog: t.startCheck.AddTo(t.recoveries.AddTo(visible)).Encode()}, nil
	})
}

func (s schedulerService) EnsureDefaultKeyspace(ctx context.Context, req *pdpb.GetClusterConfigRequest) (*pdpb.GetClusterConfigResponse, error) {
	return s.serveCatalog(req, func(k *catalog.Keeper) (keyspace.Update, error) { return keyspace.Update{}, k.EnsureDefault(ctx) })
}

// serveCatalog serves a method that returns a keyspace.Update.
func (s *Server) serveCatalog(req *pdpb.GetClusterConfigRequest, do func(*catalog.Keeper) (keyspace.Update, error)) (*pdpb.GetClusterConfigResponse, error) {
	t, err := s.leading(req.Header)
	if err != nil {
		return nil, err
	}
	resp := &pdpb.GetClusterConfigResponse{Header: s.header()}
	switch u, err := do(t.catalog); {
	case errors.As(err, new(*keyspace.Refusal)):
		resp.Header.Error = &pdpb.Error{Type: pdpb.ErrorType_UNKNOWN, Message: err.Error()}
	case err != nil:
		return nil, callError(err)
	case t.ctx.Err() != nil:
		return nil, errNotLeader
	default:
		resp.Cluster = new(metapb.Cluster)
		*extpb.Cluster(resp.Cluster) = keyspace.EncodeUpdate(u)
		t.clocks.addTime(extpb.Cluster(resp.Cluster))
	}
	return resp, nil
}
