package figures

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/pb/figurespb"
	"github.com/flotillakv/flotilla/proto/storefacts"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/internal/heat"
)

var (
	errUnreachable = status.Error(codes.Unavailable, "connection refused")
	errOlder       = status.Error(codes.Unimplemented, "unknown service")
)

// fakeStore serves requests at a constant rate.
type fakeStore struct {
	model  *cluster.Store
	rate   uint64
	takes  time.Duration
	run    uint64
	uptime time.Duration
	err    error
	beats  bool // it sends heartbeats despite err
}

func (s *fakeStore) result() result {
	if s.err != nil {
		return result{Store: s.model.Meta.Id, Err: s.err}
	}
	served := s.rate * uint64(s.uptime/time.Millisecond) / 1000
	r := &figurespb.Response{
		Run: s.run, UptimeNanos: int64(s.uptime), Requests: make([]uint64, figurespb.Buckets), Errors: served / 10, ReadBytes: 2 * served, WrittenBytes: 3 * served,
		Regions: []*figurespb.Region{{Id: s.model.Meta.Id, Reads: 10 * s.rate}}, RegionsNanos: int64(step),
	}
	r.Requests[figurespb.Bucket(s.takes)] = served
	return result{Store: s.model.Meta.Id, Value: r}
}

// story has two stores. Each leads the region with its own id.
type story struct {
	*ledger
	t    *testing.T
	now  time.Time
	a, b *fakeStore
}

func newStory(t *testing.T) *story {
	store := func(id, rate uint64, takes time.Duration) *fakeStore {
		return &fakeStore{model: &cluster.Store{Meta: &metapb.Store{Id: id, Address: "address"}}, rate: rate, takes: takes, uptime: time.Hour}
	}
	return &story{ledger: newLedger(), t: t, now: time.Unix(1_700_000_000, 0), a: store(1, 900, time.Millisecond), b: store(2, 100, time.Second)}
}

func (s *story) view() *cluster.View {
	region := func(id uint64, start, end string) *cluster.Region {
		leader := &metapb.Peer{Id: id, StoreId: id}
		return &cluster.Region{Leader: leader, Meta: &metapb.Region{
			Id: id, StartKey: []byte(start), EndKey: []byte(end), RegionEpoch: &metapb.RegionEpoch{Version: 1, ConfVer: 1}, Peers: []*metapb.Peer{leader},
		}}
	}
	v, err := cluster.NewView(s.now, 1, []*cluster.Store{s.a.model, s.b.model}, region(1, "", "m"), region(2, "m", ""))
	require.NoError(s.t, err)
	return v
}

// askAfter lets time pass, and asks the stores.
func (s *story) askAfter(d time.Duration) (results []result) {
	s.now = s.now.Add(d)
	for _, store := range []*fakeStore{s.a, s.b} {
		if store.uptime += d; store.err == nil || store.beats {
			store.model.Seen = s.now
		}
		results = append(results, store.result())
		s.observe(s.now, store.result())
	}
	return results
}

func (s *story) step() ([]heat.Traffic, bool) {
	results := s.askAfter(step)
	return s.endStep(stepAt(s.now)-1, s.view(), results)
}

func (s *story) figures() *admin.Figures {
	f := &admin.Figures{Stores: []admin.StoreFigures{{ID: 1}, {ID: 2}}}
	s.fill(f, s.view())
	return f
}

// gap stands for nil in the result of requests.
const gap = -1

// requests returns the last n steps of a history.
func (s *story) requests(h *history, n int) (rates []float64) {
	for _, rate := range h.show(s.lastStep(s.now)).Requests[steps-n:] {
		if rate == nil {
			rate = new(float64(gap))
		}
		rates = append(rates, *rate)
	}
	return rates
}

