package api

import (
	"context"
	"net/http"
	"sync"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/internal/apps"
	"github.com/flotillakv/flotilla/scheduler/internal/keyspaceapi"
)

type (
	keyspaces     = keyspaceapi.Service
	keyspaceRoute func(keyspaces, *http.Request) (any, error)
)

func (h *handler) withKeyspaces(do keyspaceRoute) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		h.withCluster(w, func(c *cluster.Cluster) (any, error) {
			if h.Catalog != nil {
				if keeper := h.Catalog(); keeper != nil {
					return do(keyspaces{Keeper: keeper, Cluster: c, OutOfService: h.outOfService()}, r)
				}
			}
			return nil, errNotLeading
		})
	}
}

// outOfService returns a function for one request, which reads the gateways' reports only once.
func (h *handler) outOfService() func(name string) bool {
	gateways := sync.OnceValue(h.knownGateways)
	return func(name string) bool {
		stopped, _ := apps.OutOfService(name, gateways())
		return stopped
	}
}

func (h *handler) setHistory(s keyspaces, ctx context.Context, name string, req keyspaceadmin.HistoryRequest) (*keyspaceadmin.Keyspace, error) {
	c := h.GC()
	if c == nil {
		return nil, errNotLeading
	}
	return s.SetHistory(ctx, name, req, c.Settings().Life)
}

func listKeyspaces(s keyspaces, _ *http.Request) (any, error) { return s.List() }

func acceptLoss(s keyspaces, r *http.Request) (any, error) { return s.AcceptLoss(r.Context()) }

func pageOfKeyspaces(s keyspaces, r *http.Request) (any, error) {
	return s.PDList(r.URL.Query().Get("page_token"), r.URL.Query().Get("limit"))
}

// showKeyspace passes one part of the path to show.
func showKeyspace[Result any](part string, show func(keyspaces, string) (Result, error)) keyspaceRoute {
	return func(s keyspaces, r *http.Request) (any, error) { return show(s, r.PathValue(part)) }
}

func createKeyspace[Body, Result any](create func(keyspaces, context.Context, Body) (Result, error)) keyspaceRoute {
	return changeKeyspace(func(s keyspaces, ctx context.Context, _ string, body Body) (Result, error) {
		return create(s, ctx, body)
	})
}

// changeKeyspace passes the name in the path and the decoded body to change.
func changeKeyspace[Body, Result any](change func(keyspaces, context.Context, string, Body) (Result, error)) keyspaceRoute {
	return func(s keyspaces, r *http.Request) (any, error) {
		var body Body
		if err := readBody(r, "the JSON object that this route expects", &body); err != nil {
			return nil, err
		}
		return change(s, r.Context(), r.PathValue("name"), body)
	}
}

func prepareKeyspaceUpgrade(s keyspaces, r *http.Request) (any, error) {
	return s.PrepareUpgrade(r.Context(), r.PathValue("name"))
}

func setKeyspaceState(state keyspace.State) keyspaceRoute {
	return func(s keyspaces, r *http.Request) (any, error) {
		return s.SetState(r.Context(), r.PathValue("name"), state)
	}
}
