package server

import (
	"bytes"
	"encoding/json"
	"maps"
	"net/http"
	"strings"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/internal/events"
)

const notRecorded = "the request has taken effect, but its event could not be stored in the audit log: check the schedulers with flotilla member list"

// Handler gives each request that may change something its caller, and holds the response back until
// the request's events are stored. It comes before forwarding, which passes the caller on.
func (a *auditor) Handler(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ours := strings.HasPrefix(r.URL.Path, "/pd/api/") || r.URL.Path == "/config" // the others only measure the process
		if !ours || r.Method == http.MethodGet || r.Method == http.MethodHead {
			next.ServeHTTP(w, r)
			return
		}
		caller, err := a.httpCaller(r)
		if err != nil {
			auditUnavailable(w, err.Error())
			return
		}
		ctx, request := events.Begin(r.Context(), caller, a.Log)
		if strings.HasPrefix(r.URL.Path, "/pd/api/v1/flotilla/plan") {
			events.Skip(ctx) // these routes record their own events
		}
		held := &heldResponse{header: make(http.Header), status: http.StatusOK}
		next.ServeHTTP(held, r.WithContext(ctx))
		if held.status == http.StatusOK && !request.Finish(ctx) {
			auditUnavailable(w, notRecorded)
			return
		}
		maps.Copy(w.Header(), held.header)
		w.WriteHeader(held.status)
		_, _ = w.Write(held.body.Bytes()) // or the caller has gone
	})
}

func auditUnavailable(w http.ResponseWriter, why string) {
	w.Header().Set("Content-Type", "application/json; charset=utf-8")
	w.Header().Set(errcode.Header, errcode.Unavailable)
	w.WriteHeader(http.StatusServiceUnavailable)
	_ = json.NewEncoder(w).Encode(admin.Error{Message: why}) // or the caller has gone
}

// heldResponse is a response that is not sent yet.
type heldResponse struct {
	header http.Header
	status int
	body   bytes.Buffer
}

func (h *heldResponse) Header() http.Header         { return h.header }
func (h *heldResponse) WriteHeader(status int)      { h.status = status }
func (h *heldResponse) Write(p []byte) (int, error) { return h.body.Write(p) }
