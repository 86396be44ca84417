package api

import (
	"net/http"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/standby"
	"github.com/flotillakv/flotilla/scheduler/internal/display"
	service "github.com/flotillakv/flotilla/scheduler/internal/standby"
)

// withStandby returns a route that responds with the result of do, or with 503 if this member does not lead.
func (h *handler) withStandby(do func(*service.Service, *http.Request) (any, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		s := optional(h.Standby)
		if s == nil {
			refuse(w, errNotLeading)
			return
		}
		answer(w, func(s *service.Service) (any, error) { return do(s, r) }, s)
	}
}

func showStandby(s *service.Service, _ *http.Request) (any, error) { return s.Show() }

func changeStandby(s *service.Service, r *http.Request) (any, error) {
	var req standby.Request
	if err := readBodyUpTo(r, maxBodyBytes+keyspace.MaxBytes, "a request of flotilla standby", &req); err != nil {
		return nil, err
	}

	req.Host, req.Location, req.Problem = display.Line(req.Host), display.Line(req.Location), display.Line(req.Problem)
	return s.Do(r.Context(), req)
}
