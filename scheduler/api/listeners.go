package api

import (
	"net/http"

	"github.com/flotillakv/flotilla/internal/clusterconfig"
	"github.com/flotillakv/flotilla/internal/hosts"
	"github.com/flotillakv/flotilla/scheduler/cluster"
)

func (h *handler) listListeners(w http.ResponseWriter, _ *http.Request) {
	h.withCluster(w, func(*cluster.Cluster) (any, error) { return h.listeners() })
}

// listeners returns the ports of all schedulers and stores, also of those that are down.
func (h *handler) listeners() (hosts.Listeners, error) {
	c := h.Cluster()
	if c == nil {
		return nil, errNotLeading
	}
	members, err := h.Members()
	if err != nil {
		return nil, err
	}

	all := hosts.Listeners{}
	for _, m := range members.Members {
		all.Add(clusterconfig.Scheduler, m.ClientUrls...)
		all.Add(clusterconfig.Scheduler, m.PeerUrls...)
	}
	if h.MetricsAddrs != nil {
		all.Add(clusterconfig.Scheduler, h.MetricsAddrs()[clusterconfig.Scheduler]...)
	}
	for _, s := range c.Stores() {
		if !s.Removed() {
			all.Add(clusterconfig.Store, s.Meta.Address, s.Meta.StatusAddress)
		}
	}
	return all, nil
}
