package api

import (
	"context"
	"net/http"

	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
	"github.com/flotillakv/flotilla/scheduler/internal/access"
)

// withAccess returns a route that responds with the result of do.
func (h *handler) withAccess(do func(*access.Service, context.Context) (any, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if h.Access == nil {
			refuse(w, errNotLeading)
			return
		}
		answer(w, func(s *access.Service) (any, error) { return do(s, r.Context()) }, h.Access)
	}
}

// turnAccess is like withAccess, and rejects options in a body instead of ignoring them.
func (h *handler) turnAccess(do func(*access.Service, context.Context) (any, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if err := readBody(r, "empty", new(struct{})); err != nil && r.ContentLength != 0 {
			fail(w, err)
			return
		}
		h.withAccess(do)(w, r)
	}
}

// changeAccess is like withAccess for a route with a body.
func (h *handler) changeAccess(do func(*access.Service, context.Context, accessadmin.Request) (any, error)) http.HandlerFunc {
	return accessRoute(h, "a list of grants or serial numbers", do)
}

// accessRoute is like changeAccess for any body. form describes that body in errors.
func accessRoute[Request any](h *handler, form string, do func(*access.Service, context.Context, Request) (any, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var req Request
		if err := readBody(r, form, &req); err != nil {
			fail(w, err)
			return
		}
		h.withAccess(func(s *access.Service, ctx context.Context) (any, error) { return do(s, ctx, req) })(w, r)
	}
}
