package storequery

import (
	"cmp"
	"encoding/json"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/codes"

	"github.com/flotillakv/flotilla/internal/pb/inspectpb"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// listWithout returns a list in which exactly the given stores are missing. On a slow machine,
// others may be missing for a while.
func (w *world) listWithout(q admin.SlowQuery, missing ...admin.MissingStore) (list *admin.SlowRequests) {
	w.t.Helper()
	wait.Until(w.t, "the list names the missing stores", func() bool {
		list = w.slow.List(q)
		return slices.Equal(list.Missing, missing)
	})
	return list
}

func timesOf(list *admin.SlowRequests) (times []int64) {
	for _, r := range list.Requests {
		times = append(times, r.Time.UnixNano())
	}
	return times
}

func TestTheListHasTheNewestOfEachStoresLastThousand(t *testing.T) {
	type request struct {
		region uint64
		time   int64
	}
	w, rng, model := newWorld(t, 4), rand.New(rand.NewPCG(3, 6)), map[uint64][]request{}
	for range 30 {
		store := 1 + rng.Uint64N(4)
		if rng.IntN(4) == 0 {
			w.change(store, func(s *fakeStore) { s.run, s.requests = s.run+1, nil })
		}
		for range []int{0, 1, 30, 400, 1100}[rng.IntN(5)] {
			region := 1 + rng.Uint64N(3)
			model[store] = append(model[store], request{region, w.record(store, region)})
		}
		w.listWithout(admin.SlowQuery{Limit: 1})
		q := admin.SlowQuery{Limit: []int{0, 1, 50}[rng.IntN(3)], Store: rng.Uint64N(2) * store, Region: rng.Uint64N(2) * 2}
		var want []int64
		for id, all := range model {
			for _, r := range all[max(0, len(all)-1000):] {
				if cmp.Or(q.Store, id) == id && cmp.Or(q.Region, r.region) == r.region {
					want = append(want, r.time)
				}
			}
		}
		slices.Sort(want)
		slices.Reverse(want)
		require.Equal(t, want[:min(len(want), cmp.Or(q.Limit, 1000))], timesOf(w.listWithout(q)), "%+v", q)
	}
}

func TestARequestIsSentOnceAndOutlastsItsStore(t *testing.T) {
	w := newWorld(t, 3)
	w.change(2, func(s *fakeStore) { s.threshold = 0 })
	w.change(3, func(s *fakeStore) { s.threshold = time.Minute })
	empty, err := json.Marshal(w.listWithout(admin.SlowQuery{}))
	require.NoError(t, err)
	require.Contains(t, string(empty), `"threshold_seconds":1,"requests":[],"missing":[]`)

	w.record(1, 7)
	w.change(1, func(s *fakeStore) { s.requests = append(s.requests, []byte("\xff"), nil) }) // malformed
	want := []admin.SlowRequest{{
		Time: time.Unix(0, 1).UTC(), Store: 1, Region: 7, Method: "RawPut", Client: "10.0.0.9:51234 (shop)", Seconds: 1.5,
		Phases: []admin.Phase{{Name: "latch", Seconds: 0.5}, {Name: "newer", Seconds: 1}},
	}}
	require.Equal(t, want, w.listWithout(admin.SlowQuery{}).Requests)
	w.change(1, func(*fakeStore) { w.sent = 0 })
	var users sync.WaitGroup
	for range 8 {
		users.Go(func() { w.slow.List(admin.SlowQuery{}) })
	}
	users.Wait()
	w.change(1, func(*fakeStore) { require.Zero(t, w.sent) })

	w.change(1, func(s *fakeStore) { s.fails = codes.Unavailable })
	w.change(2, func(s *fakeStore) { s.fails = codes.Unimplemented })
	older := admin.MissingStore{Store: 2, Why: "the store does not offer this call"}
	require.Equal(t, want, w.listWithout(admin.SlowQuery{}, admin.MissingStore{Store: 1, Why: "the scheduler cannot reach the store"}, older).Requests)

	w.change(1, func(s *fakeStore) { *s = fakeStore{run: 2} })
	w.record(1, 7)
	require.Equal(t, []int64{2, 1}, timesOf(w.listWithout(admin.SlowQuery{}, older)))

	w.change(1, func(s *fakeStore) { s.removed = true })
	require.Empty(t, w.listWithout(admin.SlowQuery{}, older).Requests)
}

// Users get lists while the call of a hung store is still open, and do not add further calls.
func TestAHungStoreIsCalledInTheBackground(t *testing.T) {
	w := newWorld(t, 2)
	w.change(1, func(s *fakeStore) { s.hangs = true })
	hung := admin.MissingStore{Store: 1, Why: "the store did not respond in time"}
	w.listWithout(admin.SlowQuery{}, hung)
	calls := func() (n int) {
		w.change(1, func(s *fakeStore) { n = s.calls })
		return n
	}
	wait.Until(t, "a list needs no new call of the hung store", func() bool {
		before, newest := calls(), w.record(2, 7)
		return slices.Equal(timesOf(w.slow.List(admin.SlowQuery{Limit: 1})), []int64{newest}) && calls() == before
	})
}

func TestEachReplicaHasAStateOrAnError(t *testing.T) {
	w := newWorld(t, 3)
	w.stores[0].replica = &inspectpb.ReplicaResponse{PeerId: 11, Role: "leader", Term: 6, LastIndex: 9, Commit: 8, Applied: 7, Hibernating: true}
	w.stores[1].replica = &inspectpb.ReplicaResponse{PeerId: 99, Role: "follower"}
	w.stores[2].fails = codes.Unimplemented
	region := &metapb.Region{Id: 5, Peers: []*metapb.Peer{{Id: 13, StoreId: 3}, {Id: 11, StoreId: 1}, {Id: 12, StoreId: 2}}}
	want := []admin.ReplicaRaft{
		{Store: 1, Peer: 11, Role: "leader", Term: 6, LastIndex: 9, Commit: 8, Applied: 7, Hibernating: true},
		{Store: 2, Peer: 12, Error: "the store has peer 99 of this region instead"},
		{Store: 3, Peer: 13, Error: "the store does not offer this call"},
	}
	wait.Until(t, "each replica has its state or its error", func() bool { return slices.Equal(want, Raft(t.Context(), w.pool, clusterID, region).Replicas) })
}

// BenchmarkList is one poll of 100 stores whose logs are full, including the fake stores' work.
func BenchmarkList(b *testing.B) {
	for name, fresh := range map[string]bool{"nothing new": false, "all new": true} {
		b.Run(name, func(b *testing.B) {
			w := newWorld(b, 100)
			for i := range uint64(100 * inspectpb.Kept) {
				w.record(1+i%100, 7)
			}
			w.listWithout(admin.SlowQuery{})
			for b.Loop() {
				for id := uint64(1); fresh && id <= 100; id++ {
					w.change(id, func(s *fakeStore) { s.run++ })
				}
				require.Len(b, w.slow.List(admin.SlowQuery{}).Requests, admin.MaxSlowLimit)
			}
		})
	}
}
