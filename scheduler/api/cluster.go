package api

import (
	"net/http"

	"github.com/flotillakv/flotilla/scheduler/cluster"
)

// cluster shows the cluster's id and its number of replicas.
func (h *handler) cluster(w http.ResponseWriter, _ *http.Request) {
	h.withCluster(w, func(c *cluster.Cluster) (any, error) { return c.Meta(), nil })
}

// clusterStatus reports whether the first region exists. It is created with all its replicas.
func (h *handler) clusterStatus(w http.ResponseWriter, _ *http.Request) {
	h.withCluster(w, func(c *cluster.Cluster) (any, error) {
		return map[string]any{"is_initialized": c.Bootstrapped(), "replication_status": ""}, nil
	})
}
