package load_test

import (
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/proto/storefacts"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/load"
)

// pair is two stores with region 7.
type pair struct {
	t               *testing.T
	tracker         load.Tracker
	now             time.Time
	leader, version uint64
}

func (p *pair) view() *cluster.View {
	r := &cluster.Region{Meta: &metapb.Region{Id: 7, RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: p.version}}}
	var stores []*cluster.Store
	for id := uint64(1); id <= 2; id++ {
		stores = append(stores, &cluster.Store{Meta: &metapb.Store{Id: id}, Seen: p.now})
		r.Meta.Peers = append(r.Meta.Peers, &metapb.Peer{Id: 70 + id, StoreId: id})
	}
	r.Leader = r.Peer(p.leader)
	v, err := cluster.NewView(p.now, 2, stores, r)
	require.NoError(p.t, err)
	return v
}

// beat reports so many reads of the region, and one a millisecond of other regions.
func (p *pair) beat(store uint64, interval time.Duration, reads uint64) {
	p.now = p.now.Add(interval)
	p.tracker.Report(p.view(), &pdpb.StoreStats{
		StoreId: store, QueryStats: &pdpb.QueryStats{Get: reads + uint64(interval.Milliseconds())},
		PeerStats:        []*pdpb.PeerStat{nil, {RegionId: 7, QueryStats: &pdpb.QueryStats{Get: reads}}},
		XXX_unrecognized: storefacts.Append(nil, storefacts.Facts{Interval: interval}),
	})
}

func (p *pair) want(first, second float64, steady bool) {
	p.t.Helper()
	l := p.tracker.Loads(p.view(), (*cluster.Region).Placement)
	r, _ := l.Region(7)
	require.InDeltaSlice(p.t, []float64{first, second}, []float64{l.Store(1)[load.ReadQueries], l.Store(2)[load.ReadQueries]}, 0.001)
	require.Equal(p.t, steady, r.Steady)
}

func TestTrafficFollowsItsRegion(t *testing.T) {
	const period = 10 * time.Second
	p := &pair{t: t, now: time.Unix(1_700_000_000, 0), leader: 1, version: 1}
	p.beat(2, period, 0)
	p.beat(1, period, 100) // the load begins
	p.beat(1, period, 5000)
	p.want(1500, 1000, false)
	p.beat(1, period/100, 1000) // out of turn
	p.want(1500, 1000, false)
	p.beat(1, period-period/100, 4000)
	p.want(1500, 1000, true)

	p.leader = 2
	p.want(1000, 1500, true) // before any store has reported it
	p.beat(1, period, 2500)
	p.beat(2, period, 2500)
	p.want(1000, 1500, true)
	p.beat(2, period, 5000)
	p.want(1000, 1500, true)

	p.version++
	p.want(1000, 1500, false)
	p.beat(2, period, 2000)
	p.want(1000, 1200, false)
	p.beat(2, period, 0)
	p.want(1000, 1000, false)
}

func TestADeadStoreHasNoTraffic(t *testing.T) {
	p := &pair{t: t, now: time.Unix(1_700_000_000, 0), leader: 1, version: 1}
	p.beat(2, 10*time.Second, 0)
	p.tracker.Report(p.view(), &pdpb.StoreStats{
		StoreId: 1, BytesWritten: 1 << 30, PeerStats: []*pdpb.PeerStat{{RegionId: 7, WrittenBytes: 1 << 30}},
		XXX_unrecognized: storefacts.Append(nil, storefacts.Facts{Interval: 10 * time.Second}),
	})
	require.NotZero(t, p.tracker.Loads(p.view(), (*cluster.Region).Placement).Store(2))
	for name, die := range map[string]func(*cluster.Store){
		"does not answer": func(s *cluster.Store) { s.Silent = p.now },
		"disconnected":    func(s *cluster.Store) { s.Seen = p.now.Add(-time.Minute) },
	} {
		v := p.view()
		die(v.Store(2))
		l := p.tracker.Loads(v, (*cluster.Region).Placement)
		require.Zero(t, l.Store(2), name)
		require.NotZero(t, l.Store(1), name)
	}
}
