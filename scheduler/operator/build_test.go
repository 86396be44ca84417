package operator_test

import (
	"slices"
	"testing"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/operator"
)

// Whatever a region is and whatever the goal is: carried out step by step, the plan
// leads there; no peer that leads is removed, no set of voters is smaller than the
// smaller of the two, and none shares no voter with the one before, but through a
// joint configuration.
func TestPlansLeadToTheWishSafely(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		w := newWorld(t)
		for id := range uint64(7) {
			w.addStore(id+1, "Up")
		}
		w.regions = []*cluster.Region{drawRegion(rt)}
		goal := drawGoal(rt)
		before := operator.GoalOf(w.region(7))
		least := min(len(before.Voters), len(goal.Voters))

		o, err := operator.Build(w.view(), "goal", w.region(7), goal, w.newID)
		require.NoError(rt, err)
		command, err := w.ctl.Add(w.view(), o)
		if err != nil {
			require.ErrorContains(rt, err, "is already in the requested state")
		}
		for steps := 0; command != nil; steps++ {
			require.Less(rt, steps, 40, "it goes on and on")
			old := w.region(7)
			w.command = command
			w.do()
			now := w.region(7)
			require.NotNil(rt, now.PeerByID(now.Leader.Id), "the leader was removed: %v", old.Meta)
			require.GreaterOrEqual(rt, len(operator.GoalOf(now).Voters), least)
			if !old.Joint() && !now.Joint() {
				require.LessOrEqual(rt, apart(old, now), 1, "%v and then %v", old.Meta, now.Meta)
			}
			command = w.ctl.Observe(w.view(), 7)
		}
		reached := operator.GoalOf(w.region(7))
		require.ElementsMatch(rt, goal.Voters, reached.Voters)
		require.ElementsMatch(rt, goal.Learners, reached.Learners)
		require.False(rt, w.region(7).Joint())
		if goal.Leader != 0 {
			require.Equal(rt, goal.Leader, w.region(7).Leader.StoreId)
		}
		for _, r := range w.ctl.Ended() {
			require.Equal(rt, operator.Success, r.Status, r.End)
		}
	})
}

// apart counts the stores that vote in one of two configurations only.
func apart(a, b *cluster.Region) (n int) {
	before, after := operator.GoalOf(a).Voters, operator.GoalOf(b).Voters
	for _, s := range slices.Concat(before, after) {
		if slices.Contains(before, s) != slices.Contains(after, s) {
			n++
		}
	}
	return n
}

func drawRegion(t *rapid.T) *cluster.Region {
	goal := drawGoal(t)
	r := &cluster.Region{Meta: &metapb.Region{Id: 7, RegionEpoch: &metapb.RegionEpoch{ConfVer: 3, Version: 1}}}
	for _, s := range goal.Voters {
		r.Meta.Peers = append(r.Meta.Peers, &metapb.Peer{Id: 70 + s, StoreId: s})
	}
	for _, s := range goal.Learners {
		r.Meta.Peers = append(r.Meta.Peers, &metapb.Peer{Id: 70 + s, StoreId: s, Role: metapb.PeerRole_Learner})
	}
	r.Leader = r.Peer(rapid.SampledFrom(goal.Voters).Draw(t, "leader"))
	return r
}

func drawGoal(t *rapid.T) operator.Goal {
	stores := rapid.Permutation([]uint64{1, 2, 3, 4, 5, 6, 7}).Draw(t, "stores")
	n := rapid.IntRange(1, 5).Draw(t, "voters")
	w := operator.Goal{Voters: stores[:n], Learners: stores[n : n+rapid.IntRange(0, 7-n).Draw(t, "learners")]}
	if rapid.Bool().Draw(t, "wants a leader") {
		w.Leader = rapid.SampledFrom(w.Voters).Draw(t, "goal leader")
	}
	return w
}
