package api

import (
	"math"
	"net/http"

	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/coordinator"
)

// progress shows how far the store ?id= has been drained, or with ?action=removing all leaving
// stores: their mean progress, their total speed, and the longest time left.
func (h *handler) progress(w http.ResponseWriter, r *http.Request) {
	h.withBoth(w, func(c *cluster.Cluster, coord *coordinator.Coordinator) (any, error) {
		action := r.URL.Query().Get("action")
		id, err := queryNumber(r, "id", 0)
		if err != nil || id < 0 || id == 0 && action == "" {
			return nil, badRequest("name a store with ?id=, or all leaving stores with ?action=removing")
		}
		v, shown, leaving := c.View(), admin.Progress{Action: "removing", StoreID: uint64(id)}, 0
		for _, store := range storeIDs(v) {
			if !v.Store(store).Leaving() || id != 0 && store != shown.StoreID || id == 0 && action != shown.Action {
				continue
			}
			leaving++
			d := coord.Drain(v, store)
			shown.Progress += d.Progress
			if left := d.Remaining.Seconds(); left > 0 {
				shown.Speed += float64(v.Tally(store).Bytes) / (1 << 20) / left
				shown.LeftSeconds = max(shown.LeftSeconds, left)
			} else if d.Left > 0 {
				shown.LeftSeconds = math.MaxFloat64
			}
		}
		if leaving == 0 {
			return nil, &absent{"a store that is being removed"}
		}
		shown.Progress /= float64(leaving)
		return shown, nil
	})
}