func TestTheTotalMergesHistograms(t *testing.T) {
	s := newStory(t)
	s.askAfter(0)
	require.Nil(t, s.figures().Total, "one response gives no rate")
	require.Nil(t, s.figures().Stores[0].AgeSeconds)
	s.askAfter(2 * time.Second)
	total := s.figures().Total
	require.Equal(t, []float64{1000, 100, 2000, 3000}, []float64{total.Requests, total.Errors, total.ReadBytes, total.WrittenBytes})
	require.InEpsilon(t, 0.001, *total.P50Seconds, 0.25)
	require.InEpsilon(t, 1, *total.P99Seconds, 0.25)

	s.askAfter(time.Millisecond)
	require.Equal(t, total, s.figures().Total, "too short for a rate")
	s.a.rate, s.b.rate = 0, 0
	s.askAfter(time.Second)
	require.Equal(t, new(admin.Load), s.figures().Total, "an idle cluster has no percentiles")
}

func TestPercentilesAreCloseToTheTrueOnes(t *testing.T) {
	for seed := range uint64(20) {
		rng, l := rand.New(rand.NewPCG(seed, 0)), new(load)
		durations := make([]time.Duration, 5000)
		for i := range durations {
			durations[i] = time.Duration(rng.ExpFloat64() * float64(50*time.Microsecond<<seed/16+20*time.Microsecond))
			l.durations[figurespb.Bucket(durations[i])]++
		}
		slices.Sort(durations)
		require.InEpsilon(t, durations[2499].Seconds(), l.percentile(0.5), 0.02, "seed %d", seed)
		require.InEpsilon(t, durations[4949].Seconds(), l.percentile(0.99), 0.06, "seed %d", seed)
	}
}

func TestASilentStoreKeepsItsLastFigures(t *testing.T) {
	s := newStory(t)
	s.askAfter(0)
	s.askAfter(time.Second)
	s.b.err = errUnreachable
	s.askAfter(3 * time.Second)
	f := s.figures()
	require.EqualValues(t, 900, f.Total.Requests)
	require.EqualValues(t, 100, f.Stores[1].Load.Requests)
	require.EqualValues(t, 3, *f.Stores[1].AgeSeconds)
	require.Equal(t, "the scheduler cannot reach the store", f.Stores[1].Note)

	s.b.err = nil
	s.askAfter(time.Second)
	require.Empty(t, s.figures().Stores[1].Note)
	require.Zero(t, *s.figures().Stores[1].AgeSeconds)
}

func TestARestartGivesNoSpike(t *testing.T) {
	s := newStory(t)
	s.b.uptime = -9 * time.Second // its first response comes a second after its start
	s.step()
	s.b.run, s.b.uptime, s.b.rate = 1, -8*time.Second, 5000 // the new run has counted more, in two seconds
	s.step()
	require.Nil(t, s.figures().Stores[1].Load)
	s.step()
	s.b.run, s.b.uptime, s.b.rate = 2, -8*time.Second, 50
	s.step()
	require.EqualValues(t, 900, s.figures().Total.Requests, "the load of the last run is not present")
	s.step()
	require.Equal(t, []float64{gap, gap, 5000, gap, 50}, s.requests(s.histories[2], 5))
}

func TestTimeWithoutDataIsAGap(t *testing.T) {
	s := newStory(t)
	s.step()
	traffic, known := s.step()
	require.True(t, known)
	require.Equal(t, []heat.Traffic{{Region: 1, Rates: heat.Rates{900}}, {Region: 2, Rates: heat.Rates{100}}}, traffic)

	s.b.err = errUnreachable // it may be serving
	_, known = s.step()
	require.False(t, known)
	s.b.model.Silent = s.now // it is down
	s.step()
	s.b.err, s.b.model.Silent = nil, time.Time{}
	s.step()
	s.step()
	require.Equal(t, []float64{gap, 1000, gap, 900, gap, 1000}, s.requests(&s.cluster, 6))
	require.Equal(t, []float64{gap, 100, gap, gap, gap, 100}, s.requests(s.histories[2], 6))

	s.askAfter(2 * step) // the scheduler was paused
	s.step()
	s.step()
	require.Equal(t, []float64{1000, gap, gap, gap, 1000}, s.requests(&s.cluster, 5))
}

