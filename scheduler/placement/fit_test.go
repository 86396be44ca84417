package placement_test

import (
	"slices"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/placement"
	"github.com/flotillakv/flotilla/scheduler/settings"
)

var now = time.Unix(1_700_000_000, 0)

func store(id uint64, change func(*cluster.Store)) *cluster.Store {
	s := &cluster.Store{
		Meta: &metapb.Store{Id: id, NodeState: metapb.NodeState_Serving}, Seen: now,
		Stats: &pdpb.StoreStats{Capacity: 1000 << 20, Available: 500 << 20},
	}
	if change != nil {
		change(s)
	}
	return s
}

func region(id uint64, start, end string, stores ...uint64) *cluster.Region {
	r := &cluster.Region{Meta: &metapb.Region{
		Id: id, StartKey: []byte(start), EndKey: []byte(end), RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: 1}}}
	for _, s := range stores {
		r.Meta.Peers = append(r.Meta.Peers, &metapb.Peer{Id: id*10 + s, StoreId: s})
	}
	return r
}

func view(t *testing.T, stores []*cluster.Store, regions ...*cluster.Region) *cluster.View {
	t.Helper()
	v, err := cluster.NewView(now, 3, stores, regions...)
	require.NoError(t, err)
	return v
}

func TestTheReserveIsLimitedByTheStoresData(t *testing.T) {
	const gib = 1 << 30
	for name, c := range map[string]struct{ used, available, usable uint64 }{
		"an empty disk":                         {0, 1000, 950},
		"a disk that the store has filled":      {960, 40, 0},
		"other programs leave a small store 4%": {3, 40, 18},
		"they leave it less than it holds":      {40, 40, 0},
		"they leave an empty store very little": {0, 1, 0},
	} {
		s := store(2, func(s *cluster.Store) {
			s.Stats = &pdpb.StoreStats{Capacity: 1000 * gib, UsedSize: c.used * gib, Available: c.available * gib}
		})
		require.Equal(t, c.usable*gib, placement.Usable(s), name)
		r := region(1, "", "", 1)
		require.Equal(t, c.usable > 0, forecast(view(t, []*cluster.Store{s}, r)).Fit(r, 2) == nil, name)
	}
}

func TestWhoMayNotTakeAReplica(t *testing.T) {
	r := region(1, "", "", 1)
	for why, change := range map[string]func(*cluster.Store){
		"store 2 is Disconnected":                          func(s *cluster.Store) { s.Seen = now.Add(-30 * time.Second) },
		"store 2 is Down":                                  func(s *cluster.Store) { s.Seen = now.Add(-time.Hour) },
		"store 2 is Tombstone":                             func(s *cluster.Store) { s.Meta.NodeState = metapb.NodeState_Removed },
		"store 2 is being removed":                         func(s *cluster.Store) { s.Meta.State = metapb.StoreState_Offline },
		"store 2 has not sent a heartbeat yet":             func(s *cluster.Store) { s.Stats = nil },
		"store 2 has a quarantined replica of region 1":    func(s *cluster.Store) { s.Stats.DamagedRegionsId = []uint64{1} },
		"store 2 is busy":                                  func(s *cluster.Store) { s.Stats.IsBusy = true },
		"store 2 is stopping":                              func(s *cluster.Store) { s.Stats.IsStopping = true },
		"store 2 is full: 0 of 0 bytes are free":           func(s *cluster.Store) { s.Stats.Capacity, s.Stats.Available = 0, 0 },
		"store 2 is full: 10 of 1048576000 bytes are free": func(s *cluster.Store) { s.Stats.Available = 10 },
		"store 1 holds a replica of region 1 already":      func(s *cluster.Store) { s.Meta.Id = 1 },
		"invalid store ID 2, not found":                    func(s *cluster.Store) { s.Meta.Id = 3 },
	} {
		s := store(2, change)
		id := uint64(2)
		if s.Meta.Id == 1 {
			id = 1
		}
		require.EqualError(t, forecast(view(t, []*cluster.Store{s}, r)).Fit(r, id), why)
	}
	require.NoError(t, forecast(view(t, []*cluster.Store{store(2, nil)}, r)).Fit(r, 2))

	f := forecast(view(t, []*cluster.Store{store(2, func(s *cluster.Store) { s.Seen = now.Add(-5 * time.Second) })}, r))
	f.Settings.Schedule.MaxStoreDownTime = 5 * quantity.Second
	require.EqualError(t, f.Fit(r, 2), "store 2 has been silent for schedule.max-store-down-time", "the checker would remove the replica at once")
}

func TestBestIsTheEmptiestThatMay(t *testing.T) {
	r := region(1, "", "b", 1)
	others := []*cluster.Region{region(2, "b", "c", 2), region(3, "c", "d", 2, 3), region(4, "d", "", 4)}
	stores := []*cluster.Store{store(1, nil), store(2, nil), store(3, nil), store(4, nil),
		store(5, func(s *cluster.Store) { s.Stats.IsBusy = true })}
	v := view(t, stores, append(others, r)...)
	require.Equal(t, uint64(3), best(forecast(v), r), "as empty as 4, and first")
	f := forecast(v)
	f.Expect(others[0], cluster.Placement{Stores: []uint64{2, 3}})
	require.Equal(t, uint64(4), best(f, r), "a replica is on its way to 3")
	require.Equal(t, uint64(4), best(forecast(v, 3), r), "3 is at its limit")
	require.Zero(t, best(forecast(v, 2, 3, 4), r))
	require.Zero(t, best(forecast(view(t, stores[:1], r)), r))
}

func best(f *placement.Forecast, r *cluster.Region) uint64 {
	store, _ := f.Best(r, nil, nil)
	return store
}

// atLimit is the Room of a cluster in which some stores take no replicas now.
type atLimit []uint64

func (atLimit) NoRemove(uint64) string { return "" }

func (l atLimit) NoAdd(store uint64) string {
	if slices.Contains(l, store) {
		return "is at its limit"
	}
	return ""
}

func forecast(v *cluster.View, limited ...uint64) *placement.Forecast {
	return placement.NewForecast(v, settings.Default().With(settings.Changes{}), atLimit(limited))
}

// Whoever is low on space gets a replica when nobody else can, and who is full never.
func TestStoresWithRoomComeFirst(t *testing.T) {
	r := region(1, "", "b", 1)
	others := []*cluster.Region{region(2, "b", "c", 2, 3), region(3, "c", "", 2)}
	free := func(id, percent uint64) *cluster.Store {
		return store(id, func(s *cluster.Store) { s.Stats.Available = s.Stats.Capacity / 100 * percent })
	}
	for want, stores := range map[uint64][]*cluster.Store{
		2: {free(2, 21), free(3, 19), free(4, 6)},  // the only one with room, though it has the most regions
		3: {free(2, 90), free(3, 21), free(4, 19)}, // more room is no reason
		4: {free(2, 19), free(3, 4), free(4, 6)},   // all are low
		0: {free(2, 4), free(3, 0)},
	} {
		require.Equal(t, want, best(forecast(view(t, append([]*cluster.Store{store(1, nil)}, stores...), append(others, r)...)), r))
	}
}
