package server

import (
	"context"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/internal/gcservice"
)

// pdService implements pdpb.PD. Methods that it does not define answer Unimplemented.
type pdService struct {
	*gcservice.Service
	*Server
}

func (s *pdService) GetMembers(ctx context.Context, req *pdpb.GetMembersRequest) (*pdpb.GetMembersResponse, error) {
	s.logForeignStore(req.GetHeader().GetClusterId())
	if err := s.exchangeNotices(ctx); err != nil {
		return nil, err
	}

	list, err := s.members()
	if err == nil {
		extpb.GetMembersResponse(list).AddVitals(s.vitals(s.host.Clock.Now()))
		extpb.GetMembersResponse(list).AddForwardsOwnService(true)
		extpb.GetMembersResponse(list).AddAppliesStoredKeys(true)
	}
	return list, err
}

// logForeignStore logs when a store of another cluster calls while a recovered scheduler still
// waits for its first store: most likely recover-cluster-id is mistyped. It does not log the
// same cluster twice in a row.
func (s *Server) logForeignStore(id uint64) {
	t := s.term.Load()
	if id == 0 || id == s.ClusterID() || t == nil || !t.cluster.AwaitsStores() || s.foreignCluster.Swap(id) == id {
		return
	}
	s.log.Error("a store of another cluster contacted this scheduler: to recover that cluster, "+
		"restart with an empty data-dir and recover-cluster-id = the store's cluster", "store_cluster", id, "cluster", s.ClusterID())
}

func (s *pdService) GetClusterInfo(context.Context, *pdpb.GetClusterInfoRequest) (*pdpb.GetClusterInfoResponse, error) {
	if s.ClusterID() == 0 {
		return nil, errNotStarted
	}
	return &pdpb.GetClusterInfoResponse{
		Header: s.header(), ServiceModes: []pdpb.ServiceMode{pdpb.ServiceMode_PD_SVC_MODE},
	}, nil
}

func (s *pdService) AllocID(ctx context.Context, req *pdpb.AllocIDRequest) (*pdpb.AllocIDResponse, error) {
	t, err := s.leading(req.Header)
	if err != nil {
		return nil, err
	}
	count := max(extpb.AllocIDRequest(req).Count(), 1)
	first, err := t.ids.Alloc(ctx, count)
	if err != nil {
		return nil, callError(err)
	}

	resp := &pdpb.AllocIDResponse{Header: s.header(), Id: first + uint64(count) - 1}
	extpb.AllocIDResponse(resp).AddCount(count)
	return resp, nil
}

func (s *pdService) IsBootstrapped(_ context.Context, req *pdpb.IsBootstrappedRequest) (*pdpb.IsBootstrappedResponse, error) {
	t, err := s.leading(req.Header)
	if err != nil {
		return nil, err
	}
	return &pdpb.IsBootstrappedResponse{Header: s.header(), Bootstrapped: t.cluster.Bootstrapped()}, nil
}

func (s *pdService) Bootstrap(ctx context.Context, req *pdpb.BootstrapRequest) (*pdpb.BootstrapResponse, error) {
	t, err := s.leading(req.Header)
	if err != nil {
		return nil, err
	}
	err = t.cluster.Bootstrap(ctx, req.Store, req.Region)
	if err == nil {
		s.log.Info("cluster bootstrapped", "region", req.Region.Id, "store", req.Store.Id, "count", len(req.Region.Peers))
	}
	header, err := s.outcome(err)
	if err != nil {
		return nil, err
	}
	return &pdpb.BootstrapResponse{Header: header}, nil
}

func (s *pdService) GetClusterConfig(_ context.Context, req *pdpb.GetClusterConfigRequest) (*pdpb.GetClusterConfigResponse, error) {
	t, err := s.leading(req.Header)
	if err != nil {
		return nil, err
	}
	meta := t.cluster.Meta()
	if t.takeover.Unconfirmed() != "" {
		extpb.Cluster(meta).AddSettingsWanted(true)
	}
	t.clocks.addTime(extpb.Cluster(meta)) // a store asks for this before it begins to lead
	return &pdpb.GetClusterConfigResponse{Header: s.header(), Cluster: meta}, nil
}

