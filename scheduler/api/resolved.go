package api

import (
	"cmp"
	"net/http"
	"strconv"
	"strings"

	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/internal/storequery"
)

// minResolved is PD's response for min-resolved-ts. PD's client rejects it unless RealTime is set.
type minResolved struct {
	Time     uint64            `json:"min_resolved_ts"`
	RealTime bool              `json:"is_real_time"`
	Stores   map[uint64]uint64 `json:"stores_min_resolved_ts,omitempty"`
}

// minResolvedTime responds with the resolved time of the cluster, or of some stores.
func (h *handler) minResolvedTime(w http.ResponseWriter, r *http.Request) {
	h.withCluster(w, func(c *cluster.Cluster) (any, error) {
		scope := cmp.Or(r.PathValue("id"), r.URL.Query().Get("scope"))
		stores, err := storesOfScope(c, scope)
		if err != nil {
			return nil, err
		}
		pool := optional(h.StoreCalls)
		if pool == nil {
			return nil, errNotLeading
		}
		var times storequery.ResolvedTimes
		if c.Kind() != kind.Raw {
			times = h.resolved.Get(r.Context(), pool, c.ID(), func(store uint64) bool { return c.View().Tally(store).Regions > 0 })
		}
		response := minResolved{Time: times.Cluster, RealTime: true, Stores: map[uint64]uint64{}}
		for _, store := range stores {
			response.Stores[store] = times.Stores[store]
		}
		if scope != "" && scope != wholeCluster {
			response.Time = times.Oldest(stores)
		}
		return response, nil
	})
}

// wholeCluster is the scope that lists all stores.
const wholeCluster = "cluster"

// storesOfScope returns the stores that a response lists. They need not exist: a client may still
// know a store that was removed.
func storesOfScope(c *cluster.Cluster, scope string) (stores []uint64, _ error) {
	switch scope {
	case "":
	case wholeCluster:
		for _, s := range c.Stores() {
			if !s.Removed() {
				stores = append(stores, s.Meta.Id)
			}
		}
	default:
		for text := range strings.SplitSeq(scope, ",") {
			id, err := strconv.ParseUint(text, 10, 64)
			if err != nil {
				return nil, badRequest("%q is not the id of a store; a scope is %q, or ids with commas between them", text, wholeCluster)
			}
			stores = append(stores, id)
		}
	}
	return stores, nil
}
