package placement

import (
	"slices"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/settings"
)

func TestPlanAdaptsWhenAStoreDies(t *testing.T) {
	w, _ := growing(t)
	w.awaitShare(0.3)
	w.Kill(4)
	w.awaitState(admin.PlanDone)
	require.Equal(t, "store 4 was up and is now disconnected", w.plan().Adapted)
	require.Zero(t, w.store(1).replicas)
	require.LessOrEqual(t, w.passedOn, 4, "only the learners on the dead store")
}

func TestPlanWaitsForAnAdmittedStoreUntilItIsLost(t *testing.T) {
	w, _ := growing(t)
	w.set("max-store-down-time", `"3m"`)
	w.awaitShare(0.1)
	w.Kill(6)
	w.Pass(2 * time.Minute)
	require.Equal(t, admin.PlanStopped, w.plan().State)
	require.Contains(t, w.plan().WaitsFor, "store 6, which the plan has admitted, is disconnected")
	w.awaitState(admin.PlanDone)
	require.Zero(t, w.store(1).replicas)
}

func TestPlanStopsRatherThanLoseAZone(t *testing.T) {
	w := planWorld(t, 6, 100)
	w.commit(drain(3))
	w.awaitShare(0.3)
	w.Kill(6)
	w.awaitState(admin.PlanStopped)
	require.Equal(t, "after the remaining moves the cluster would survive the loss of 0 zones, and the plan has promised 1; store 6 is disconnected", w.plan().WaitsFor)
	require.ErrorContains(t, w.c.Planner().Resume(t.Context()), "continues by itself")
	held := w.store(3).replicas
	w.failOver()
	w.Pass(5 * time.Minute)
	require.Equal(t, admin.PlanStopped, w.plan().State)
	require.Equal(t, held, w.store(3).replicas)
	w.Revive(6)
	w.awaitState(admin.PlanDone)
	require.Equal(t, 100, w.store(6).replicas)
}

func TestPlanLetsRepairsGoFirst(t *testing.T) {
	w := planWorld(t, 6, 100, "a")
	w.config.Schedule.MaxStoreDownTime = quantity.Minute
	w.failOver()
	w.change(func(c *settings.Changes) error { return c.Limit(7, settings.StoreLimit{Add: 1}) })
	w.rest()
	w.commit(replace(1, 7))
	w.Pass(time.Minute)
	require.NoError(t, w.c.Planner().Pause(t.Context()))
	w.Kill(2)
	w.until(10*time.Minute, "the repair", func() bool { return w.store(2).replicas == 0 })
	require.Greater(t, w.store(1).replicas, 40, "the checker has left the drained store to the plan")
}

// The old store counts as lost while its replacement is under way, so the checker joins in.
func TestPlanSharesALostStoreWithTheChecker(t *testing.T) {
	w := planWorld(t, 5, 100, "c")
	w.set("max-store-down-time", `"1m"`)
	w.Kill(3)
	w.Pass(30 * time.Second)
	w.Reset()
	p := w.commit(replace(3, 6))
	w.awaitState(admin.PlanDone)
	require.NotZero(t, w.operators["replace-down-replica"])
	w.requireAsPreviewed(p)
}

func TestPlanThatIsPausedDelaysNoRepair(t *testing.T) {
	w := planWorld(t, 5, 30, "a")
	w.commit(join(6), drain(1))
	require.NoError(t, w.c.Planner().Pause(t.Context()))
	w.Kill(1)
	w.until(10*time.Minute, "the repair of the drained store", func() bool { return w.store(1).replicas == 0 })

	w.watch = nil // zone c has only this store
	w.set("max-store-down-time", `"1m"`)
	w.Kill(3)
	w.until(10*time.Minute, "the repair of zone c", func() bool { return w.store(3).replicas == 0 })
	w.Revive(3)
	w.until(10*time.Minute, "the return to zone c", func() bool { return w.store(3).replicas == 30 })
}

// shrinking has committed a plan from five replicas to three, and has computed its moves.
func shrinking(t *testing.T) *World {
	w := planWorld(t, 6, 40)
	w.set("max-replicas", "5")
	w.rest()
	w.commit(replicas(3))
	w.c.Planner().Step(t.Context())
	return w
}

func TestPlanDeletesSilentReplicasFirst(t *testing.T) {
	w := shrinking(t)
	w.Kill(1)
	w.model.SetAnswering(1, false)
	w.awaitState(admin.PlanDone)
	require.Zero(t, w.store(1).replicas)
}

func TestPlanDeletesNothingOnceTheNumberIsRaisedAgain(t *testing.T) {
	w := shrinking(t)
	w.set("max-replicas", "5")
	w.c.Step(t.Context())
	require.Empty(t, w.c.Running())
}

// A late report names a drained store whose record is gone.
func TestPlanWithAForgottenStore(t *testing.T) {
	w := planWorld(t, 6, 20, "a")
	w.change(func(c *settings.Changes) error { return c.Limit(2, settings.StoreLimit{Remove: 1}) })
	w.commit(join(7), drain(1), drain(2))
	w.until(time.Hour, "the removal", func() bool { return w.model.View().Store(1).Removed() })
	_, _, err := w.model.ForgetRemoved(t.Context())
	require.NoError(t, err)
	w.watch = nil
	w.Edit(w.order[0], func(r *cluster.Region) {
		m := *r.Meta
		m.RegionEpoch = &metapb.RegionEpoch{Version: m.RegionEpoch.Version, ConfVer: m.RegionEpoch.ConfVer + 1}
		m.Peers = append(slices.Clone(m.Peers), &metapb.Peer{Id: w.newID(), StoreId: 1})
		r.Meta = &m
	})
	w.awaitState(admin.PlanDone)
	w.requireSpread(3)
}

// Most replicas are younger than the commit, because splits have made them.
func TestPlanBalancesThePartsOfSplits(t *testing.T) {
	w := planWorld(t, 3, 40, "a", "b", "c")
	p := w.commit(join(4), join(5), join(6))
	for _, id := range slices.Clone(w.order) {
		for range 3 {
			w.split(w.regions[id])
		}
	}
	w.awaitState(admin.PlanDone)
	require.InEpsilon(t, p.Work.Bytes, w.copiedBytes, 0.1)
}

// The coordinator steps more often than the planner, which has not noticed the pause yet.
func TestPlanBeginsNothingOnceItIsPaused(t *testing.T) {
	w := shrinking(t)
	require.NoError(t, w.c.Planner().Pause(t.Context()))
	w.c.Step(t.Context())
	require.Empty(t, w.c.Running())
}
