package placement_test

import (
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/placement"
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
		require.EqualError(t, placement.Fit(view(t, []*cluster.Store{s}, r), r, id), why)
	}
	require.NoError(t, placement.Fit(view(t, []*cluster.Store{store(2, nil)}, r), r, 2))
}

func TestBestIsTheEmptiestThatMay(t *testing.T) {
	r := region(1, "", "b", 1)
	others := []*cluster.Region{region(2, "b", "c", 2), region(3, "c", "d", 2, 3), region(4, "d", "", 4)}
	stores := []*cluster.Store{store(1, nil), store(2, nil), store(3, nil), store(4, nil),
		store(5, func(s *cluster.Store) { s.Stats.IsBusy = true })}
	v := view(t, stores, append(others, r)...)
	none := func(uint64) int { return 0 }
	require.Equal(t, uint64(3), placement.Best(v, r, none), "as empty as 4, and first")
	require.Equal(t, uint64(4), placement.Best(v, r, func(s uint64) int { return map[uint64]int{3: 1}[s] }))
	require.Equal(t, uint64(4), placement.Best(v, r, none, 3))
	require.Zero(t, placement.Best(view(t, stores[:1], r), r, none))
}

// Whoever is low on space gets a replica when nobody else can, and who is full never.
func TestStoresWithRoomComeFirst(t *testing.T) {
	r := region(1, "", "b", 1)
	others := []*cluster.Region{region(2, "b", "c", 2, 3), region(3, "c", "", 2)}
	free := func(id, percent uint64) *cluster.Store {
		return store(id, func(s *cluster.Store) { s.Stats.Available = s.Stats.Capacity / 100 * percent })
	}
	none := func(uint64) int { return 0 }
	for want, stores := range map[uint64][]*cluster.Store{
		2: {free(2, 21), free(3, 19), free(4, 6)},  // the only one with room, though it has the most regions
		3: {free(2, 90), free(3, 21), free(4, 19)}, // more room is no reason
		4: {free(2, 19), free(3, 4), free(4, 6)},   // all are low
		0: {free(2, 4), free(3, 0)},
	} {
		require.Equal(t, want, placement.Best(view(t, append([]*cluster.Store{store(1, nil)}, stores...), append(others, r)...), r, none))
	}
}
