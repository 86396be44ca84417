package raftstore_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/fitness"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/raftstore"
)

// surroundings are the scheduler and the free space of one store.
type surroundings struct {
	idSource
	noContact, full bool
	stats           *pdpb.StoreStats // the last heartbeat
}

func (s *surroundings) InContact() bool { return !s.noContact }

func (s *surroundings) StoreHeartbeat(_ context.Context, stats *pdpb.StoreStats) error {
	s.stats = stats
	return nil
}

func (s *surroundings) freeSpace() (uint64, error) {
	if s.full {
		return 999, nil
	}
	return 5000, nil
}

func (s *surroundings) reach() extpb.Reach { return extpb.StoreStats(s.stats).Reach() }

// bootSurrounded returns three stores whose region hibernates under store 1. They send heartbeats
// only when something changes.
func bootSurrounded(t *testing.T) (*manual, map[uint64]*surroundings) {
	m, of := newManual(t, 3), map[uint64]*surroundings{1: {}, 2: {}, 3: {}}
	m.config.DiskReserve, m.config.StoreHeartbeatInterval = 1000, 60*quantity.Minute
	m.config.HibernateAfter = quantity.Second
	m.adjust = func(o *raftstore.Options) { o.Scheduler, o.FreeSpace = of[o.StoreID], of[o.StoreID].freeSpace }
	m.boot().elapse(5 * time.Second)
	require.True(t, m.nodes[0].status().Asleep)
	return m, of
}

func (m *manual) elapse(d time.Duration) { m.tick(int(d / m.config.TickInterval.Std())) }

// requireRestsOn checks that a store leads, and that no election follows.
func (m *manual) requireRestsOn(store uint64) {
	m.t.Helper()
	before := m.nodes[store-1].status()
	require.True(m.t, before.Leads)
	m.elapse(20 * time.Second)
	require.Equal(m.t, before.Term, m.nodes[store-1].status().Term)
}

func TestAFullStoreHandsOverItsLeaders(t *testing.T) {
	m, of := bootSurrounded(t)
	of[1].full = true
	m.elapse(2 * time.Second)
	m.requireRestsOn(2)
	require.EqualValues(t, fitness.FullDisk, extpb.StoreStats(of[1].stats).Weakness())

	w := m.nodes[1].submit(put("k", "v"))
	m.run()
	require.Equal(t, answer{given: true}, *w)

	back := &pdpb.RegionHeartbeatResponse{
		RegionId: firstRef.Region, RegionEpoch: firstRegion(3).RegionEpoch,
		TransferLeader: &pdpb.TransferLeader{Peer: &metapb.Peer{Id: 101, StoreId: 1}},
	}
	m.nodes[1].store.Instruct(back)
	m.requireRestsOn(2)

	of[1].full = false
	m.elapse(2 * time.Second)
	m.nodes[1].store.Instruct(back)
	m.tick(2)
	m.requireRestsOn(1)
}

func TestLeadersStayWhileAllStoresAreFull(t *testing.T) {
	m, of := bootSurrounded(t)
	of[1].full, of[2].full, of[3].full = true, true, true
	m.requireRestsOn(1)
}

func TestAStoppingStorePrefersAFitSuccessor(t *testing.T) {
	m, of := bootSurrounded(t)
	of[2].full = true
	m.elapse(2 * time.Second)
	m.nodes[0].store.TransferLeaders(t.Context())
	m.tick(2)
	m.requireRestsOn(3)
}

func TestAStoreWithoutTheSchedulerHandsOverItsLeaders(t *testing.T) {
	m, of := bootSurrounded(t)
	of[1].noContact, of[2].noContact = true, true
	m.elapse(6 * time.Second)
	m.requireRestsOn(3)
	require.True(t, m.nodes[0].store.LacksScheduler())
	require.Equal(t, extpb.Reach{WithoutScheduler: []uint64{1, 2}}, of[3].reach())
}

func TestLeadersStayWhileTheSchedulerIsDown(t *testing.T) {
	m, of := bootSurrounded(t)
	term := m.nodes[0].status().Term

	// The leader's store is the first to notice the loss, and the last to notice the return.
	for _, id := range []uint64{1, 2, 3} {
		of[id].noContact = true
		m.elapse(2 * time.Second)
	}
	m.requireRestsOn(1)
	require.False(t, m.nodes[0].store.LacksScheduler())
	for _, id := range []uint64{3, 2, 1} {
		of[id].noContact = false
		m.elapse(2 * time.Second)
	}
	require.Equal(t, term, m.nodes[0].status().Term)
}

func TestStoresReportBrokenLinksWhileRegionsHibernate(t *testing.T) {
	type ids = []uint64
	for name, c := range map[string]struct {
		broken  [][2]uint64
		earlier bool // pings are those of an earlier release
		reports [3]extpb.Reach
	}{
		"between followers": {broken: [][2]uint64{{2, 3}}, reports: [3]extpb.Reach{{}, {OneWay: ids{3}}, {Unheard: ids{2}}}},
		"from the leader":   {broken: [][2]uint64{{1, 2}}, reports: [3]extpb.Reach{{OneWay: ids{2}}, {Unheard: ids{1}}, {}}},
		"to the leader":     {broken: [][2]uint64{{2, 1}}, reports: [3]extpb.Reach{{Unheard: ids{2}}, {OneWay: ids{1}}, {}}},
		"both directions":   {broken: [][2]uint64{{1, 2}, {2, 1}}, reports: [3]extpb.Reach{{Unheard: ids{2}}, {Unheard: ids{1}}, {}}},
		"earlier release":   {broken: [][2]uint64{{2, 3}}, earlier: true, reports: [3]extpb.Reach{{}, {OneWay: ids{3}}, {Unheard: ids{2}}}},
	} {
		t.Run(name, func(t *testing.T) {
			m, of := bootSurrounded(t)
			reports := func() [3]extpb.Reach { return [3]extpb.Reach{of[1].reach(), of[2].reach(), of[3].reach()} }
			m.lost = func(message *raft_serverpb.RaftMessage) bool {
				if c.earlier && message.RegionId == 0 {
					message.Message.Reject, message.Message.RejectHint = false, 0
				}
				return slices.Contains(c.broken, [2]uint64{message.FromPeer.StoreId, message.ToPeer.StoreId})
			}

			m.elapse(2 * time.Second)
			require.Zero(t, reports(), "a restart may take this long")
			m.elapse(2 * time.Second)
			require.Equal(t, c.reports, reports())
			m.requireRestsOn(1)

			m.lost = nil
			m.elapse(time.Second)
			require.Zero(t, reports())
		})
	}
}
