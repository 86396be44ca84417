package api

import (
	"encoding/json"
	"net/http"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/coordinator"
	"github.com/flotillakv/flotilla/scheduler/internal/display"
	"github.com/flotillakv/flotilla/scheduler/internal/events"
	"github.com/flotillakv/flotilla/scheduler/recovery"
)

func showRecovery(r coordinator.Recovery, mask *keyspace.Mask) *admin.Recovery {
	x := &admin.Recovery{Stage: string(r.Stage), LostStores: r.Lost, WaitingFor: r.Waiting, Began: r.Began.UTC(), Why: r.Why, Rounds: r.Rounds, Short: r.Short}
	if x.LostStores == nil {
		x.LostStores = []uint64{}
	}
	if r.Plan == nil {
		return x
	}
	x.WithoutMajority = len(r.Now.Affected())
	x.Plan = admin.Plan{ID: r.ID, Regions: []admin.PlannedRegion{}, Gone: []admin.GoneRegion{}, Stuck: []admin.StuckRegion{}, Healthy: r.Plan.Healthy}
	for _, p := range r.Plan.Regions {
		start, end := showBounds(mask, p.Meta.StartKey, p.Meta.EndKey)
		x.Plan.Regions = append(x.Plan.Regions, admin.PlannedRegion{
			ID: p.Meta.Id, StartKey: start, EndKey: end, Leader: *display.Peers([]*metapb.Peer{p.Leader})[0],
			LastTerm: p.Term, Last: p.Last, Commit: p.Commit, Left: p.Left, Lost: display.Peers(p.Lost), Ahead: p.Ahead, Old: p.Old,
		})
	}
	for _, p := range r.Plan.Rebuilt {
		x.Plan.Regions = append(x.Plan.Regions, showRebuilt(p, mask))
	}
	for _, g := range r.Plan.Gone {
		start, end := showBounds(mask, g.StartKey, g.EndKey)
		x.Plan.Gone = append(x.Plan.Gone, admin.GoneRegion{ID: g.Id, StartKey: start, EndKey: end})
	}
	for _, s := range r.Plan.Stuck {
		x.Plan.Stuck = append(x.Plan.Stuck, admin.StuckRegion{ID: s.Region, Why: s.Why})
	}
	return x
}

func showRebuilt(r recovery.Rebuilt, mask *keyspace.Mask) admin.PlannedRegion {
	start, end := showBounds(mask, r.Meta.StartKey, r.Meta.EndKey)
	p := admin.PlannedRegion{
		ID: r.Meta.Id, StartKey: start, EndKey: end, Leader: admin.Peer{StoreID: r.Store},
		LastTerm: r.Term, Last: r.Last, Commit: r.Commit, Left: []uint64{r.Store}, Lost: []*admin.Peer{},
		RebuiltBecause: r.Why, Quarantined: r.Quarantined,
	}
	if r.Old {
		p.Old = p.Left
	}
	return p
}

// removeFailedStores starts a recovery. As in PD, a request that names stores executes it. With
// plan_only the recovery is only planned, and a later request that names the plan executes it.
func (h *handler) removeFailedStores(w http.ResponseWriter, r *http.Request) {
	h.withCoordinator(w, func(c *coordinator.Coordinator) (any, error) {
		var req admin.RecoveryRequest
		if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxBodyBytes)).Decode(&req); err != nil {
			return nil, badRequest("invalid request body: %v", err)
		}
		var err error
		switch {
		case req.Plan != "" && len(req.Stores) > 0:
			return nil, badRequest("name stores or a plan, not both")
		case req.Plan != "":
			err = c.ExecuteRecovery(req.Plan)
		case len(req.Stores) == 0 && !req.OldCopies:
			err = &recovery.Refused{Why: "no store is named"}
		default:
			err = c.BeginRecovery(req.Stores, !req.PlanOnly)
		}
		if err != nil {
			return nil, err
		}
		now := c.Recovery()
		switch {
		case req.Plan != "":
			events.Record(r.Context(), "recovery", "recovery %s without the stores %v is confirmed", req.Plan, now.Lost)
		case req.PlanOnly:
			events.Record(r.Context(), "recovery", "a plan is requested for a recovery without the stores %v", now.Lost)
		default:
			events.Record(r.Context(), "recovery", "a recovery without the stores %v is started", now.Lost)
		}
		return showRecovery(now, h.mask(r)), nil
	})
}

// recovery shows the newest recovery.
func (h *handler) recovery(w http.ResponseWriter, r *http.Request) {
	h.withCoordinator(w, func(c *coordinator.Coordinator) (any, error) { return showRecovery(c.Recovery(), h.mask(r)), nil })
}
