package api

import (
	"context"
	"net/http"
)

// pdClientKey marks the context of a request from one of PD's tools.
type pdClientKey struct{}

// byCaller lets a route respond differently to PD's tools, which expect another form of a store's
// labels. They identify themselves in a header. No new route may do that, and tests/reference
// rejects one.
func byCaller(route http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		isTool := r.Header.Get("X-Caller-ID") != "" || r.Header.Get("Component") != ""
		route(w, r.WithContext(context.WithValue(r.Context(), pdClientKey{}, isTool)))
	}
}

// fromPDClient reports whether a request that has passed byCaller comes from one of PD's tools.
func fromPDClient(r *http.Request) bool {
	isTool, _ := r.Context().Value(pdClientKey{}).(bool)
	return isTool
}
