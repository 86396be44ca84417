package api

import (
	"net/http"

	"github.com/flotillakv/flotilla/internal/caller"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/internal/apps"
	"github.com/flotillakv/flotilla/scheduler/internal/catalog"
	"github.com/flotillakv/flotilla/scheduler/internal/events"
)

func (h *handler) knownGateways() []admin.Gateway {
	if list := optional(h.Gateways); list != nil {
		return list.Gateways
	}
	return nil
}

func (h *handler) listApps(s keyspaces, r *http.Request) (any, error) {
	x, err := s.Keeper.Index()
	if err != nil {
		return nil, err
	}

	// A gateway uses TLS on its ports if and only if it does so towards the scheduler.
	scheme := "http"
	if h.Access != nil && h.Access.Port.Guard.TLS.Enabled() {
		scheme = "https"
	}
	return apps.List(catalog.VisibleTo(x.Catalog, caller.From(r.Context())), h.knownGateways(), scheme), nil
}

func removeApp(s keyspaces, r *http.Request) (any, error) {
	var req admin.RemoveAppRequest
	if err := readBody(r, "an object with the name of an application", &req); err != nil {
		return nil, err
	}

	ctx := r.Context()
	var removed *admin.RemovedApp
	x, err := s.Keeper.Change(ctx, func(c *keyspace.Catalog) (err error) {
		if req.DryRun {
			c = c.Clone()
		}
		removed, err = apps.Remove(c, req, s.Keeper.Now())
		return err
	})
	if err != nil {
		return nil, err
	}
	if req.DryRun {
		events.Skip(ctx)
		return removed, nil
	}

	events.Record(ctx, "access", "application %.80q is removed, and loses all permissions", req.Name)
	for _, name := range req.Drop {
		events.Record(ctx, "keyspace", "keyspace %s is dropped with its application", name)
	}
	s.Keeper.AwaitStores(ctx, x.Revision)
	return removed, nil
}

func (h *handler) openEtcdPort(s keyspaces, r *http.Request) (any, error) {
	p, err := h.changePort(s, r, apps.OpenPort)
	if err == nil {
		events.Record(r.Context(), "keyspace", "keyspace %s is served on port %d", p.Keyspace, p.Port)
	}
	return p, err
}

func (h *handler) prepareEtcdPort(s keyspaces, r *http.Request) (any, error) {
	p, err := h.changePort(s, r, apps.PreparePort)
	if err == nil {
		events.Record(r.Context(), "keyspace", "a new keyspace %s inherits no port", p.Keyspace)
	}
	return p, err
}

type portChange func(*keyspace.Catalog, apps.Servers, admin.EtcdPortRequest) (int, error)

func (h *handler) changePort(s keyspaces, r *http.Request, change portChange) (admin.EtcdPort, error) {
	var req admin.EtcdPortRequest
	if err := readBody(r, "an object with the name of a keyspace", &req); err != nil {
		return admin.EtcdPort{}, err
	}

	listeners, err := h.listeners()
	if err != nil {
		return admin.EtcdPort{}, err
	}

	result, servers := admin.EtcdPort{Keyspace: req.Keyspace}, apps.Servers{Gateways: h.knownGateways(), Listeners: listeners}
	_, err = s.Keeper.Change(r.Context(), func(c *keyspace.Catalog) (err error) {
		result.Port, err = change(c, servers, req)
		return err
	})
	return result, err
}
