package api

import (
	"bytes"
	"net/http"
	"slices"

	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/coordinator"
	"github.com/flotillakv/flotilla/scheduler/internal/events"
)

// maxScattered limits the regions of one request, as in the call ScatterRegion.
const maxScattered = 10_000

// splitRegions splits at hexadecimal keys and waits some seconds for the result.
func (h *handler) splitRegions(w http.ResponseWriter, r *http.Request) {
	h.withBoth(w, func(c *cluster.Cluster, coord *coordinator.Coordinator) (any, error) {
		var req struct {
			Keys    []string `json:"split_keys"`
			Retries int      `json:"retry_limit"` // ignored: the scheduler retries until its time is up
		}
		if err := readBody(r, `{"split_keys": [...]}`, &req); err != nil {
			return nil, err
		}
		keys, err := hexKeys(req.Keys...)
		if err != nil {
			return nil, err
		}
		began := c.View().Now
		percent, regions, err := h.SplitAt(r.Context(), keys)
		if err == nil {
			events.Record(r.Context(), "operator", "regions are asked to split (keys: %d)", len(keys))
		}
		shown := map[string]any{"processed-percentage": percent, "regions-id": regions}
		if err == nil && percent < 100 {
			slices.SortFunc(keys, bytes.Compare)
			if why := coord.SplitRejection(c.View(), slices.CompactFunc(keys, bytes.Equal), began); why != "" {
				shown["why"] = why
			} else {
				shown["pending"] = true
			}
		}
		return shown, err
	})
}

// scatterRegions spreads the regions of a hexadecimal key range, or those with the given ids.
func (h *handler) scatterRegions(w http.ResponseWriter, r *http.Request) {
	h.withBoth(w, func(c *cluster.Cluster, coord *coordinator.Coordinator) (any, error) {
		var req struct {
			Start   *string  `json:"start_key"`
			End     *string  `json:"end_key"`
			IDs     []uint64 `json:"regions_id"`
			Group   string   `json:"group"`       // ignored: the regions of a request are one group
			Retries int      `json:"retry_limit"` // ignored
		}
		if err := readBody(r, `{"start_key": ..., "end_key": ...} or {"regions_id": [...]}`, &req); err != nil {
			return nil, err
		}
		if req.Start != nil && req.End != nil {
			keys, err := hexKeys(*req.Start, *req.End)
			if err != nil {
				return nil, err
			}
			req.IDs = nil
			for _, x := range c.View().Scan(keys[0], keys[1], maxScattered+1) {
				req.IDs = append(req.IDs, x.ID())
			}
		}
		if len(req.IDs) == 0 || len(req.IDs) > maxScattered {
			return nil, badRequest("name 1 to %d regions, by start_key and end_key or by regions_id", maxScattered)
		}
		failed, err := coord.Scatter(r.Context(), req.IDs)
		if len(failed) == len(req.IDs) {
			return nil, err
		}
		events.Record(r.Context(), "operator", "regions are asked to scatter (regions: %d)", len(req.IDs)-len(failed))
		shown := map[string]any{"processed-percentage": 100 * (len(req.IDs) - len(failed)) / len(req.IDs)}
		if err != nil {
			shown["why"] = err.Error()
		}
		return shown, nil
	})
}
