package placement

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/settings"
)

func (w *World) set(key, value string) {
	w.change(func(c *settings.Changes) error { return c.Set(map[string]json.RawMessage{key: json.RawMessage(value)}) })
}

func TestPlanRejectsChangesThatDoNotApply(t *testing.T) {
	w := planWorld(t, 4, 6, "a", "b")
	w.stage(replace(1, 5), relabel(2, "rack", "1"), relabel(2, "RACK", "2"), relabel(2, "host", "h"), replicas(2), replicas(3), replace(1, 5))
	for _, c := range []struct {
		change admin.PlanChange
		reason string
	}{
		{join(2), "store 2 is admitted already"},
		{join(9), "store ID 9, not found"},
		{drain(6), "store 6 is staged and holds nothing"},
		{join(5), `store 5 is already part of the staged change "replace store 1 by store 5"`},
		{replace(1, 6), "store 1 is already part"},
		{replace(2, 2), "cannot replace itself"},
		{replace(2, 3), "store 3 is admitted already"},
		{relabel(2, "zone", "a b"), "is not made of letters"},
		{replicas(16), "16 is not between 1 and 15"},
		{replicas(-1), "not a whole number"},
		{admin.PlanChange{Kind: "leave", Store: 1}, `the kind "leave" is not join`},
		{admin.PlanChange{Kind: admin.PlanDrain, Store: 2, Replicas: 1}, "needs store, and nothing else"},
	} {
		require.ErrorContains(t, w.c.Planner().Stage(t.Context(), c.change), c.reason)
	}
	merged := admin.PlanChange{Kind: admin.PlanRelabel, Store: 2, Labels: map[string]string{"RACK": "2", "host": "h"}}
	require.Equal(t, []admin.PlanChange{replace(1, 5), merged, replicas(3)}, w.c.Planner().Plans().Staged)
}

func TestPlanRejectsTheImpossible(t *testing.T) {
	for reason, prepare := range map[string]func(*World){
		"no change is staged": func(*World) {},
		`too few stores: 3 replicas need as many stores, and 2 would remain \(3, 4\), so 1 must join$`: func(w *World) { w.stage(drain(1), drain(2)) },
		`too few stores: 7 replicas need as many stores, and 5 would remain`:                           func(w *World) { w.stage(join(5), replicas(7)) },
		`and 2 would remain \(3, 4\), so 1 must join; store 2 is disconnected`:                         func(w *World) { w.stage(drain(1)); w.Kill(2); w.Pass(time.Minute) },
		`not enough room: 3 replicas of [\d.]+GiB need [\d.]+GiB, and the 3 stores that remain can hold [\d.]+GiB.*no store is left for \d+ replicas`: func(w *World) {
			w.store(4).capacity = w.store(4).bytes * 3 / 2
			w.stage(drain(1))
			w.Pass(heartbeatSteps * step)
		},
		`has no majority of replicas on stores that are up`: func(w *World) {
			w.stage(join(5), drain(2), drain(3))
			w.store(2).dead, w.store(3).dead = true, true
			w.Pass(time.Minute)
		},
		`"join store 5" is not possible: store 5 sends no heartbeats`:     func(w *World) { w.stage(join(5)); w.Kill(5); w.Pass(time.Minute) },
		`"drain store 4" is not possible: store 4.* removed`:              func(w *World) { w.stage(drain(4)); w.Remove(4); w.rest() },
		`nothing would move, because schedule.region-schedule-limit is 0`: func(w *World) { w.stage(join(5)); w.set("region-schedule-limit", "0") },
		`not settled: store 1 has not sent a heartbeat to this leader`:    func(w *World) { w.stage(join(5)); w.failOver() },
	} {
		w := planWorld(t, 4, 20, "a")
		prepare(w)
		_, err := w.c.Planner().Preview(t.Context())
		require.Error(t, err, reason)
		require.Regexp(t, reason, err.Error())
	}
}

func TestPlanRejectsAStaleCommit(t *testing.T) {
	for _, c := range []struct {
		detail, part string
		change       func(*World)
	}{
		{`"join store 7" was absent and is now staged`, "the staged changes", func(w *World) { w.stage(join(7)) }},
		{"store 8 was absent and is now starting", "the stores and the labels", func(w *World) { w.AddStores("b") }},
		{"store 2 was up and is now disconnected", "the stores", func(w *World) { w.Kill(2); w.Pass(time.Minute) }},
		{"store 7 was up and staged and is now absent", "the stores and the labels", func(w *World) { w.Remove(7); w.Pass(time.Minute) }},
		{"the label zone of store 2 was b and is now a", "the labels", func(w *World) {
			w.must(w.model.SetLabels(t.Context(), 2, []*metapb.StoreLabel{{Key: "zone", Value: "a"}}, false))
		}},
		{"replication.max-replicas was 3 and is now 2", "the settings", func(w *World) { w.set("max-replicas", "2") }},
		{`the setting of store limits was absent and is now {"6":{"add":5}}`, "the settings", func(w *World) {
			w.change(func(c *settings.Changes) error { return c.Limit(6, settings.StoreLimit{Add: 5}) })
		}},
	} {
		w := planWorld(t, 5, 10, "a", "c")
		w.stage(join(6), drain(1))
		fingerprint := w.preview().Fingerprint
		c.change(w)
		require.ErrorContains(t, w.c.Planner().Commit(t.Context(), fingerprint), "the plan is stale: "+c.detail)
		w.failOver()
		w.Pass(time.Minute)
		require.ErrorContains(t, w.c.Planner().Commit(t.Context(), fingerprint), ": "+c.part+" differ")
		require.Nil(t, w.plan())
		require.True(t, w.model.View().Store(6).Staged())
	}
}

func TestPlanRejectsAnUnsettledCluster(t *testing.T) {
	for reason, disturb := range map[string]func(*World){
		"store 2 does not answer: start it, or drain or replace it in this plan": func(w *World) { w.model.SetAnswering(2, false) },
		"store 5 is being removed, and is not part of the plan":                  func(w *World) { w.Remove(5) },
		"the settings are not confirmed":                                         func(w *World) { w.c.SetUnconfirmed(true) },
		"has the operator make-up-replica":                                       func(w *World) { w.set("max-replicas", "4"); w.Pass(time.Second) },
	} {
		w := planWorld(t, 5, 20, "a")
		w.stage(join(6), drain(1))
		disturb(w)
		p := w.preview()
		require.Contains(t, strings.Join(p.Unsettled, "\n"), reason)
		err := w.c.Planner().Commit(t.Context(), p.Fingerprint)
		require.ErrorContains(t, err, "the cluster is not settled")
		require.ErrorContains(t, err, reason)
	}
}

func TestPlanIsCommittedOnce(t *testing.T) {
	w := planWorld(t, 5, 10)
	w.stage(relabel(1, "rack", "1"))
	fingerprint := w.preview().Fingerprint
	w.failOver() // a fingerprint outlasts its leader
	w.rest()
	require.ErrorContains(t, w.c.Planner().Commit(t.Context(), "yes"), `"yes" is not a fingerprint`)
	require.NoError(t, w.c.Planner().Commit(t.Context(), strings.ToUpper(fingerprint)))
	require.ErrorContains(t, w.c.Planner().Commit(t.Context(), fingerprint), "committed already, as plan 1")
	w.stage(drain(1))
	_, err := w.c.Planner().Preview(t.Context())
	require.ErrorContains(t, err, "plan 1 was committed with the fingerprint "+fingerprint+", and is not over")
	w.awaitState(admin.PlanDone)
	require.Equal(t, []admin.PlanChange{drain(1)}, w.preview().Changes)
}
