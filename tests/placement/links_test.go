package placement

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/fitness"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/scheduler/settings"
)

// cut lets two stores report that they do not hear each other.
func (w *World) cut(a, b uint64) {
	w.store(a).reach.Unheard = append(w.store(a).reach.Unheard, b)
	w.store(b).reach.Unheard = append(w.store(b).reach.Unheard, a)
	w.heartbeat(w.store(a))
	w.heartbeat(w.store(b))
}

func TestLeadersAvoidABrokenLinkAndComeToRest(t *testing.T) {
	w := balanced(t, 3, 300)
	w.cut(1, 2)
	w.settle(time.Minute)
	require.Equal(t, 300, w.store(3).leaders, "only this store reaches every replica")
	require.Zero(t, w.leaderReturns)

	w.store(1).reach, w.store(2).reach = extpb.Reach{}, extpb.Reach{}
	w.settle(10 * time.Minute)
	w.requireBalanced()
}

func TestNoLeaderMovesBetweenTheReportsOfOneFault(t *testing.T) {
	w := balanced(t, 3, 30)
	w.cut(1, 3)
	w.Pass(time.Second)
	w.cut(2, 3)
	w.Pass(time.Minute)
	require.Empty(t, w.operators)
}

func TestAnIsolatedStoreGetsNoLeaders(t *testing.T) {
	w := three(t, 60)
	w.cut(1, 3)
	w.cut(2, 3)
	w.settle(time.Minute)
	require.Zero(t, w.store(3).leaders)
	require.Equal(t, 30, w.store(2).leaders)

	_, err := w.c.TransferLeader(w.order[0], 3)
	require.ErrorContains(t, err, "store 3 is cut off from the leader")
}

func TestAWeakStoreGetsNoLeaders(t *testing.T) {
	for _, weakness := range []fitness.Weakness{fitness.SlowDisk, fitness.FullDisk, fitness.StalledDisk} {
		w := three(t, 60)
		w.store(3).weakness = weakness
		w.settle(time.Minute)
		require.Zero(t, w.store(3).leaders, weakness)
		require.Contains(t, w.says(settings.BalanceLeader), fmt.Sprint("store 3 gets no leaders, because it ", weakness))

		_, err := w.c.TransferLeader(w.order[0], 3)
		require.ErrorContains(t, err, weakness.String())
	}
}

func TestOtherStoresReportAStoreWithoutTheScheduler(t *testing.T) {
	w := balanced(t, 3, 3)
	lacks := func() bool { return w.model.View().Store(3).LacksScheduler(w.clock.Now()) }
	w.store(1).reach.WithoutScheduler = []uint64{3, 99}

	w.heartbeat(w.store(3))
	w.heartbeat(w.store(1))
	require.False(t, lacks(), "its own heartbeat is newer")

	w.store(3).dead = true
	w.Pass(5 * time.Second)
	w.heartbeat(w.store(1))
	_, err := w.c.TransferLeader(w.order[0], 3)
	require.ErrorContains(t, err, "store 3 cannot reach the scheduler")

	w.heartbeat(w.store(3))
	require.False(t, lacks())
}

func TestAPlanWaitsForABrokenLinkUnlessItRemovesOneEnd(t *testing.T) {
	w := planWorld(t, 4, 40, "a")
	w.cut(1, 2)
	const reason = "store 1 cannot reach store 2: repair the link, or drain or replace one of them in this plan"

	w.stage(join(5))
	assert.Contains(t, w.preview().Unsettled, reason)
	w.stage(drain(2))
	assert.Empty(t, w.preview().Unsettled)
}
