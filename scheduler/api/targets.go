package api

import (
	"maps"
	"net/http"
	"slices"
)

// targetGroup has the format of Prometheus's HTTP service discovery.
type targetGroup struct {
	Targets []string          `json:"targets"`
	Labels  map[string]string `json:"labels"`
}

// roleLabel is dropped after relabeling, so the series are the same as with a static list.
const roleLabel = "__meta_flotilla_role"

func (h *handler) scrapeTargets(w http.ResponseWriter, _ *http.Request) {
	var addrs map[string][]string
	if h.MetricsAddrs != nil {
		addrs = h.MetricsAddrs()
	}
	if addrs == nil { // Prometheus keeps its targets after an error, but not after an empty list
		refuse(w, errNotLeading)
		return
	}

	groups := []targetGroup{}
	for _, role := range slices.Sorted(maps.Keys(addrs)) {
		groups = append(groups, targetGroup{Targets: addrs[role], Labels: map[string]string{roleLabel: role}})
	}
	reply(w, http.StatusOK, groups)
}