func TestAClockThatJumps(t *testing.T) {
	s := newStory(t)
	for range steps + 1 {
		s.step()
	}
	require.NotContains(t, s.requests(&s.cluster, steps), float64(gap))
	s.now = s.now.Add(2 * step)
	s.step()
	require.Equal(t, []float64{1000, gap, gap, 1000}, s.requests(&s.cluster, 4), "not the values of an hour ago")
	require.Equal(t, s.now.Add(-time.Hour).Unix(), s.cluster.show(s.lastStep(s.now)).Start)

	s.now = s.now.Add(-24 * time.Hour)
	s.step()
	require.Equal(t, []float64{gap, gap, 1000}, s.requests(&s.cluster, 3))
}

func TestAStepIsNoGapWhileItsCallsRun(t *testing.T) {
	s := newStory(t)
	s.step()
	s.step()
	s.now = s.now.Add(step + stepTimeout)
	require.Equal(t, []float64{1000}, s.requests(&s.cluster, 1))
	s.now = s.now.Add(step / 2)
	require.Equal(t, []float64{1000, gap}, s.requests(&s.cluster, 2))
}

func TestAStoreWithoutFiguresShowsItsHeartbeats(t *testing.T) {
	s := newStory(t)
	s.b.err, s.b.beats = errOlder, true
	s.step()
	s.step()
	require.Nil(t, s.figures().Stores[1].Load, "its heartbeats count nothing")
	require.Equal(t, "the store does not offer this call", s.figures().Stores[1].Note)

	s.b.model.Stats = &pdpb.StoreStats{
		QueryStats: &pdpb.QueryStats{Get: 300, Put: 200}, BytesRead: 70, BytesWritten: 990,
		PeerStats: []*pdpb.PeerStat{{RegionId: 1, WrittenBytes: 900}, {RegionId: 2, WrittenBytes: 90, QueryStats: &pdpb.QueryStats{Put: 200}}},

		XXX_unrecognized: storefacts.Append(nil, storefacts.Facts{Interval: 10 * time.Second}),
	}
	traffic, _ := s.step()
	require.Contains(t, traffic, heat.Traffic{Region: 2, Rates: heat.Rates{heat.Writes: 20, heat.WrittenBytes: 9}})
	require.Equal(t, []float64{gap, 950}, s.requests(&s.cluster, 2))
	f := s.figures()
	require.Equal(t, &admin.Load{Requests: 50, ReadBytes: 7, WrittenBytes: 9}, f.Stores[1].Load)
	require.Contains(t, f.Stores[1].Note, "heartbeats")
	require.EqualValues(t, 950, f.Total.Requests)

	s.b.model.Silent = s.now
	s.step()
	require.EqualValues(t, 900, s.figures().Total.Requests)
	require.Equal(t, []float64{50, gap}, s.requests(s.histories[2], 2))
}

func TestAStoreBehindANewFirewallLeavesNoLastingGap(t *testing.T) {
	s := newStory(t)
	s.b.model.Stats = &pdpb.StoreStats{
		QueryStats: &pdpb.QueryStats{Get: 500}, XXX_unrecognized: storefacts.Append(nil, storefacts.Facts{Interval: 10 * time.Second}),
	}
	s.step()
	s.step()
	s.b.err, s.b.beats = errUnreachable, true
	s.step()
	s.step()
	require.Equal(t, []float64{1000, gap, 950}, s.requests(&s.cluster, 3))
}

func TestARemovedStoreIsForgotten(t *testing.T) {
	s := newStory(t)
	s.step()
	s.b.model.Meta.State = metapb.StoreState_Tombstone
	s.step()
	require.Len(t, s.stores, 1)
	require.Len(t, s.histories, 1)
}
