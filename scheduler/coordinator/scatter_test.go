package coordinator_test

import (
	"context"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/coordinator"
)

// sleeper is an environment in which a function takes the place of sleeping.
type sleeper struct {
	env.Env
	meanwhile func(time.Duration)
}

func (s sleeper) Sleep(_ context.Context, d time.Duration) error {
	s.meanwhile(d)
	return nil
}

// The parts elect their leaders two seconds apart, and the last one never does.
func TestAScatterWaitsWhileLeadersAreElected(t *testing.T) {
	f := newFleet(t, 3, false)
	f.pass(time.Second)
	var parts []*metapb.Region
	var ids []uint64
	bounds := []string{"", "b", "c", "d", "e", ""}
	for i := range 5 {
		part := &metapb.Region{Id: f.newID(), StartKey: []byte(bounds[i]), EndKey: []byte(bounds[i+1]), RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: 5}}
		for store := range uint64(3) {
			part.Peers = append(part.Peers, &metapb.Peer{Id: f.newID(), StoreId: store + 1})
		}
		parts, ids = append(parts, part), append(ids, part.Id)
	}
	require.NoError(t, f.model.ReportSplit(parts))
	var slept time.Duration
	f.options.Env = sleeper{f.world, func(d time.Duration) {
		if slept += d; slept >= 2*time.Second && len(parts) > 1 {
			f.report(&cluster.Region{Meta: parts[0], Leader: parts[0].Peers[0], Term: 6})
			parts, slept = parts[1:], 0
		}
	}}
	var err error
	f.c, err = coordinator.Open(t.Context(), f.options)
	require.NoError(t, err)
	failed, err := f.c.Scatter(t.Context(), ids)
	require.ErrorContains(t, err, "no leader")
	require.Equal(t, ids[4:], failed)
}
