package api

import (
	"context"
	"net/http"
	"strconv"

	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/internal/hosts/canstop"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/coordinator"
	"github.com/flotillakv/flotilla/scheduler/internal/storequery"
)

func (h *handler) canStopStore(w http.ResponseWriter, r *http.Request) {
	h.withBoth(w, func(c *cluster.Cluster, coord *coordinator.Coordinator) (any, error) {
		id, err := pathID(r)
		if err != nil {
			return nil, err
		}
		if _, err := c.Store(id); err != nil {
			return nil, err
		}

		pool := optional(h.StoreCalls)
		if pool == nil {
			return nil, errNotLeading
		}
		query := &storequery.StopQuery{Store: id, Cluster: c, Pool: pool, Health: h.Health, Steps: coord.RemainingSteps}
		for _, text := range r.URL.Query()["with"] {
			other, err := strconv.ParseUint(text, 10, 64)
			if err != nil {
				return nil, badRequest("with=%.40q is not the id of a store", text)
			}
			if _, err := c.Store(other); err != nil {
				return nil, err
			}
			query.With = append(query.With, other)
		}
		return h.stopChecks.Run(r.Context(), query)
	})
}

// surveyor is a Roster that can test its own member.
type surveyor interface {
	Survey(context.Context) canstop.MemberSurvey
}

func (h *handler) surveyMember(r *http.Request, _ *pdpb.GetMembersResponse) (any, error) {
	s, ok := h.Roster.(surveyor)
	if !ok {
		return nil, &absent{"the survey of this member"}
	}
	return s.Survey(r.Context()), nil
}
