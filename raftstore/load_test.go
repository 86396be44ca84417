package raftstore_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/proto/storefacts"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/raftstore"
	"github.com/flotillakv/flotilla/raftstore/traffic"
)

// storeReports returns a heartbeat of each store, made now.
func (m *manual) storeReports() []*pdpb.StoreStats {
	m.ids.stores = nil
	for _, n := range m.nodes {
		n.store.ReportStore()
	}
	m.tick(1)
	require.Len(m.t, m.ids.stores, len(m.nodes))
	return slices.SortedFunc(slices.Values(m.ids.stores), func(a, b *pdpb.StoreStats) int { return int(a.StoreId) - int(b.StoreId) })
}

func TestStoreHeartbeatsListTheReplicasThatWereUsed(t *testing.T) {
	m := newSplitting(t, 3)
	m.config.StoreHeartbeatInterval = quantity.Hour
	m.boot()
	leader := m.nodes[0].store
	m.split(m.nodes[0], leader.Regions()[0], "z") // the last part stays idle
	m.tick(5)
	used := leader.RegionFor([]byte(key(0)))
	m.storeReports()

	for i := range 20 {
		require.Equal(t, answer{given: true}, *m.putTo(key(i), "0123456789"))
	}
	leader.Served(used.Id, traffic.Put, 20)
	leader.Served(used.Id, traffic.Get, 1)
	leader.Served(4711, traffic.Get, 1) // a region that has left
	for _, read := range []raftstore.Read{{}, {ForWrite: true}} {
		leader.SubmitRead(refTo(used), read, func(view *raftstore.Snapshot, err error) {
			require.NoError(t, err)
			defer view.Close()
			it := view.Iterator(engine.Raw, engine.IterOptions{})
			require.True(t, it.Seek([]byte(key(3))))
			_, err = it.Value()
			require.NoError(t, err)
			it.SetBounds([]byte("a"), []byte("b"))
			require.False(t, it.Seek([]byte("a")), "a read of an absent key counts too")
			require.NoError(t, it.Close())
		})
	}
	m.tick(6)

	row := uint64(len(key(0)) + 10)
	for i, s := range m.storeReports() {
		want := &pdpb.PeerStat{RegionId: used.Id, WrittenKeys: 20, WrittenBytes: 20 * row, QueryStats: &pdpb.QueryStats{}}
		if i == 0 {
			want.ReadKeys, want.ReadBytes, want.QueryStats = 2, row+1, &pdpb.QueryStats{Put: 20, Get: 1}
		}
		require.Equal(t, []*pdpb.PeerStat{want}, s.PeerStats, "store %d", s.StoreId)
		require.Equal(t, want, &pdpb.PeerStat{
			RegionId: used.Id, WrittenKeys: s.KeysWritten, WrittenBytes: s.BytesWritten, ReadKeys: s.KeysRead, ReadBytes: s.BytesRead, QueryStats: s.QueryStats,
		})
		require.Equal(t, storefacts.Facts{
			Interval: 7 * m.config.TickInterval.Std(), SplitBytes: m.config.RegionSplitBytes, SplitKeys: m.config.RegionSplitKeys, MaxBytes: m.config.RegionMaxBytes,
		}, storefacts.Of(s.XXX_unrecognized))
		require.EqualValues(t, m.now.Unix(), s.Interval.EndTimestamp)
	}
	for _, s := range m.storeReports() {
		require.Empty(t, s.PeerStats, "counted once")
	}
	require.Zero(t, testing.AllocsPerRun(100, func() { leader.Served(used.Id, traffic.Get, 1) }))
}

// transfer makes a store the leader of the first region, and returns its first heartbeat.
func (m *manual) transfer(to *manualNode) *pdpb.RegionHeartbeatRequest {
	r := to.regionOf(1)
	from := m.leader(1)
	from.store.Instruct(&pdpb.RegionHeartbeatResponse{
		RegionId: 1, RegionEpoch: r.RegionEpoch, TargetPeer: r.Peers[from.id-1], TransferLeader: &pdpb.TransferLeader{Peer: r.Peers[to.id-1]},
	})
	m.ids.regions = nil
	m.tick(3)
	first := slices.IndexFunc(m.ids.regions, func(h *pdpb.RegionHeartbeatRequest) bool { return h.Leader.StoreId == to.id })
	require.GreaterOrEqual(m.t, first, 0)
	return m.ids.regions[first]
}

