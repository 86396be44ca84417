package api

import (
	"context"
	"net/http"

	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/coordinator"
	"github.com/flotillakv/flotilla/scheduler/internal/planner"
)

// withPlanner returns a route that calls change, unless that is nil, and responds with the plans.
func (h *handler) withPlanner(change func(*planner.Planner, *http.Request) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		h.withCoordinator(w, func(c *coordinator.Coordinator) (any, error) {
			if change != nil {
				if err := change(c.Planner(), r); err != nil {
					return nil, err
				}
			}
			return c.Planner().Plans(), nil
		})
	}
}

func withoutBody(change func(*planner.Planner, context.Context) error) func(*planner.Planner, *http.Request) error {
	return func(p *planner.Planner, r *http.Request) error { return change(p, r.Context()) }
}

func stageChange(p *planner.Planner, r *http.Request) error {
	var change admin.PlanChange
	if err := readBody(r, "a change of a plan", &change); err != nil {
		return err
	}
	return p.Stage(r.Context(), change)
}

func commitPlan(p *planner.Planner, r *http.Request) error {
	var commit admin.PlanCommit
	if err := readBody(r, "the commit of a plan", &commit); err != nil {
		return err
	}
	return p.Commit(r.Context(), commit.Fingerprint)
}

func (h *handler) previewPlan(w http.ResponseWriter, r *http.Request) {
	h.withCoordinator(w, func(c *coordinator.Coordinator) (any, error) { return c.Planner().Preview(r.Context()) })
}