func (s *pdService) PutStore(ctx context.Context, req *pdpb.PutStoreRequest) (*pdpb.PutStoreResponse, error) {
	t, err := s.leading(req.Header)
	if err != nil {
		return nil, err
	}
	if err := t.passTimestamps(ctx, req.Store); err != nil {
		return nil, callError(err)
	}
	if err := t.takeover.Receive(ctx, req.Store); err != nil {
		return nil, callError(err)
	}
	t.applyStaged(req.Store)
	err = t.cluster.PutStore(ctx, req.Store)
	if err == nil {
		s.log.Info("store registered", "store", req.Store.Id, "address", req.Store.Address, "version", req.Store.Version)
	}
	header, err := s.outcome(err)
	if err != nil {
		return nil, err
	}
	return &pdpb.PutStoreResponse{Header: header}, nil
}

// awaitsTimestampBound reports whether only the stores know which timestamps a lost scheduler gave.
func (t *term) awaitsTimestampBound() bool {
	return t.cluster.AwaitsStores() || t.takeover != nil && t.takeover.AwaitsFirstStore() // nil while the term opens
}

// passTimestamps raises timestamps above the bound that a store has from a lost scheduler. The
// bound of a registered store came from this scheduler.
func (t *term) passTimestamps(ctx context.Context, s *metapb.Store) error {
	if s == nil || t.cluster.Registered(s.Id) && !t.takeover.AwaitsRegistration(s.Id) {
		return nil
	}
	return t.oracle.Pass(ctx, extpb.Store(s).Timestamp())
}

func (s *pdService) GetStore(_ context.Context, req *pdpb.GetStoreRequest) (*pdpb.GetStoreResponse, error) {
	t, err := s.leading(req.Header)
	if err != nil {
		return nil, err
	}
	store, err := t.cluster.Locate(req.StoreId)
	if err != nil {
		header, err := s.refusal(err)
		return &pdpb.GetStoreResponse{Header: header}, err
	}
	return &pdpb.GetStoreResponse{Header: s.header(), Store: store.Meta, Stats: store.Stats}, nil
}

// GetAllStores also answers before the bootstrap, when the stores wait for each other. It omits
// stores that have not registered since a recovery.
func (s *pdService) GetAllStores(_ context.Context, req *pdpb.GetAllStoresRequest) (*pdpb.GetAllStoresResponse, error) {
	t, err := s.leading(req.Header)
	if err != nil {
		return nil, err
	}
	var metas []*metapb.Store
	for _, store := range t.cluster.Stores() {
		if store.Removed() && !req.ExcludeTombstoneStores || store.Registered() && !store.Removed() {
			metas = append(metas, store.Meta)
		}
	}
	return &pdpb.GetAllStoresResponse{Header: s.header(), Stores: metas}, nil
}

func (s *pdService) StoreHeartbeat(ctx context.Context, req *pdpb.StoreHeartbeatRequest) (*pdpb.StoreHeartbeatResponse, error) {
	t, err := s.leading(req.Header)
	if err != nil {
		return nil, err
	}

	received := extpb.StoreStats(req.Stats)
	replicas := received.Replicas()
	if err := s.skipUsedID(t, replicas.HighestID); err != nil { // before splits see this heartbeat
		return nil, callError(err)
	}

	if id := req.Stats.GetStoreId(); t.takeover.AwaitsRegistration(id) {
		header, err := s.refusal(&cluster.StoreNotFound{Store: id}) // the store then registers
		return &pdpb.StoreHeartbeatResponse{Header: header}, err
	}

	store, err := t.cluster.StoreHeartbeat(req.Stats)
	s.metrics.heartbeat("store", err)
	if err != nil {
		header, err := s.refusal(err)
		return &pdpb.StoreHeartbeatResponse{Header: header}, err
	}
	t.coordinator.ObserveStore(req.Stats)
	t.clocks.observe(store.Meta.Address, received.Vitals().Clock)
	if err := t.kept.observe(ctx, s.env.Now(), store.Meta.Id, replicas.Kept); err != nil {
		s.log.Warn("watches could not be reset for a kept replica; the next heartbeat retries", "err", err)
	}

	// A store gets only the fields that its heartbeat shows it to understand.
	fields := t.copies.Answer(req.Stats)
	extpb.Unshare(&fields) // other responses have the same copy of the settings
	if received.HasTransferLimits() {
		fields.AddTransfersWanted(true)
	}
	if received.HasResetRound() {
		fields.AddResetRound(uint64(t.kept.current()))
	}

	resp := &pdpb.StoreHeartbeatResponse{
		Header: s.header(), ClusterVersion: Version, State: store.Meta.NodeState,
		RecoveryPlan: t.coordinator.HandleStoreReport(ctx, store.Meta.Id, req.StoreReport),
	}
	*extpb.StoreHeartbeatResponse(resp) = fields
	return resp, nil
}
