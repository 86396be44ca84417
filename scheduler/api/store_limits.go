package api

import (
	"cmp"
	"maps"
	"net/http"
	"slices"

	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/coordinator"
	"github.com/flotillakv/flotilla/scheduler/settings"
)

// storeLimits shows the limits of the stores that are not removed.
func (h *handler) storeLimits(w http.ResponseWriter, _ *http.Request) {
	h.withBoth(w, func(c *cluster.Cluster, coord *coordinator.Coordinator) (any, error) {
		shown := make(map[uint64]admin.StoreLimit)
		for _, id := range storeIDs(c.View()) {
			l := coord.Settings().StoreLimit(id)
			shown[id] = admin.StoreLimit{Add: cmp.Or(l.Add, admin.Unlimited), Remove: cmp.Or(l.Remove, admin.Unlimited)}
		}
		return shown, nil
	})
}

// limitStores sets the limits of the store in the path, of the stores with given labels, or of all.
func (h *handler) limitStores(w http.ResponseWriter, r *http.Request) {
	h.withBoth(w, func(c *cluster.Cluster, coord *coordinator.Coordinator) (any, error) {
		var req admin.LimitRequest
		switch err := cmp.Or(checkPermanent(r), readBody(r, `{"rate": ..., "type": ...}`, &req)); {
		case err != nil:
			return nil, err
		case req.Rate <= 0:
			return nil, badRequest("rate must be a positive number of replicas a minute; %d means no limit", int(admin.Unlimited))
		case !slices.Contains([]string{"", "add-peer", "remove-peer"}, req.Type):
			return nil, badRequest("type %q is not add-peer or remove-peer", req.Type)
		}
		stores, err := limitedStores(r, c.View(), req.Labels)
		if err != nil {
			return nil, err
		}
		return "The store limit is updated.", coord.Change(r.Context(), func(changes *settings.Changes) error { return setLimits(changes, stores, req) })
	})
}

// limitedStores returns the stores that a request names, or nil for all.
func limitedStores(r *http.Request, v *cluster.View, labels map[string]string) ([]uint64, error) {
	if r.PathValue("id") != "" {
		id, err := pathID(r)
		return []uint64{id}, cmp.Or(err, checkStore(v, id))
	}
	if len(labels) == 0 {
		return nil, nil
	}
	stores := storeIDs(v)
	for key, value := range labels {
		stores = slices.DeleteFunc(stores, func(id uint64) bool { return v.Store(id).Label(key) != value })
	}
	if len(stores) == 0 {
		return nil, &absent{"a store with these labels"}
	}
	return stores, nil
}

// setLimits changes one kind of limit, or both. Each store keeps its limit of the other kind.
func setLimits(changes *settings.Changes, stores []uint64, req admin.LimitRequest) error {
	before := settings.Changes{StoreLimits: maps.Clone(changes.StoreLimits)}
	if stores == nil {
		stores = slices.Concat([]uint64{settings.AllStores}, slices.Sorted(maps.Keys(before.StoreLimits)))
	}
	for _, id := range stores {
		l := before.StoreLimit(id)
		if req.Type != "remove-peer" {
			l.Add = req.Rate
		}
		if req.Type != "add-peer" {
			l.Remove = req.Rate
		}
		if err := changes.Limit(id, l); err != nil {
			return err
		}
	}
	return nil
}
