package firstregion

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/scheduler/client"
)

// fakeScheduler is what a scheduler does for stores that join.
type fakeScheduler struct {
	replicas uint32
	nextID   uint64
	stores   []*metapb.Store
	first    *metapb.Region
	asked    int   // Bootstrap calls
	lose     error // the next Bootstrap is done, but its answer is lost
}

func (s *fakeScheduler) GetAllStores(context.Context) ([]*metapb.Store, error) { return s.stores, nil }

func (s *fakeScheduler) GetClusterConfig(context.Context) (*metapb.Cluster, error) {
	return &metapb.Cluster{MaxPeerCount: s.replicas}, nil
}

func (s *fakeScheduler) AllocID(_ context.Context, count uint32) (uint64, error) {
	first := s.nextID + 1
	s.nextID += uint64(count)
	return first, nil
}

func (s *fakeScheduler) IsBootstrapped(context.Context) (bool, error) {
	return s.first != nil, nil
}

func (s *fakeScheduler) Bootstrap(_ context.Context, _ *metapb.Store, r *metapb.Region) error {
	s.asked++
	if s.first != nil {
		return &client.AlreadyBootstrapped{}
	}
	s.first = r
	lost := s.lose
	s.lose = nil
	return lost
}

func (s *fakeScheduler) GetRegion(context.Context, []byte) (*client.Region, error) {
	if s.first == nil {
		return nil, &client.NotBootstrapped{}
	}
	return &client.Region{Meta: s.first}, nil
}

// made records what a store was told to make.
type made struct {
	region   *metapb.Region
	campaign bool
	count    int
}

func newJoiner(s Scheduler, id uint64, m *made) *Joiner {
	return &Joiner{
		Scheduler: s,
		Self:      &metapb.Store{Id: id},
		Bootstrap: func(r *metapb.Region, campaign bool) error {
			m.region, m.campaign, m.count = r, campaign, m.count+1
			return nil
		},
		Sleep: func(ctx context.Context, _ time.Duration) error { return ctx.Err() },
	}
}

func registered(s *fakeScheduler, ids ...uint64) {
	for _, id := range ids {
		s.stores = append(s.stores, &metapb.Store{Id: id, Address: "s"})
	}
}

// Nobody asks for the first region before all its stores are there; then the one
// with the smallest id does, every store it names makes it, and only the founder
// campaigns.
func TestFirstRegionIsBornWithAllItsReplicas(t *testing.T) {
	ctx := t.Context()
	s := &fakeScheduler{replicas: 3, nextID: 100}
	makes := map[uint64]*made{4: {}, 2: {}, 9: {}, 7: {}}
	registered(s, 9, 4)
	for id, m := range makes {
		done, err := newJoiner(s, id, m).try(ctx)
		require.NoError(t, err)
		require.False(t, done)
	}
	require.Zero(t, s.asked)

	registered(s, 2, 7)
	for _, id := range []uint64{9, 7, 4} { // not up to them
		done, err := newJoiner(s, id, makes[id]).try(ctx)
		require.NoError(t, err)
		require.False(t, done)
	}
	require.Zero(t, s.asked)
	for _, id := range []uint64{2, 9, 7, 4} {
		done, err := newJoiner(s, id, makes[id]).try(ctx)
		require.NoError(t, err)
		require.True(t, done)
	}
	require.Equal(t, 1, s.asked)
	require.Len(t, s.first.Peers, 3)
	for _, id := range []uint64{2, 4, 7} {
		require.Equal(t, s.first, makes[id].region)
		require.Equal(t, id == 2, makes[id].campaign)
	}
	require.Zero(t, makes[9].count, "store 9 is not one of the three")
	seen := map[uint64]bool{s.first.Id: true}
	for _, p := range s.first.Peers {
		require.False(t, seen[p.Id], "ids are not reused")
		seen[p.Id] = true
	}
}

// The founder crashes after its request, or loses the answer: the region is made
// all the same, by everybody.
func TestLostBootstrapAnswer(t *testing.T) {
	s := &fakeScheduler{replicas: 1, lose: errors.New("connection lost")}
	registered(s, 1)
	m := &made{}
	j := newJoiner(s, 1, m)
	_, err := j.try(t.Context())
	require.Error(t, err)
	require.NoError(t, j.Join(t.Context()))
	require.Equal(t, s.first, m.region)
	require.Equal(t, 1, s.asked)
}

func TestTwoFoundersOneRegion(t *testing.T) {
	s := &fakeScheduler{replicas: 1}
	registered(s, 1)
	s.first = &metapb.Region{Id: 50, RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: 1}, Peers: []*metapb.Peer{{Id: 51, StoreId: 1}}}
	m := &made{}
	j := newJoiner(s, 1, m)
	won, err := j.proposeRegion(t.Context())
	require.NoError(t, err)
	require.False(t, won)
	require.NoError(t, j.Join(t.Context()))
	require.Equal(t, uint64(50), m.region.Id)
	require.False(t, m.campaign)
}

// A region that has changed since it was born cannot be made from its initial
// state.
func TestChangedRegionIsNotMade(t *testing.T) {
	s := &fakeScheduler{replicas: 1}
	registered(s, 1)
	s.first = &metapb.Region{Id: 50, RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: 2}, Peers: []*metapb.Peer{{Id: 51, StoreId: 1}}}
	m := &made{}
	require.NoError(t, newJoiner(s, 1, m).Join(t.Context()))
	require.Zero(t, m.count)
}

func TestJoinEndsWithItsContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	s := &fakeScheduler{replicas: 3}
	require.ErrorIs(t, newJoiner(s, 1, &made{}).Join(ctx), context.Canceled)
}
