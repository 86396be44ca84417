package placement

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/operator/operatortest"
	"github.com/flotillakv/flotilla/scheduler/settings"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// growing returns five stores in three zones, and has committed a plan that joins two and drains one.
func growing(t *testing.T) (*World, *admin.PlanPreview) {
	w := planWorld(t, 5, 200, "a", "c")
	return w, w.commit(join(6), join(7), drain(1))
}

func TestPlanDoesWhatItsPreviewSays(t *testing.T) {
	w, p := growing(t)
	require.Equal(t, []admin.Tolerance{{Of: "store", Before: 1, During: 1, After: 1}, {Of: "zone", Before: 1, During: 1, After: 1}}, p.Tolerance)
	require.Contains(t, p.LimitedBy, "receives 100MiB a second")
	w.Pass(time.Second)
	list := w.c.Transfers(20)
	require.Equal(t, []int{20, p.Work.Replicas}, []int{len(list.Transfers), list.Total.Replicas})
	require.Equal(t, p.Work.Bytes, list.Total.TotalBytes)
	require.Regexp(t, `its turn: store \d has reached its limit of incoming replicas`, list.Transfers[19].WaitsFor)
	took := w.awaitState(admin.PlanDone)
	w.requireAsPreviewed(p)
	require.InEpsilon(t, p.Work.Seconds, took.Seconds(), 0.3)
	require.True(t, w.model.View().Store(1).Removed())
	for _, pair := range p.Pairs {
		require.Equal(t, w.store(pair.From).zone, w.store(pair.To).zone)
	}
	w.rest()
	require.Equal(t, p.Work.Bytes, w.copiedBytes, "balancing is content with the result")
	for _, s := range p.Stores {
		require.InDelta(t, s.After.Leaders, w.store(s.ID).leaders, 2, "the leaders of store %d", s.ID)
	}
}

func TestPlanStagedChangesMoveNothing(t *testing.T) {
	w := planWorld(t, 5, 50, "a", "c")
	w.stage(join(6), drain(1), relabel(2, "zone", "a"), replicas(5))
	w.preview()
	w.failOver()
	w.rest()
	require.Len(t, w.c.Planner().Plans().Staged, 4)
	require.NoError(t, w.c.Planner().Clear(t.Context()))
	require.Empty(t, w.c.Planner().Plans().Staged)
	w.Remove(4)
	w.rest()
	require.Zero(t, w.store(6).replicas+w.store(7).replicas, "neither a drain nor balancing uses a staged store")
	require.Equal(t, 50, w.store(1).replicas)
	require.Equal(t, 3, w.model.Replicas())
}

func TestPlanSurvivesNewLeaders(t *testing.T) {
	w, p := growing(t)
	for _, part := range []float64{0, 0.3, 0.6, 0.9} {
		w.awaitShare(part)
		w.failOver()
	}
	w.awaitState(admin.PlanDone)
	w.requireMovedOnce()
	w.requireSpread(3)
	require.InEpsilon(t, p.Work.Bytes, w.copiedBytes, 0.05)
	require.InEpsilon(t, w.copiedBytes, w.plan().Moved.Bytes, 0.25, "the copies that end without a leader are not counted")
}

// split splits a region into two of half its size.
func (w *World) split(r *cluster.Region) {
	key := append(slices.Clone(r.Meta.StartKey), "0000000/"[min(7, len(r.Meta.StartKey)):]...) // below the next start key
	left, right := operatortest.Split(r, &pdpb.RegionHeartbeatResponse{SplitRegion: &pdpb.SplitRegion{Keys: [][]byte{key}}}, w.newID)
	left.ApproximateSize, right.ApproximateSize, left.PendingPeers = r.ApproximateSize/2, r.ApproximateSize/2, nil
	w.order = slices.Insert(w.order, slices.Index(w.order, r.ID()), left.ID())
	w.become(right)
	w.become(left)
}

func TestPlanFollowsSplits(t *testing.T) {
	w := planWorld(t, 5, 200, "a", "c")
	w.stage(join(6), join(7), drain(1))
	p, ids := w.preview(), slices.Clone(w.order)
	for _, id := range ids[:20] {
		w.split(w.regions[id])
	}
	require.NoError(t, w.c.Planner().Commit(t.Context(), p.Fingerprint), "splits do not make a plan stale")
	w.awaitShare(0.2)
	for _, id := range ids[20:] {
		if _, err := w.c.Find(id); err != nil {
			w.split(w.regions[id])
		}
	}
	w.awaitState(admin.PlanDone)
	w.requireMovedOnce()
	require.InEpsilon(t, p.Work.Bytes, w.copiedBytes, 0.05)
}

