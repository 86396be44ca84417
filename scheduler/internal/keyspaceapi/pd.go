package keyspaceapi

import (
	"context"

	"github.com/pingcap/kvproto/pkg/keyspacepb"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/proto/kind"
)

// pdView is the catalog as PD's clients see it.
type pdView struct {
	catalog *keyspace.Catalog
	kind    kind.Kind
	pending bool // a first write has decided the cluster, and is about to add DEFAULT to the catalog
}

// view reads the facts in the order in which a first write changes them, so that DEFAULT is never
// missing in between.
func (s Service) view() (pdView, error) {
	v := pdView{kind: s.Cluster.Kind(), pending: s.Keeper.CreatesDefault()}
	x, err := s.Keeper.Index()
	if err == nil {
		v.catalog = x.Catalog
	}
	return v, err
}

// promisedDefault returns DEFAULT if it is not complete, but a write to it would create it or wait
// for it. Otherwise it returns nil.
func (v pdView) promisedDefault() *keyspace.Keyspace {
	k := v.catalog.Named(keyspace.DefaultName)
	if k == nil && (v.kind == kind.Undecided || v.pending) || k != nil && k.State == keyspace.Creating {
		return &keyspace.Keyspace{ID: keyspace.DefaultID, Name: keyspace.DefaultName, State: keyspace.Enabled}
	}
	return nil
}

func (v pdView) named(name string) (*keyspace.Keyspace, error) {
	if k := v.promisedDefault(); k != nil && name == k.Name {
		return k, nil
	}
	switch k := v.catalog.Named(name); {
	case k != nil:
		return k, checkLoadable(k)
	case v.kind == kind.Raw:
		return nil, notFoundf("keyspace %.80q does not exist: this cluster holds raw keys of API V1, and cannot serve API V2; "+
			"use API V1, or run flotilla keyspace create on a new or transactional cluster", name)
	}
	return nil, notFoundf("keyspace %.80q does not exist: create it with flotilla keyspace create", name)
}

func (v pdView) withID(id uint32) (*keyspace.Keyspace, error) {
	if id == keyspace.DefaultID {
		return v.named(keyspace.DefaultName)
	}
	if k := v.catalog.WithID(id); k != nil {
		return k, checkLoadable(k)
	}
	return nil, notFoundf("keyspace %d does not exist: flotilla keyspace list shows the ids", id)
}

// from returns up to limit keyspaces whose ids are at least start, and the id of the next one or 0.
// A limit of 0 means all.
func (v pdView) from(start, limit uint32) (page []*keyspace.Keyspace, next uint32) {
	if k := v.promisedDefault(); k != nil && start == k.ID {
		page = append(page, k)
	}
	for i := range v.catalog.Keyspaces {
		if k := &v.catalog.Keyspaces[i]; k.ID >= start && checkLoadable(k) == nil {
			if limit != 0 && uint32(len(page)) == limit {
				return page, k.ID
			}
			page = append(page, k)
		}
	}
	return page, 0
}

func checkLoadable(k *keyspace.Keyspace) error {
	switch {
	case !k.V2():
		return notFoundf("keyspace %q is a prefix keyspace, which API V2 cannot use: use API V1 and keys with its prefix", k.Name)
	case k.State == keyspace.Creating:
		return notFoundf("keyspace %q is still being created: try again when flotilla keyspace list shows it enabled", k.Name)
	}
	return nil
}

func (s Service) load(name string) (*keyspace.Keyspace, error) {
	v, err := s.view()
	if err != nil {
		return nil, err
	}
	return v.named(name)
}

func (s Service) loadID(id uint32) (*keyspace.Keyspace, error) {
	v, err := s.view()
	if err != nil {
		return nil, err
	}
	return v.withID(id)
}

// setPDState changes a keyspace to one of PD's states, and waits briefly for the stores.
func (s Service) setPDState(ctx context.Context, id uint32, state string) (*keyspace.Keyspace, error) {
	if _, known := keyspacepb.KeyspaceState_value[state]; !known {
		return nil, invalidf("state %.40q is not ENABLED, DISABLED, ARCHIVED or TOMBSTONE", state)
	}
	k, err := s.Keeper.SetState(ctx, id, keyspace.State(state))
	if err == nil {
		_, err = s.awaitStores(ctx)
	}
	return k, err
}
