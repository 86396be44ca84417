package health_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/health"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// story feeds reports to the model of three stores. It is also the model's clock.
type story struct {
	env.Env
	t       *testing.T
	now     time.Time
	options cluster.Options
	model   *cluster.Cluster
}

func (s *story) Now() time.Time { return s.now }

// newStory begins with region 1, which store 1 leads in term 6.
func newStory(t *testing.T) *story {
	s := &story{Env: env.Real(), t: t, now: time.Unix(1_700_000_000, 0)}
	s.options = cluster.Options{ID: 7, MaxReplicas: 3, KV: storage.NewMemory(), Issued: func(uint64) bool { return true }, Env: s}
	s.load()
	var store *metapb.Store
	for id := uint64(1); id <= 3; id++ {
		store = &metapb.Store{Id: id, Address: fmt.Sprint("host:", id)}
		require.NoError(t, s.model.PutStore(t.Context(), store))
	}
	require.NoError(t, s.model.Bootstrap(t.Context(), store, part(1, 1, "", "")))
	s.report(part(1, 1, "", ""), 6, 1)
	s.want("healthy")
	return s
}

func (s *story) load() {
	var err error
	s.model, err = cluster.Load(s.t.Context(), s.options)
	require.NoError(s.t, err)
}

func part(id, version uint64, start, end string) *metapb.Region {
	r := &metapb.Region{Id: id, StartKey: []byte(start), EndKey: []byte(end), RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: version}}
	for store := uint64(1); store <= 3; store++ {
		r.Peers = append(r.Peers, &metapb.Peer{Id: 10*id + store, StoreId: store})
	}
	return r
}

func (s *story) report(r *metapb.Region, term, leader uint64, pending ...uint64) {
	req := &pdpb.RegionHeartbeatRequest{Region: r, Term: term, Leader: r.Peers[leader-1]}
	for _, store := range pending {
		req.PendingPeers = append(req.PendingPeers, r.Peers[store-1])
	}
	require.NoError(s.t, s.model.RegionHeartbeat(req))
}

// want checks the worst problem, and returns its reason.
func (s *story) want(problem health.Problem) (why string) {
	s.t.Helper()
	v := s.model.View()
	r := health.Judge(health.State{Now: v.Now, Bootstrapped: true, Replicas: 3, Stores: v.Stores, Regions: v.Regions(), Splits: v.Splits})
	found := health.Problem(r.Summary)
	switch {
	case r.Healthy:
		found = "healthy"
	case len(r.Marked) > 0:
		found, why = r.Marked[0].Problem, r.Marked[0].Why
	case r.Counts.Gaps > 0:
		found = "gap"
	}
	require.Equal(s.t, problem, found, r.Summary)
	return why
}

func TestAnElectionRaisesNoAlarm(t *testing.T) {
	s, r := newStory(t), part(1, 1, "", "")
	s.report(r, 7, 2, 1, 3)
	s.want("healthy")
	s.report(r, 7, 2, 3)
	s.want("healthy")

	left, right := part(2, 2, "", "m"), part(1, 2, "m", "")
	require.NoError(t, s.model.ReportSplit([]*metapb.Region{left, right}))
	s.report(right, 7, 2, 3)
	s.report(left, 6, 2, 1, 3)
	s.want("healthy")
}

func TestALostMajorityIsReportedAtOnce(t *testing.T) {
	r := part(1, 1, "", "")
	for name, happen := range map[string]func(*story){
		"followers fall behind their leader": func(s *story) { s.report(r, 6, 1, 2, 3) },
		"followers fall behind after they have answered a new leader": func(s *story) {
			s.report(r, 7, 2, 1, 3)
			s.report(r, 7, 2)
			s.report(r, 7, 2, 1, 3)
		},
		"stores die during an election": func(s *story) {
			s.report(r, 7, 2, 1, 3)
			s.model.SetAnswering(1, false)
			s.model.SetAnswering(3, false)
		},
		"the leader dies, and one follower was behind": func(s *story) {
			s.report(r, 6, 1, 3)
			s.model.SetAnswering(1, false)
			s.report(r, 7, 2, 1, 3)
		},
		"a split follows": func(s *story) {
			s.report(r, 6, 1, 2, 3)
			require.NoError(s.t, s.model.ReportSplit([]*metapb.Region{part(2, 2, "", "m"), part(1, 2, "m", "")}))
		},
		"the scheduler is new, and the leader is not": func(s *story) {
			s.load()
			s.report(r, 6, 1, 2, 3)
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStory(t)
			happen(s)
			s.want(health.NoMajority)
		})
	}
}

func TestAFollowerThatAnswersNoNewLeader(t *testing.T) {
	s, r := newStory(t), part(1, 1, "", "")
	s.report(r, 7, 2, 3)
	s.now = s.now.Add(cluster.SettledWithin - time.Second)
	s.report(r, 8, 1, 2, 3)
	s.want("healthy")
	s.now = s.now.Add(time.Second)
	require.Equal(t, "2 of 3 replicas well, store 3 has not caught up with the new leader", s.want(health.Short))
}

func TestThePartsOfASplitReportInAnyOrder(t *testing.T) {
	s := newStory(t)
	s.report(part(3, 4, "g", "m"), 6, 2, 1, 3)
	s.want("healthy")
	s.report(part(3, 4, "g", "m"), 6, 2)
	s.report(part(1, 4, "t", ""), 6, 1)
	s.want("healthy")
	s.now = s.now.Add(cluster.SettledWithin)
	s.want("gap")
	s.report(part(2, 4, "", "g"), 6, 1)
	s.report(part(4, 4, "m", "t"), 6, 1)
	s.want("healthy")

	s.model.Forget([]uint64{4})
	s.report(part(5, 5, "g", "h"), 6, 2)
	s.want("gap") // a split excuses only its own range
}
