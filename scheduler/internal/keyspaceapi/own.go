package keyspaceapi

import (
	"context"
	"fmt"
	"time"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/internal/catalog"
	"github.com/flotillakv/flotilla/scheduler/load"
)

// Service answers requests in one term of the leader.
type Service struct {
	Keeper  *catalog.Keeper
	Cluster *cluster.Cluster

	// OutOfService reports whether gateways have stopped serving a keyspace. It may be nil.
	OutOfService func(name string) bool
}

// List returns all keyspaces but the tombstones.
func (s Service) List() (*keyspaceadmin.List, error) {
	x, err := s.Keeper.Index()
	if err != nil {
		return nil, err
	}
	list := &keyspaceadmin.List{
		Revision: x.Revision, Kind: string(s.Cluster.Kind()), Reserved: x.Reservation == keyspace.Reserved, Keyspaces: []keyspaceadmin.Keyspace{},
	}
	if x.Revision == 0 {
		return list, nil
	}
	list.Unconfirmed = s.Keeper.Unconfirmed(x.Revision)
	usage := s.Keeper.Usage()
	for i := range x.Keyspaces {
		if k := &x.Keyspaces[i]; k.State != keyspace.Tombstone {
			list.Keyspaces = append(list.Keyspaces, *s.describe(k, usage[k.ID], nil))
		}
	}
	return list, nil
}

// Show returns one keyspace.
func (s Service) Show(name string) (*keyspaceadmin.Keyspace, error) {
	x, k, err := s.named(name)
	if err != nil {
		return nil, err
	}
	return s.describe(k, s.Keeper.Usage()[k.ID], s.Keeper.Unconfirmed(x.Revision)), nil
}

// Create creates a keyspace.
func (s Service) Create(ctx context.Context, req keyspaceadmin.CreateRequest) (*keyspaceadmin.Keyspace, error) {
	k, err := s.Keeper.Create(ctx, catalog.Spec{
		Name: req.Name, Prefix: req.Prefix, Raw: req.Raw, Kind: req.OnlyKind(),
		Quota: keyspace.Quota(req.Quota), Config: req.Config,
	})
	return s.changed(ctx, k, err)
}

// SetQuota changes the limits of a keyspace.
func (s Service) SetQuota(ctx context.Context, name string, req keyspaceadmin.QuotaRequest) (*keyspaceadmin.Keyspace, error) {
	if req.Bytes == nil && req.Requests == nil {
		return nil, invalidf("a quota needs bytes or requests; 0 removes a limit")
	}
	_, k, err := s.named(name)
	if err == nil {
		k, err = s.Keeper.SetQuota(ctx, k.ID, req.Bytes, req.Requests)
	}
	return s.changed(ctx, k, err)
}

// SetState enables or disables a keyspace.
func (s Service) SetState(ctx context.Context, name string, state keyspace.State) (*keyspaceadmin.Keyspace, error) {
	_, k, err := s.named(name)
	if err == nil {
		k, err = s.Keeper.SetState(ctx, k.ID, state)
	}
	return s.changed(ctx, k, err)
}

// Drop drops a keyspace.
func (s Service) Drop(ctx context.Context, name string, req keyspaceadmin.DropRequest) (*keyspaceadmin.Keyspace, error) {
	_, k, err := s.named(name)
	if err != nil {
		return nil, err
	}
	if req.ID != nil && *req.ID != k.ID {
		return nil, errcode.New(errcode.FailedPrecondition, fmt.Sprintf("keyspace %s has the id %d and not %d, so nothing was dropped", k.Name, k.ID, *req.ID))
	}
	k, err = s.Keeper.Drop(ctx, k.ID, req.Now)
	return s.changed(ctx, k, err)
}

// AcceptLoss begins without keyspaces and rights, if every copy of them is lost.
func (s Service) AcceptLoss(ctx context.Context) (*keyspaceadmin.List, error) {
	if err := s.Keeper.AcceptLoss(ctx); err != nil {
		return nil, err
	}
	if _, err := s.awaitStores(ctx); err != nil {
		return nil, err
	}
	return s.List()
}

func (s Service) named(name string) (*keyspace.Index, *keyspace.Keyspace, error) {
	x, err := s.Keeper.Index()
	if err != nil {
		return nil, nil, err
	}
	k := x.Named(name)
	if k == nil {
		return nil, nil, notFoundf("keyspace %.80q: not found", name)
	}
	return x, k, nil
}

// changed turns the result of a change into a response, after a short wait for the stores.
func (s Service) changed(ctx context.Context, k *keyspace.Keyspace, err error) (*keyspaceadmin.Keyspace, error) {
	if err != nil {
		return nil, err
	}
	unconfirmed, err := s.awaitStores(ctx)
	return s.describe(k, s.Keeper.Usage()[k.ID], unconfirmed), err
}

func (s Service) awaitStores(ctx context.Context) (unconfirmed []uint64, err error) {
	x, err := s.Keeper.Index()
	if err != nil {
		return nil, err
	}
	return s.Keeper.AwaitStores(ctx, x.Revision), nil
}

func (s Service) describe(k *keyspace.Keyspace, u catalog.Usage, unconfirmed []uint64) *keyspaceadmin.Keyspace {
	return &keyspaceadmin.Keyspace{
		ID: k.ID, Name: k.Name, Prefix: k.Prefix, Kind: string(k.Kind),
		State: string(k.State), WaitsFor: s.Keeper.Waits(k.ID),
		CreatedAt: timeOf(k.CreatedAt), StateChangedAt: timeOf(k.StateChangedAt), DropAt: timeOf(k.DropAt),
		Quota: keyspaceadmin.Quota(k.Quota), Full: k.Full, Config: k.Config, Unconfirmed: unconfirmed,
		History: showHistory(k.History()), DivideDeletions: k.DividesDeletions(),
		OutOfService: s.OutOfService != nil && s.OutOfService(k.Name),
		Usage: keyspaceadmin.Usage{
			Regions: u.Regions, Bytes: u.Bytes, Reads: u.Load[load.ReadQueries], Writes: u.Load[load.WriteQueries],
			BytesRead: u.Load[load.ReadBytes], BytesWritten: u.Load[load.WriteBytes],
		},
	}
}

func timeOf(seconds int64) time.Time {
	if seconds == 0 {
		return time.Time{}
	}
	return time.Unix(seconds, 0).UTC()
}

func invalidf(format string, args ...any) error {
	return errcode.New(errcode.InvalidRequest, fmt.Sprintf(format, args...))
}

func notFoundf(format string, args ...any) error {
	return errcode.New(errcode.NotFound, fmt.Sprintf(format, args...))
}
