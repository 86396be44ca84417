package closedtime

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"iter"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/pb/closedpb"
	"github.com/flotillakv/flotilla/raftstore/region"
)

var seeds = flag.Int("seeds", 12, "how many seeds the model runs")

const interval = 100 * time.Millisecond

// model is stores with real keepers, over regions that are only lists of commit times.
type model struct {
	world   *env.Coroutines
	rand    *rand.Rand
	now     uint64 // the last timestamp
	stores  []*modelStore
	regions []*modelRegion
	faulty  bool
	err     error

	listed, asks int // regions in responses to pulls; calls of Ask
}

type modelRegion struct {
	id     uint64
	log    []entry // the index of log[0] is 1
	leader uint64
	leased bool
	flight uint64 // the commit time of a write that is not in the log yet, or 0
}

type entry struct{ commit, version uint64 }

// modelStore implements Replicas, Stores and Commits.
type modelStore struct {
	*model
	id      uint64
	applied map[uint64]uint64 // by region
	keeper  *Keeper
	stop    context.CancelFunc
}

func newModel(t *testing.T, seed uint64) *model {
	m := &model{world: env.NewCoroutines(time.Unix(1_700_000_000, 0), seed), rand: rand.New(rand.NewPCG(seed, 1))}
	t.Cleanup(m.world.Close)
	for id := range uint64(6) {
		m.regions = append(m.regions, &modelRegion{id: id + 1, log: []entry{{version: 1}}, leader: id%3 + 1, leased: true})
	}
	for id := range uint64(3) {
		s := &modelStore{model: m, id: id + 1, applied: map[uint64]uint64{}, stop: func() {}}
		for _, r := range m.regions {
			s.applied[r.id] = 1
		}
		s.restart()
		m.stores = append(m.stores, s)
	}
	return m
}

func (m *model) timestamp() uint64 {
	m.now++
	return m.now
}

func (m *model) sleep(d time.Duration) { _ = m.world.Sleep(context.Background(), d) } // it cannot fail

func (m *model) failf(format string, args ...any) {
	m.err = errors.Join(m.err, fmt.Errorf(format, args...))
}

func (s *modelStore) restart() {
	s.stop()
	var ctx context.Context
	ctx, s.stop = context.WithCancel(context.Background())
	s.keeper = New(Options{StoreID: s.id, Replicas: s, Stores: s, Env: s.world, Context: ctx, Interval: interval}, s)
}

func (r *modelRegion) at(index uint64) *metapb.Region {
	return &metapb.Region{
		Id: r.id, RegionEpoch: &metapb.RegionEpoch{Version: r.log[index-1].version},
		Peers: []*metapb.Peer{{StoreId: 1}, {StoreId: 2}, {StoreId: 3}},
	}
}

func (r *modelRegion) committed() uint64 { return uint64(len(r.log)) }

func (r *modelRegion) add(commit, versions uint64) {
	r.log = append(r.log, entry{commit, r.log[len(r.log)-1].version + versions})
}

func (r *modelRegion) land() {
	if r.flight != 0 {
		r.add(r.flight, 0)
		r.flight = 0
	}
}

func (s *modelStore) Progress(id uint64) (region.Progress, bool) {
	r := s.regions[id-1]
	return region.Progress{Region: r.at(s.applied[id]), Leader: &metapb.Peer{StoreId: r.leader}, Leads: r.leader == s.id, Applied: s.applied[id]}, true
}

func (s *modelStore) AllProgress() iter.Seq[region.Progress] {
	return func(yield func(region.Progress) bool) {
		for _, i := range s.rand.Perm(len(s.regions)) {
			if p, _ := s.Progress(uint64(i + 1)); !yield(p) {
				return
			}
		}
	}
}

func (s *modelStore) Leased(id uint64) (*metapb.Region, uint64) {
	if r := s.regions[id-1]; r.leader == s.id && r.leased {
		return r.at(r.committed()), r.committed()
	}
	return nil, 0
}

var errLost = errors.New("lost")

