package keyspaceapi

import (
	"context"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
)

// SetDeletions decides whether a deletion of etcd's API may take several revisions.
func (s Service) SetDeletions(ctx context.Context, name string, req keyspaceadmin.DeletionsRequest) (*keyspaceadmin.Keyspace, error) {
	if req.Divide == nil {
		return nil, invalidf("the request needs divide, which is true or false")
	}

	changes := map[string]*string{keyspace.ConfigDivideDeletions: nil}
	if *req.Divide {
		changes[keyspace.ConfigDivideDeletions] = new("true")
	}

	_, k, err := s.named(name)
	if err == nil {
		k, err = s.Keeper.SetConfig(ctx, k.ID, changes)
	}
	return s.changed(ctx, k, err)
}

// PrepareUpgrade puts the feature level in force that the newest format of etcd's API needs.
// The commands of 0.6.0 ask for that until the first upgraded store has raised the level.
func (s Service) PrepareUpgrade(ctx context.Context, name string) (*keyspaceadmin.Keyspace, error) {
	_, k, err := s.named(name)
	if err != nil {
		return nil, err
	}
	if !k.Etcd() {
		return nil, invalidf("keyspace %s is not for etcd's API, and has no format to upgrade", k.Name)
	}

	if err := s.Keeper.PrepareEtcdUpgrade(ctx); err != nil {
		return nil, err
	}
	return s.describe(k, s.Keeper.Usage()[k.ID], nil), nil
}
