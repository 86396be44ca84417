package plan

import (
	"slices"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/fitness"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/health"
)

// partialFailure describes stores with one region, which store 1 leads.
type partialFailure struct {
	stores uint64
	broken []health.Link
	dead   uint64
	last   fitness.Weakness // of the last store
}

// judge lets each store report what its pings would show, and returns the health and the number of
// further stores that may fail.
func (f partialFailure) judge(t *testing.T) (*health.Report, int) {
	now := time.Unix(1_700_000_000, 0)
	meta := &metapb.Region{Id: 100, RegionEpoch: &metapb.RegionEpoch{Version: 1, ConfVer: 1}}
	var stores []*cluster.Store
	for id := uint64(1); id <= f.stores; id++ {
		var reach extpb.Reach
		for other := uint64(1); other <= f.stores; other++ {
			switch {
			case other == f.dead || slices.Contains(f.broken, health.Link{From: other, To: id}):
				reach.Unheard = append(reach.Unheard, other)
			case slices.Contains(f.broken, health.Link{From: id, To: other}):
				reach.OneWay = append(reach.OneWay, other)
			}
		}

		s := &cluster.Store{Meta: &metapb.Store{Id: id, Address: "host"}, Stats: new(pdpb.StoreStats), Seen: now}
		s.Unreachable = slices.Concat(reach.OneWay, reach.Unheard)
		extpb.StoreStats(s.Stats).AddReach(reach)
		if id == f.dead {
			s.Silent = now
		}
		stores = append(stores, s)
		meta.Peers = append(meta.Peers, &metapb.Peer{Id: 100 + id, StoreId: id})
	}
	extpb.StoreStats(stores[len(stores)-1].Stats).AddWeakness(uint64(f.last))

	v, err := cluster.NewView(now, len(stores), stores, &cluster.Region{Meta: meta, Leader: meta.Peers[0], Seen: now})
	require.NoError(t, err)
	report := health.Judge(health.State{
		Now: now, Began: now.Add(-time.Hour), Bootstrapped: true, Replicas: len(stores), Stores: stores, Regions: v.Regions(),
	})
	return report, Survives(v, report, nil)[0].Failures
}

// serves reports whether some store still has a majority if another one fails.
func (f partialFailure) serves(failed uint64) bool {
	runs := func(id uint64) bool { return id != f.dead && id != failed }
	for leader := uint64(1); leader <= f.stores; leader++ {
		votes := uint64(0)
		for id := uint64(1); id <= f.stores; id++ {
			cut := slices.Contains(f.broken, health.Link{From: leader, To: id}) || slices.Contains(f.broken, health.Link{From: id, To: leader})
			if runs(leader) && runs(id) && !cut {
				votes++
			}
		}
		if 2*votes > f.stores {
			return true
		}
	}
	return false
}

func TestHealthIsTrueForEverySetOfBrokenLinks(t *testing.T) {
	links := []health.Link{{From: 1, To: 2}, {From: 2, To: 1}, {From: 1, To: 3}, {From: 3, To: 1}, {From: 2, To: 3}, {From: 3, To: 2}}
	for dead := range uint64(4) {
		for set := range 1 << len(links) {
			f := partialFailure{stores: 3, dead: dead}
			for i, l := range links {
				if set&(1<<i) != 0 && l.From != dead && l.To != dead {
					f.broken = append(f.broken, l)
				}
			}

			report, spare := f.judge(t)
			require.ElementsMatch(t, f.broken, report.BrokenLinks, "%+v", f)
			require.Equal(t, dead == 0 && set == 0, report.Healthy, "%+v", f)
			require.Equal(t, f.serves(0), report.Counts.WithoutMajority == 0, "%+v", f)
			require.Equal(t, f.serves(1) && f.serves(2) && f.serves(3), spare == 1, "%+v", f)
		}
	}
}

func TestAnIsolatedStoreCostsAsMuchAsADeadOne(t *testing.T) {
	f := partialFailure{stores: 5}
	for id := range uint64(4) {
		f.broken = append(f.broken, health.Link{From: 1, To: id + 2})
	}
	report, spare := f.judge(t)
	assert.Equal(t, 1, spare)
	assert.Equal(t, health.Counts{Stores: 5, Regions: 1, Short: 1, WithoutLeader: 1, BrokenLinks: 4}, report.Counts)
}

func TestAMajorityDoesNotDependOnADiskThatTakesNoWrites(t *testing.T) {
	for weakness, want := range map[fitness.Weakness]int{fitness.SlowDisk: 1, fitness.FullDisk: 0, fitness.StalledDisk: 0} {
		report, spare := partialFailure{stores: 3, last: weakness}.judge(t)
		assert.Equal(t, want, spare, weakness)
		assert.Equal(t, want == 1, report.Healthy, weakness)
	}
}