// travel delays a message, and may lose it.
func (m *model) travel(ctx context.Context) error {
	if !m.faulty {
		return m.world.Sleep(ctx, time.Millisecond)
	}
	switch m.rand.IntN(30) {
	case 0, 1, 2:
		return errLost
	case 3:
		return m.world.Sleep(ctx, 2*callTimeout)
	}
	return m.world.Sleep(ctx, time.Duration(m.rand.Int64N(int64(interval))))
}

func (s *modelStore) Close(ctx context.Context, _ time.Duration) (uint64, map[uint64]bool, error) {
	at, late := s.timestamp(), map[uint64]bool{}
	err := s.travel(ctx)
	for _, r := range s.regions {
		late[r.id] = r.flight != 0 && r.flight <= at
	}
	return at, late, err
}

func (s *modelStore) Clear(q *closedpb.Question) bool { return s.regions[q.RegionId-1].flight == 0 }

func (s *modelStore) Confirm(_ context.Context, q *closedpb.Question) error {
	r := s.regions[q.RegionId-1]
	if r.land(); r.leader != s.id || versionOf(r.at(r.committed())) != q.Version {
		return errLost
	}
	s.applied[r.id] = r.committed()
	return nil
}

func (s *modelStore) Pull(ctx context.Context, store uint64, req *closedpb.PullRequest) (*closedpb.PullResponse, error) {
	if s.faulty && s.rand.IntN(10) == 0 { // a copy arrives late, and its response is lost
		s.world.Go(func() {
			s.sleep(time.Duration(s.rand.Int64N(int64(5 * interval))))
			_, _ = s.stores[store-1].keeper.Pull(context.Background(), req)
		})
	}
	if err := s.travel(ctx); err != nil {
		return nil, err
	}
	response, err := s.stores[store-1].keeper.Pull(ctx, req)
	s.listed += len(response.GetClosed()) + len(response.GetDropped())
	return response, errors.Join(err, s.travel(ctx))
}

func (s *modelStore) Ask(ctx context.Context, store uint64, req *closedpb.AskRequest) (*closedpb.AskResponse, error) {
	s.asks++
	if err := s.travel(ctx); err != nil {
		return nil, err
	}
	response, err := s.stores[store-1].keeper.Ask(ctx, req)
	return response, errors.Join(err, s.travel(ctx))
}

// requireCovers fails unless the log up to an index has every commit up to a time.
func (m *model) requireCovers(r *modelRegion, index, at uint64) {
	for _, e := range append([]entry{{commit: r.flight}}, r.log[index:]...) {
		if e.commit != 0 && e.commit <= at {
			m.failf("region %d is read at %d with index %d, which lacks the commit at %d", r.id, at, index, e.commit)
		}
	}
}

// check tests every closed time, and returns the smallest.
func (m *model) check() (oldest uint64) {
	oldest = m.now
	for _, s := range m.stores {
		for _, r := range m.regions {
			c, _ := s.keeper.Replica(r.id)
			if oldest = min(oldest, c.Closed); c.Closed == 0 {
				continue
			}
			m.requireCovers(r, c.Index, c.Closed)
			if c.Index > c.Applied || versionOf(r.at(c.Index)) != versionOf(c.Region) {
				m.failf("store %d has applied %d of region %d, and uses the pair of index %d", s.id, c.Applied, r.id, c.Index)
			}
		}
	}
	return oldest
}

// act changes the world at random.
func (m *model) act() {
	r, s := m.regions[m.rand.IntN(len(m.regions))], m.stores[m.rand.IntN(len(m.stores))]
	switch n := m.rand.IntN(100); {
	case n < 15:
		r.add(m.timestamp(), 0)
	case n < 20 && r.flight == 0:
		r.flight = m.timestamp()
	case n < 30:
		r.land()
	case n < 32:
		r.add(0, 1) // a split or a merge
	case n < 35:
		r.land()
		r.leader, r.leased = s.id, false
	case n < 45:
		r.leased = true
	case n < 46:
		s.restart()
	case n < 60:
		m.world.Go(func() { s.readAllOf(r.leader) })
	default:
		s.applied[r.id] += m.rand.Uint64N(r.committed() - s.applied[r.id] + 1)
	}
}

