package api

import (
	"net/http"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/scheduler/cluster"
)

func (h *handler) showRole(w http.ResponseWriter, _ *http.Request) {
	h.withCluster(w, func(*cluster.Cluster) (any, error) {
		if h.Role == nil {
			return nil, errNotLeading
		}
		return h.Role()
	})
}

func (h *handler) changeRole(w http.ResponseWriter, r *http.Request) {
	h.withCluster(w, func(*cluster.Cluster) (any, error) {
		if h.ChangeRole == nil {
			return nil, errNotLeading
		}
		return h.ChangeRole(r.Context(), func(request any) error {
			return readBodyUpTo(r, maxBodyBytes+keyspace.MaxBytes, "a request of flotilla standby", request)
		})
	})
}
