package api

import (
	"net/http"
	"strconv"

	"github.com/flotillakv/flotilla/scheduler/cluster"
)

// cluster shows the cluster's id and its number of replicas.
func (h *handler) cluster(w http.ResponseWriter, _ *http.Request) {
	h.withCluster(w, func(c *cluster.Cluster) (any, error) { return c.Meta(), nil })
}

// feeds returns the timestamp as a string, because JavaScript and jq round such large numbers.
func (h *handler) feeds(w http.ResponseWriter, r *http.Request) {
	h.withCluster(w, func(*cluster.Cluster) (_ any, err error) {
		var since uint64
		if h.FeedsSince != nil {
			since, err = h.FeedsSince(r.Context())
		}
		return map[string]string{"since": strconv.FormatUint(since, 10)}, err
	})
}

// clusterStatus reports whether the first region exists. It is created with all its replicas.
func (h *handler) clusterStatus(w http.ResponseWriter, _ *http.Request) {
	h.withCluster(w, func(c *cluster.Cluster) (any, error) {
		return map[string]any{"is_initialized": c.Bootstrapped(), "replication_status": ""}, nil
	})
}