// readAllOf asks a store about all regions that it leads, together or one by one.
func (s *modelStore) readAllOf(leader uint64) {
	var queries []*Query
	for _, i := range s.rand.Perm(len(s.regions)) {
		if r := s.regions[i]; r.leader == leader {
			ref := region.Ref{Region: r.id, Epoch: region.EpochOf(r.at(s.applied[r.id]))}
			queries = append(queries, NewQuery(leader, ref, s.timestamp(), nil, nil))
		}
	}
	keeper := s.keeper
	if len(queries) > 0 && s.rand.IntN(2) == 0 {
		keeper.Send(context.Background(), queries)
	}
	for _, q := range queries {
		index, _ := keeper.Index(context.Background(), q)
		if r := s.regions[q.question.RegionId-1]; index > r.committed() {
			s.failf("region %d has no index %d", r.id, index)
		} else if index != 0 {
			s.requireCovers(r, index, q.question.Time)
		}
	}
}

// heal ends all faults and all lag.
func (m *model) heal() {
	m.faulty = false
	for _, r := range m.regions {
		r.land()
		r.leased = true
		for _, s := range m.stores {
			s.applied[r.id] = r.committed()
		}
	}
}

func TestModel(t *testing.T) {
	for seed := range uint64(*seeds) {
		m := newModel(t, seed)
		require.NoError(t, m.world.Run(func() {
			m.faulty = true
			for i := 0; i < 500 && m.err == nil; i++ {
				m.act()
				m.sleep(interval / 8)
				m.check()
			}
			m.heal()
			m.sleep(callTimeout + 2*interval) // for the calls that hang
			at, listed := m.timestamp(), m.listed
			if m.sleep(interval + interval/2); m.check() < at {
				m.failf("a closed time is behind although nothing fails")
			}
			if m.listed != listed {
				m.failf("the responses list idle regions")
			}
		}), "seed %d", seed)
		require.NoError(t, m.err, "seed %d", seed)
	}
}

func TestQuestionsShareCallsUpToALimit(t *testing.T) {
	m := newModel(t, 1)
	const each, callers = 64, maxQueued / 32
	indexes, k := map[uint64]int{}, m.stores[1].keeper
	require.NoError(t, m.world.Run(func() {
		for range callers {
			m.world.Go(func() {
				queries := make([]*Query, each)
				for i := range queries {
					queries[i] = NewQuery(1, region.Ref{Region: 1, Epoch: region.Epoch{Version: 1}}, 0, nil, nil)
				}
				k.Send(t.Context(), queries)
				for _, q := range queries {
					index, _ := k.Index(t.Context(), q) // the context does not end
					indexes[index]++
				}
			})
		}
		m.sleep(time.Second)
	}))
	require.Equal(t, map[uint64]int{1: maxQueued + each, 0: maxQueued - each}, indexes, "the first caller does not queue")
	require.Equal(t, 1+maxQueued/maxQuestions, m.asks)
	require.Empty(t, k.lanes.byStore)
}

func TestInvalidQuestionsAreRejected(t *testing.T) {
	k := newModel(t, 1).stores[0].keeper
	for _, req := range []*closedpb.AskRequest{
		{Questions: make([]*closedpb.Question, maxQuestions+1)}, {Questions: make([]*closedpb.Question, 2), Wait: true}, {Wait: true},
	} {
		_, err := k.Ask(t.Context(), req)
		require.ErrorIs(t, err, ErrInvalid)
	}
}

func TestDifferencesFromAnUnknownRoundAreIgnored(t *testing.T) {
	var s source
	require.True(t, s.update(&closedpb.PullResponse{Time: 5, Closed: []*closedpb.Position{{RegionId: 1, Version: 1, Index: 7}}}))
	require.False(t, s.update(&closedpb.PullResponse{Time: 9, Since: 6}))
	require.EqualValues(t, 5, s.time)
}
