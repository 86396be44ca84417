package api

import (
	"net/http"

	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/coordinator"
)

// question reads from a request what is to be explained.
type question func(*explainer, *http.Request) error

func (h *handler) explain(ask question) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		h.withBoth(w, func(c *cluster.Cluster, coord *coordinator.Coordinator) (any, error) {
			e := newExplainer(coord, c.View(), h.Health)
			err := ask(e, r)
			return e.Explanation(), err
		})
	}
}

func byID(ask func(*explainer, uint64) error) question {
	return func(e *explainer, r *http.Request) error {
		id, err := pathID(r)
		if err != nil {
			return err
		}
		return ask(e, id)
	}
}

func explainScheduler(e *explainer, r *http.Request) error {
	return e.Scheduler(r.PathValue("name"))
}