func TestPlanReplacesAStoreDirectly(t *testing.T) {
	for _, dead := range []bool{false, true} {
		t.Run(fmt.Sprint("dead=", dead), func(t *testing.T) {
			w := planWorld(t, 6, 120, "a", "a")
			if dead {
				w.Kill(1)
				w.Pass(time.Minute)
				w.Reset()
			}
			held := w.store(1).replicas
			w.stage(replace(1, 7), replace(4, 8))
			for _, pair := range w.preview().Pairs {
				require.Equal(t, map[uint64]uint64{1: 7, 4: 8}[pair.From], pair.To)
			}
			p := w.commit()
			require.Equal(t, map[bool]admin.Tolerance{false: {Of: "store", Before: 1, During: 1, After: 1}, true: {Of: "store", After: 1}}[dead], p.Tolerance[0])
			w.awaitState(admin.PlanDone)
			w.requireAsPreviewed(p)
			require.Equal(t, held, w.store(7).replicas)
			require.Equal(t, 120, w.copies)
		})
	}
}

func TestPlanChangesLabelsAndReplicas(t *testing.T) {
	w := planWorld(t, 6, 60, "d", "e")
	run := func(stores, zones [3]int, changes ...admin.PlanChange) {
		t.Helper()
		w.Reset()
		p := w.commit(changes...)
		require.Equal(t, []admin.Tolerance{{Of: "store", Before: stores[0], During: stores[1], After: stores[2]}, {Of: "zone", Before: zones[0], During: zones[1], After: zones[2]}}, p.Tolerance)
		w.awaitState(admin.PlanDone)
		w.requireAsPreviewed(p)
		w.rest()
	}
	run([3]int{1, 1, 1}, [3]int{1, 0, 1}, relabel(4, "zone", "b"))         // until they move, some regions have two voters in zone b
	run([3]int{1, 1, 2}, [3]int{1, 0, 1}, replicas(5))                     // with four voters, two are in one zone
	run([3]int{2, 2, 2}, [3]int{1, 1, 2}, join(7), join(8))                // five zones
	run([3]int{2, 1, 1}, [3]int{2, 1, 1}, replicas(3), drain(2), drain(6)) // deletions come before copies
	require.Equal(t, 3, w.model.Replicas())
}

func TestPlanIsPausedAndResumed(t *testing.T) {
	w, p := growing(t)
	w.awaitShare(0.3)
	require.NoError(t, w.c.Planner().Pause(t.Context()))
	copies := w.copies
	w.rest()
	w.failOver()
	w.rest()
	require.LessOrEqual(t, w.copies, copies+8, "only the moves that had begun")
	require.Equal(t, admin.PlanPaused, w.plan().State)
	require.NoError(t, w.c.Planner().Resume(t.Context()))
	w.awaitState(admin.PlanDone)
	w.requireMovedOnce()
	require.InEpsilon(t, p.Work.Bytes, w.copiedBytes, 0.05)
}

func TestPlanIsCanceled(t *testing.T) {
	w := planWorld(t, 6, 100, "c")
	w.commit(join(7), drain(1), relabel(2, "zone", "d"), relabel(3, "rack", "9"), replicas(4))
	w.awaitShare(0.2)
	require.NoError(t, w.c.Planner().Cancel(t.Context()))
	w.store(2).zone = "b"
	v := w.model.View()
	require.False(t, v.Store(1).Leaving())
	require.False(t, v.Store(7).Staged())
	require.Equal(t, []string{"b", ""}, []string{v.Store(2).Label("zone"), v.Store(3).Label("rack")})
	require.Equal(t, 3, v.Replicas)
	require.Empty(t, w.c.Settings().Values, "the number of replicas comes from the configuration again")
	w.rest()
	w.requireSpread(3)
	require.Equal(t, admin.PlanCanceled, w.plan().State)
	require.ErrorContains(t, w.c.Planner().Resume(t.Context()), "plan 1 is canceled already")
}

// faultyKV fails every write after some. The write that fails first may take effect.
type faultyKV struct {
	storage.KV
	writes  int
	applies bool
}

func (kv *faultyKV) Commit(ctx context.Context, txn storage.Txn) (int64, error) {
	if kv.writes--; kv.writes >= 0 {
		return kv.KV.Commit(ctx, txn)
	}
	if kv.writes == -1 && kv.applies {
		_, _ = kv.KV.Commit(ctx, txn) // its outcome is unknown
	}
	return 0, errors.New("the leader is gone")
}

