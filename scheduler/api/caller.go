package api

import (
	"context"
	"net/http"
	"strings"
)

// callerKey holds the headers of a request in its context.
type callerKey struct{}

// byCaller lets a route respond differently to different programs, because PD's tools and programs
// written for the first release expect different things of it. No new route may do that, and
// tests/reference rejects one. Without byCaller, fromPDClient and fromFirstRelease report false.
func byCaller(route http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		route(w, r.WithContext(context.WithValue(r.Context(), callerKey{}, r.Header)))
	}
}

// callerHeader returns a header of a request that has passed byCaller, and otherwise "".
func callerHeader(r *http.Request, name string) string {
	header, _ := r.Context().Value(callerKey{}).(http.Header)
	return header.Get(name)
}

// fromPDClient reports whether the caller identifies itself in a header, as pd-ctl and PD's HTTP
// client do.
func fromPDClient(r *http.Request) bool {
	return callerHeader(r, "X-Caller-ID") != "" || callerHeader(r, "Component") != ""
}

// fromFirstRelease reports whether a request may come from the first release's flotilla, or from a
// program in Go that was written for that release. They send keys as hexadecimal digits, with Go's
// default user agent and no ?format. Nothing else distinguishes them from later programs.
func fromFirstRelease(r *http.Request) bool {
	return callerHeader(r, "User-Agent") == "Go-http-client/1.1" && !fromPDClient(r) &&
		!r.URL.Query().Has("format") && !strings.Contains(r.URL.EscapedPath(), "%")
}
