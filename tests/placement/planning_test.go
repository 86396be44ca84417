package placement

import (
	"slices"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/cluster"
)

func join(store uint64) admin.PlanChange { return admin.PlanChange{Kind: admin.PlanJoin, Store: store} }
func drain(store uint64) admin.PlanChange {
	return admin.PlanChange{Kind: admin.PlanDrain, Store: store}
}
func replicas(n int) admin.PlanChange { return admin.PlanChange{Kind: admin.PlanReplicas, Replicas: n} }

func replace(old, by uint64) admin.PlanChange {
	return admin.PlanChange{Kind: admin.PlanReplace, Store: old, NewStore: by}
}

func relabel(store uint64, key, value string) admin.PlanChange {
	return admin.PlanChange{Kind: admin.PlanRelabel, Store: store, Labels: map[string]string{key: value}}
}

// planWorld returns a balanced world with stores in the zones a, b, c, a and so on, and staged stores
// after them.
func planWorld(t *testing.T, stores, regions int, staged ...string) *World {
	w := newWorld(t, "zone")
	w.AddStores(zones(stores)...)
	w.Fill(regions, w.anywhere)
	w.addStores(true, staged)
	w.rest()
	w.Reset()
	return w
}

// rest lets time pass until every store has reported, and no operator runs.
func (w *World) rest() {
	w.t.Helper()
	w.Pass(heartbeatSteps*step + time.Second)
	w.until(time.Hour, "the last operator", func() bool { return w.Idle() >= 10*time.Second })
}

// failOver replaces the scheduler's leader. The regions report to the new one.
func (w *World) failOver() {
	w.elect()
	w.Each(w.report)
}

func (w *World) stage(changes ...admin.PlanChange) {
	w.t.Helper()
	for _, c := range changes {
		require.NoError(w.t, w.c.Planner().Stage(w.t.Context(), c))
	}
}

func (w *World) preview() *admin.PlanPreview {
	w.t.Helper()
	p, err := w.c.Planner().Preview(w.t.Context())
	require.NoError(w.t, err)
	return p
}

func (w *World) plan() *admin.CommittedPlan { return w.c.Planner().Plans().Committed }

// commit commits changes. From then on, every state of every region must have the fault tolerance
// that the preview has stated, judged by the stores' own zones.
func (w *World) commit(changes ...admin.PlanChange) *admin.PlanPreview {
	w.t.Helper()
	w.stage(changes...)
	p := w.preview()
	require.NoError(w.t, w.c.Planner().Commit(w.t.Context(), p.Fingerprint))
	for _, c := range changes {
		if zone := c.Labels["zone"]; zone != "" {
			w.store(c.Store).zone = zone
		}
	}
	w.watch = func(r *cluster.Region) {
		if stores, zones := w.survives(r); !w.plan().Over() && (stores < p.Tolerance[0].During || zones < p.Tolerance[1].During) {
			w.t.Fatalf("region %v survives the loss of %d stores and %d zones, and the plan has stated %+v", r.Meta, stores, zones, p.Tolerance)
		}
	}
	return p
}

// survives returns how many stores and how many zones a region may lose.
func (w *World) survives(r *cluster.Region) (stores, zones int) {
	stores, zones = len(r.Meta.Peers), len(r.Meta.Peers)
	for _, joint := range []metapb.PeerRole{metapb.PeerRole_IncomingVoter, metapb.PeerRole_DemotingVoter} {
		voters, byZone := 0, make([]int, 26)
		for _, p := range r.Meta.Peers {
			if p.Role == metapb.PeerRole_Voter || p.Role == joint {
				voters++
				byZone[w.store(p.StoreId).zone[0]-'a']++
			}
		}
		slices.Sort(byZone)
		lost, left := 0, voters
		for _, n := range slices.Backward(byZone) {
			if left -= n; 2*left > voters {
				lost++
			}
		}
		stores, zones = min(stores, (voters-1)/2), min(zones, lost)
	}
	return stores, zones
}

// awaitState lets time pass until the plan has a state.
func (w *World) awaitState(state string) time.Duration {
	w.t.Helper()
	began := w.clock.Now()
	for w.plan().State != state {
		require.Less(w.t, w.clock.Now().Sub(began), 5*time.Hour, "the plan is not %s: %+v\n%s", state, w.plan(), w)
		w.Pass(time.Second)
	}
	return w.clock.Now().Sub(began)
}

// awaitShare lets time pass until a part of the planned bytes has begun to move.
func (w *World) awaitShare(part float64) {
	w.t.Helper()
	w.until(time.Hour, "a part of the plan", func() bool { return float64(w.copiedBytes) >= part*float64(w.plan().Planned.Bytes) })
}

// requireMovedOnce wants no replica to have left a store that it came to, or returned to one.
func (w *World) requireMovedOnce() {
	w.t.Helper()
	require.Zero(w.t, w.passedOn, "replicas that came to a store and left it again")
	require.Zero(w.t, w.returns, "replicas that moved back")
}

// requireAsPreviewed wants each store to hold exactly what the preview has said.
func (w *World) requireAsPreviewed(p *admin.PlanPreview) {
	w.t.Helper()
	require.Equal(w.t, p.Work.Bytes, w.copiedBytes)
	require.Equal(w.t, p.Work.Replicas, w.copies)
	require.Equal(w.t, admin.PlanWork{Regions: p.Work.Regions, Replicas: w.copies, Bytes: w.copiedBytes}, w.plan().Moved)
	for _, s := range p.Stores {
		require.Equal(w.t, s.After.Regions, w.store(s.ID).replicas, "store %d", s.ID)
		require.Equal(w.t, s.After.Bytes, w.store(s.ID).bytes, "store %d", s.ID)
	}
	least := [2]int{100, 100}
	w.Each(func(r *cluster.Region) {
		stores, zones := w.survives(r)
		least = [2]int{min(least[0], stores), min(least[1], zones)}
	})
	require.Equal(w.t, [2]int{p.Tolerance[0].After, p.Tolerance[1].After}, least)
	w.requireMovedOnce()
}