// A leader dies at each write of a commit, and at each write of a cancel.
func TestPlanIsMadeAndWithdrawnWholeOrNotAtAll(t *testing.T) {
	for fault := range 14 {
		w := planWorld(t, 6, 6, "c")
		kv := &faultyKV{KV: w.kv, writes: 1 << 30, applies: fault%2 == 1}
		w.kv = kv
		w.failOver()
		w.rest()
		w.change(func(c *settings.Changes) error {
			return c.Limit(settings.AllStores, settings.StoreLimit{Remove: 1e-3, Add: 1e-3})
		})
		w.stage(drain(1), join(7), relabel(2, "rack", "9"), replicas(4))
		dying := func(request func(context.Context) error) (made []any) {
			kv.writes = fault / 2
			_ = request(t.Context()) // the stored plan tells whether it took effect
			kv.writes = 1 << 30
			w.failOver()
			w.Pass(time.Second)
			v := w.model.View()
			return []any{v.Store(1).Leaving(), v.Store(2).Label("rack"), v.Replicas, v.Store(7).Staged()}
		}
		fingerprint := w.preview().Fingerprint
		made := dying(func(ctx context.Context) error { return w.c.Planner().Commit(ctx, fingerprint) })
		if fault == 0 {
			require.Nil(t, w.plan())
			require.Equal(t, []any{false, "", 3, true}, made)
			continue
		}
		require.Equal(t, []any{true, "9", 4, false}, made, "fault %d", fault)
		require.Equal(t, []any{false, "", 3, false}, dying(w.c.Planner().Cancel), "fault %d", fault)
	}
}

var planSeeds = flag.Int("plans", 12, "how many seeds TestPlansAtRandom runs")

// Random changes of a random cluster, with pauses and new leaders, end as their previews say.
func TestPlansAtRandom(t *testing.T) {
	for seed := range uint64(*planSeeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			config := settings.Default()
			config.Replication.LocationLabels = []string{"zone"}
			w := New(t, Options{Seed: seed, Config: config})
			n, zone := 4+w.rand.IntN(6), func() string { return string(rune('a' + w.rand.IntN(4))) }
			w.AddStores(zones(n)...)
			w.Fill(20+w.rand.IntN(60), w.anywhere)
			w.addStores(true, []string{zone(), zone(), zone()})
			w.rest()
			w.Reset()
			old, fresh := w.rand.Perm(n), uint64(n)
			changes := []admin.PlanChange{
				join(fresh + 1), join(fresh + 2), replace(uint64(old[0]+1), fresh+3), drain(uint64(old[1] + 1)),
				relabel(uint64(old[2]+1), "zone", zone()), replicas(1 + w.rand.IntN(n-1)),
			}
			w.rand.Shuffle(len(changes), func(i, j int) { changes[i], changes[j] = changes[j], changes[i] })
			changes = changes[:1+w.rand.IntN(len(changes))]
			p, disturbed := w.commit(changes...), seed%2 == 1
			shown, _ := json.Marshal(p)
			t.Logf("%s", shown)
			for _, part := range []float64{0.2, 0.5} {
				if w.awaitShare(part); disturbed {
					w.failOver()
				}
			}
			if w.awaitState(admin.PlanDone); !disturbed {
				w.requireAsPreviewed(p)
			}
			w.requireMovedOnce()
		})
	}
}

// A store that joins in the middle of a plan would take replicas from those that have just got them.
func TestPlanDoesNotPassReplicasOn(t *testing.T) {
	w := planWorld(t, 3, 100, "c")
	w.commit(replace(3, 4))
	w.awaitShare(0.5)
	w.AddStores("c")
	w.awaitState(admin.PlanDone)
	require.Equal(t, "store 5 was starting and is now up", w.plan().Adapted)
	w.requireMovedOnce()
}

func TestPlanDoesNotUndoAUsersMove(t *testing.T) {
	w := planWorld(t, 6, 40, "a")
	w.change(func(c *settings.Changes) error { return c.Limit(7, settings.StoreLimit{Add: 6}) })
	w.commit(replace(1, 7))
	w.Pass(2 * time.Second)
	moved := 0
	w.Each(func(r *cluster.Region) {
		if r.Peer(1) != nil && r.Peer(2) != nil && r.Peer(7) == nil && moved < 2 {
			_, err := w.c.TransferPeer(t.Context(), r.ID(), 2, 5)
			require.NoError(t, err)
			moved++
		}
	})
	require.Equal(t, 2, moved)
	w.awaitState(admin.PlanDone)
	w.requireMovedOnce()
}