func (m *manual) reportedSize() uint64 { return m.ids.regions[len(m.ids.regions)-1].ApproximateSize }

// No interval ends in this test: sizes are reported because they have changed.
func TestSizesReachTheSchedulerAtOnce(t *testing.T) {
	m := newSplitting(t, 3).withSnapshots()
	m.config.RegionHeartbeatInterval, m.config.SplitCheckInterval, m.config.HibernateAfter = quantity.Hour, quantity.Hour, 20*m.config.TickInterval
	m.boot()
	m.tick(3)
	require.EqualValues(t, 1, m.reportedSize(), "empty, and known to be")

	m.missMuch(64, 300)
	size := uint64(64 * (len(key(0)) + 300))
	m.cut[3] = false
	m.await("caught up", m.caughtUp)
	require.NoError(t, m.nodes[2].engine.Flush(t.Context()))
	m.tick(60)
	require.InDelta(t, size, m.reportedSize(), 1, "before the region sleeps")

	first := m.transfer(m.nodes[1])
	require.Zero(t, first.KeysWritten, "what it applied as a follower")
	require.Equal(t, size, m.reportedSize(), "a new leader scans at once")
	require.Equal(t, size, m.transfer(m.nodes[2]).ApproximateSize, "a snapshot brings the size along")
}

func TestOverwritesDoNotInflateASizeForLong(t *testing.T) {
	m := newSplitting(t, 1)
	m.config.SplitCheckInterval = 5 * m.config.TickInterval
	m.boot()
	m.tick(10)
	for range 100 {
		require.Equal(t, answer{given: true}, *m.putTo("k", strings.Repeat("v", 999)))
	}
	m.tick(10)
	m.nodes[0].store.ReportRegions()
	m.tick(1)
	require.EqualValues(t, 1000, m.reportedSize())
}

func TestRegionsThatAreWrittenMuchAreSplit(t *testing.T) {
	for name, c := range map[string]struct {
		key      func(i int) string
		requests int
		splits   bool
	}{
		"spread":      {func(i int) string { return key(i % 101) }, 2000, true},
		"ascending":   {key, 2000, false},
		"one key":     {func(int) string { return key(7) }, 2000, false},
		"few batches": {func(i int) string { return key(i % 101) }, 20, false},
	} {
		t.Run(name, func(t *testing.T) {
			m := newSplitting(t, 1)
			m.config.LoadSplitWrites, m.config.LoadSplitWindow = 100, 20*m.config.TickInterval // 40 in a window
			m.boot()
			n := m.nodes[0]
			for i := 0; i < 2000; i += 8 {
				w := &raftstore.Write{}
				for j := range 8 {
					w.Ops = append(w.Ops, engine.Op{CF: engine.Raw, Key: []byte(c.key(i + j))})
				}
				a := n.submit(w)
				m.run()
				require.Equal(t, answer{given: true}, *a)
			}
			n.store.Served(1, traffic.Put, c.requests)
			m.tick(25)
			require.Equal(t, c.splits, len(n.store.Regions()) > 1)
		})
	}
}

// A scheduler that is new too would take the first report for a lost majority.
func TestANewLeaderWaitsBrieflyForItsFollowersBeforeItReports(t *testing.T) {
	for name, c := range map[string]struct{ ticks, pending int }{"one responds": {2, 1}, "none responds": {15, 2}} {
		t.Run(name, func(t *testing.T) {
			m := newSplitting(t, 3)
			m.config.RegionHeartbeatInterval = quantity.Hour
			m.boot().tick(3)

			m.cut[1], m.ids.regions = true, nil
			m.lost = func(r *raft_serverpb.RaftMessage) bool {
				return r.Message.GetMsgType() == eraftpb.MessageType_MsgAppendResponse
			}
			m.await("another store leads", func() bool {
				return m.nodes[1].status().Role == "leader" || m.nodes[2].status().Role == "leader"
			})
			m.tick(c.ticks)
			m.lost = nil
			m.tick(10)

			first := slices.IndexFunc(m.ids.regions, func(h *pdpb.RegionHeartbeatRequest) bool { return h.Leader.StoreId != 1 })
			require.GreaterOrEqual(t, first, 0)
			require.Len(t, m.ids.regions[first].PendingPeers, c.pending)
		})
	}
}
