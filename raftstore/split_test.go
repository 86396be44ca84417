package raftstore_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pingcap/kvproto/pkg/raft_cmdpb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/pkg/errors"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/raftstore"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// idSource is a scheduler that gives ids and remembers what it is told.
type idSource struct {
	last    uint64
	refuse  error
	regions []*pdpb.RegionHeartbeatRequest
	splits  [][]*metapb.Region
	stores  []*pdpb.StoreStats
	find    func(id uint64) (*metapb.Region, *metapb.Peer) // nil: no region is known
}

func (s *idSource) GetRegionByID(_ context.Context, id uint64) (*metapb.Region, *metapb.Peer, error) {
	if s.find == nil {
		return nil, nil, nil
	}
	r, leader := s.find(id)
	return r, leader, nil
}

func (s *idSource) AskBatchSplit(_ context.Context, r *metapb.Region, count uint32) (ids []*pdpb.SplitID, err error) {
	for range count {
		id := &pdpb.SplitID{NewRegionId: s.next()}
		for range r.Peers {
			id.NewPeerIds = append(id.NewPeerIds, s.next())
		}
		ids = append(ids, id)
	}
	return ids, s.refuse
}

func (s *idSource) next() uint64 {
	s.last++
	return 1000 + s.last
}

func (s *idSource) ReportBatchSplit(_ context.Context, parts []*metapb.Region) error {
	s.splits = append(s.splits, parts)
	return nil
}

func (s *idSource) RegionHeartbeat(_ context.Context, r *pdpb.RegionHeartbeatRequest) error {
	s.regions = append(s.regions, r)
	return nil
}

func (s *idSource) StoreHeartbeat(_ context.Context, stats *pdpb.StoreStats) error {
	s.stores = append(s.stores, stats)
	return nil
}

// newSplitting is stores with a scheduler.
func newSplitting(t *testing.T, stores int) *manual {
	m := newManual(t, stores)
	m.ids = &idSource{}
	return m
}

func refTo(r *metapb.Region) region.Ref {
	return region.Ref{Region: r.Id, Epoch: region.EpochOf(r)}
}

// splitCommand cuts r at keys.
func (s *idSource) splitCommand(r *metapb.Region, keys ...string) *raft_cmdpb.AdminRequest {
	ids, _ := s.AskBatchSplit(context.Background(), r, uint32(len(keys)))
	split := &raft_cmdpb.BatchSplitRequest{RightDerive: true}
	for i, key := range keys {
		split.Requests = append(split.Requests, &raft_cmdpb.SplitRequest{
			SplitKey: []byte(key), NewRegionId: ids[i].NewRegionId, NewPeerIds: ids[i].NewPeerIds,
		})
	}
	return &raft_cmdpb.AdminRequest{CmdType: raft_cmdpb.AdminCmdType_BatchSplit, Splits: split}
}

// split proposes a split on a store and does not wait.
func (m *manual) split(n *manualNode, r *metapb.Region, keys ...string) *answer {
	a := &answer{}
	n.store.SubmitAdmin(refTo(r), m.ids.splitCommand(r, keys...), func(_ *raft_cmdpb.AdminResponse, err error) {
		a.given, a.err = true, err
	})
	return a
}

// shape prints the regions of a store: [a,c)@2 [c,)@2.
func (n *manualNode) shape() (s string) {
	for _, r := range n.store.Regions() {
		s += fmt.Sprintf("[%s,%s)@%d ", r.StartKey, r.EndKey, r.RegionEpoch.Version)
	}
	return s
}

// putTo writes a key to the region that holds it, on the store that leads it.
func (m *manual) putTo(key, value string) *answer {
	a := &answer{err: errors.New("nobody leads the region")}
	for _, n := range m.nodes {
		if n.store == nil {
			continue
		}
		if n.leads(key) {
			a.err = nil
			n.store.Submit(refTo(n.store.RegionFor([]byte(key))), put(key, value), func(err error) { a.given, a.err = true, err })
			m.run()
			return a
		}
	}
	return a
}

// leads reports whether a store leads the region of a key.
func (n *manualNode) leads(key string) bool {
	r := n.store.RegionFor([]byte(key))
	return slices.ContainsFunc(n.store.Status().Regions, func(s raftstore.RegionStatus) bool {
		return r != nil && s.ID == r.Id && s.Leads
	})
}

func TestASplitMakesRegionsThatServeAtOnce(t *testing.T) {
	m := newSplitting(t, 3).boot()
	for _, key := range []string{"a", "m", "z"} {
		require.Equal(t, answer{given: true}, *m.putTo(key, "old"))
	}
	a := m.split(m.nodes[0], m.nodes[0].store.Regions()[0], "h", "t")
	m.run()
	require.Equal(t, answer{given: true}, *a)
	for _, n := range m.nodes {
		require.Equal(t, "[,h)@3 [h,t)@3 [t,)@3 ", n.shape(), "store %d", n.id)
		require.EqualValues(t, 1, n.store.Regions()[2].Id, "the right part keeps the id")
	}
	// Without a single tick every part has a leader, beside the old one.
	for _, s := range m.nodes[0].store.Status().Regions {
		require.True(t, s.Leads, "region %d", s.ID)
	}
	for _, key := range []string{"b", "n", "y"} {
		require.Equal(t, answer{given: true}, *m.putTo(key, "new"), key)
	}
	for _, n := range m.nodes {
		m.tick(2)
		for key, want := range map[string]string{"a": "old", "m": "old", "z": "old", "b": "new", "n": "new", "y": "new"} {
			require.Equal(t, want, engineGet(t, n.engine, key))
		}
	}
	require.Len(t, m.ids.splits, 1)
	require.Equal(t, m.nodes[0].store.Regions(), m.ids.splits[0], "the scheduler hears of all parts, from left to right")
	heard := map[uint64]uint64{}
	for _, h := range m.ids.regions {
		heard[h.Region.Id] = h.Region.RegionEpoch.Version
	}
	require.Equal(t, map[uint64]uint64{1: 3, 1001: 3, 1005: 3}, heard)
}

func TestRequestsForTheOldShapeNameAllParts(t *testing.T) {
	m := newSplitting(t, 3).boot()
	leader := m.nodes[0]
	old := leader.store.Regions()[0]
	require.False(t, m.split(leader, old, "f", "p").given)
	overtaken := leader.submit(put("a", "1")) // behind the split in the log
	m.run()
	var epoch *region.EpochNotMatch
	names := func(err error) (starts []string) {
		require.ErrorAs(t, err, &epoch)
		for _, r := range epoch.Current {
			starts = append(starts, string(r.StartKey))
		}
		return starts
	}
	require.ElementsMatch(t, []string{"", "f", "p"}, names(overtaken.err), "refused at apply")
	require.Equal(t, "p", string(epoch.Current[0].StartKey), "the asked one comes first")
	require.Equal(t, "absent", engineGet(t, leader.engine, "a"))

	refused := leader.submit(put("a", "1"))
	require.ElementsMatch(t, []string{"", "f", "p"}, names(refused.err), "refused at the door")
	_, err := leader.store.Snapshot(t.Context(), refTo(old))
	require.ElementsMatch(t, []string{"", "f", "p"}, names(err))
	late := m.split(leader, old, "x")
	m.run()
	require.ElementsMatch(t, []string{"", "f", "p"}, names(late.err), "a split of what is split already")

	// A part is split further: its later pieces are told too.
	m.split(leader, leader.store.RegionFor([]byte("g")), "k")
	m.run()
	require.ElementsMatch(t, []string{"", "f", "k", "p"}, names(leader.submit(put("a", "1")).err))
}

// S13: a request of an epoch that this store has not reached is refused like one
// that it has left.
func TestS13OnlyTheEqualEpochIsServed(t *testing.T) {
	m := newSplitting(t, 3).boot()
	m.split(m.nodes[0], m.nodes[0].store.Regions()[0], "m")
	m.run()
	m.tick(2)
	for version, fits := range map[uint64]bool{1: false, 2: true, 3: false} {
		ref := region.Ref{Region: 1, Epoch: region.Epoch{ConfVer: 1, Version: version}}
		for _, n := range m.nodes {
			answered := false
			n.store.SubmitRead(region.Ref{Region: 1, Epoch: ref.Epoch, Replica: n.id != 1}, raftstore.Read{}, func(view *raftstore.Snapshot, err error) {
				answered = true
				if fits {
					require.NoError(t, err)
					view.Close()
				} else {
					require.ErrorAs(t, err, new(*region.EpochNotMatch))
				}
			})
			m.run()
			require.True(t, answered)
		}
	}
}

func TestSplitsThatMakeNoSenseAreRefused(t *testing.T) {
	m := newSplitting(t, 3).boot()
	leader := m.nodes[0]
	whole := leader.store.Regions()[0]
	propose := func(spoil func(*raft_cmdpb.BatchSplitRequest), keys ...string) error {
		c := m.ids.splitCommand(whole, keys...)
		spoil(c.Splits)
		var got error
		leader.store.SubmitAdmin(refTo(whole), c, func(_ *raft_cmdpb.AdminResponse, err error) { got = err })
		m.run()
		return got
	}
	fine := func(*raft_cmdpb.BatchSplitRequest) {}
	require.ErrorAs(t, propose(fine), new(*region.Refused), "no key")
	require.ErrorAs(t, propose(fine, ""), new(*region.Refused), "the start")
	require.ErrorAs(t, propose(fine, "b", "a"), new(*region.Refused), "falling")
	require.ErrorAs(t, propose(fine, "b", "b"), new(*region.Refused), "twice")
	require.ErrorAs(t, propose(func(s *raft_cmdpb.BatchSplitRequest) { s.Requests[0].NewRegionId = 1 }, "b"), new(*region.Refused))
	require.ErrorAs(t, propose(func(s *raft_cmdpb.BatchSplitRequest) { s.Requests[0].NewPeerIds[1] = 101 }, "b"), new(*region.Refused))
	require.ErrorAs(t, propose(func(s *raft_cmdpb.BatchSplitRequest) { s.Requests[0].NewPeerIds = nil }, "b"), new(*region.Refused))
	require.ErrorAs(t, propose(func(s *raft_cmdpb.BatchSplitRequest) { s.Requests[0] = nil }, "b"), new(*region.Refused))
	require.Equal(t, "[,)@1 ", leader.shape())
	require.NoError(t, propose(fine, "m"))
	whole = leader.store.Regions()[1]
	require.ErrorAs(t, propose(fine, "c"), new(*region.KeyNotInRegion))
	elsewhere := m.split(m.nodes[1], whole, "x")
	m.run()
	require.ErrorAs(t, elsewhere.err, new(*region.NotLeader))
}

// splitByCall waits for Split, which waits for the store.
func (m *manual) splitByCall(n *manualNode, r *metapb.Region, keys [][]byte) (parts []*metapb.Region, err error) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		parts, err = n.store.Split(m.t.Context(), refTo(r), keys)
	}()
	for {
		m.run()
		select {
		case <-done:
			return parts, err
		default:
		}
	}
}

func TestSplitByRequest(t *testing.T) {
	m := newSplitting(t, 1).boot()
	n := m.nodes[0]
	whole := n.store.Regions()[0]
	keys := [][]byte{[]byte("t"), []byte("d"), []byte("t"), {}, []byte("k")}
	parts, err := m.splitByCall(n, whole, keys)
	require.NoError(t, err)
	require.Equal(t, "[,d)@4 [d,k)@4 [k,t)@4 [t,)@4 ", n.shape())
	require.Equal(t, n.store.Regions(), parts)

	last := parts[3]
	parts, err = n.store.Split(t.Context(), refTo(last), [][]byte{[]byte("t")})
	require.NoError(t, err)
	require.Equal(t, []*metapb.Region{last}, parts, "it is cut there already")
	_, err = n.store.Split(t.Context(), refTo(last), [][]byte{[]byte("a")})
	require.ErrorAs(t, err, new(*region.KeyNotInRegion))
	_, err = n.store.Split(t.Context(), refTo(last), [][]byte{make([]byte, 1<<20)})
	require.ErrorAs(t, err, new(*region.EntryTooLarge))
	_, err = n.store.Split(t.Context(), refTo(whole), keys)
	require.ErrorAs(t, err, new(*region.EpochNotMatch))
	m.ids.refuse = errors.New("halted")
	_, err = n.store.Split(t.Context(), refTo(last), [][]byte{[]byte("x")})
	require.ErrorContains(t, err, "halted")
}

func TestRegionsThatGrowAreSplit(t *testing.T) {
	m := newSplitting(t, 3)
	m.config.RegionSplitBytes, m.config.RegionMaxBytes = 10_000, 15_000
	m.config.SplitCheckInterval = 5 * m.config.TickInterval
	m.boot()
	value := string(make([]byte, 500))
	for i := range 400 {
		require.Equal(t, answer{given: true}, *m.putTo(key(i*7919%1000), value), "%d", i)
		if i%20 == 0 {
			m.tick(6)
		}
	}
	m.tick(40)
	regions := m.nodes[0].store.Regions()
	require.GreaterOrEqual(t, len(regions), 400*500/15_000, "so many must there be")
	require.LessOrEqual(t, len(regions), 2*400*500/10_000, "and not many more")
	require.True(t, tiles(regions))
	for _, n := range m.nodes {
		require.Equal(t, m.nodes[0].shape(), n.shape())
	}
	sizes := map[uint64]uint64{}
	for _, h := range m.ids.regions {
		sizes[h.Region.Id] = h.ApproximateSize
	}
	for _, r := range regions {
		require.NotZero(t, sizes[r.Id], "region %d: the scheduler knows its size", r.Id)
		require.Less(t, sizes[r.Id], uint64(20_000))
	}
}

func tiles(regions []*metapb.Region) bool {
	end := []byte{}
	for i, r := range regions {
		if string(r.StartKey) != string(end) || i > 0 && len(end) == 0 {
			return false
		}
		end = r.EndKey
	}
	return len(end) == 0
}

func TestTheSchedulersWishForASplit(t *testing.T) {
	m := newSplitting(t, 1).boot()
	n := m.nodes[0]
	for i := range 100 {
		require.Equal(t, answer{given: true}, *m.putTo(key(i), "v"))
	}
	wish := func(r *metapb.Region, s *pdpb.SplitRegion) {
		n.store.Instruct(&pdpb.RegionHeartbeatResponse{RegionId: r.Id, RegionEpoch: r.RegionEpoch, TargetPeer: r.Peers[0], SplitRegion: s})
		m.run()
	}
	whole := n.store.Regions()[0]
	wish(whole, &pdpb.SplitRegion{Policy: pdpb.CheckPolicy_USEKEY, Keys: [][]byte{[]byte(key(80))}})
	require.Equal(t, fmt.Sprintf("[,%s)@2 [%s,)@2 ", key(80), key(80)), n.shape())
	wish(whole, &pdpb.SplitRegion{Policy: pdpb.CheckPolicy_USEKEY, Keys: [][]byte{[]byte(key(90))}})
	require.Len(t, n.store.Regions(), 2, "a wish for an older shape is dropped")
	wish(n.store.Regions()[0], &pdpb.SplitRegion{Policy: pdpb.CheckPolicy_APPROXIMATE})
	require.Len(t, n.store.Regions(), 3)
	require.Contains(t, []string{key(39), key(40), key(41)}, string(n.store.Regions()[1].StartKey), "in the middle")
}

// One split has a limit; a list of keys has none.
func TestARegionIsSplitAtManyKeys(t *testing.T) {
	var keys [][]byte
	for i := range 3000 {
		keys = append(keys, []byte(key(i)))
	}
	byWish := newSplitting(t, 1).boot()
	n, whole := byWish.nodes[0], byWish.nodes[0].store.Regions()[0]
	n.store.Instruct(&pdpb.RegionHeartbeatResponse{
		RegionId: whole.Id, RegionEpoch: whole.RegionEpoch, TargetPeer: whole.Peers[0],
		SplitRegion: &pdpb.SplitRegion{Policy: pdpb.CheckPolicy_USEKEY, Keys: keys},
	})
	byWish.run()
	require.Len(t, n.store.Regions(), len(keys)+1)

	byCall := newSplitting(t, 1).boot()
	n = byCall.nodes[0]
	parts, err := byCall.splitByCall(n, whole, keys)
	require.NoError(t, err)
	require.Len(t, parts, len(keys)+1)
	require.True(t, tiles(parts))
	require.Equal(t, n.store.Regions(), parts)
}

// All rows of a user's key, its lock and its versions, are in one region.
func TestASplitPartsNoVersionsOfAKey(t *testing.T) {
	m := newSplitting(t, 1)
	m.config.LoadSplitReads, m.config.LoadSplitWindow = 100, 20*m.config.TickInterval
	align := func(row []byte) []byte { return row[:min(len(row), len(key(0)))] }
	m.adjust = func(o *raftstore.Options) { o.AlignSplitKey = align }
	m.boot()
	n := m.nodes[0]
	whole := n.store.Regions()[0]
	n.store.Instruct(&pdpb.RegionHeartbeatResponse{
		RegionId: whole.Id, RegionEpoch: whole.RegionEpoch, TargetPeer: whole.Peers[0],
		SplitRegion: &pdpb.SplitRegion{Policy: pdpb.CheckPolicy_USEKEY, Keys: [][]byte{[]byte(key(200) + "@7"), []byte(key(200) + "@5")}},
	})
	m.run()
	require.Equal(t, fmt.Sprintf("[,%s)@2 [%s,)@2 ", key(200), key(200)), n.shape(), "by wish")
	for range 4 {
		m.tick(2)
		for i := range 1600 {
			at := []byte(key(i%100) + "@7")
			view, err := n.store.Snapshot(t.Context(), refTo(n.store.RegionFor(at)))
			require.NoError(t, err)
			_, _, err = view.Get(engine.Write, at)
			require.NoError(t, err)
			view.Close()
		}
		m.tick(20)
	}
	require.Greater(t, len(n.store.Regions()), 2, "by load")
	for _, r := range n.store.Regions() {
		require.Equal(t, string(align(r.StartKey)), string(r.StartKey))
	}
}

func TestRegionsThatAreReadMuchAreSplit(t *testing.T) {
	m := newSplitting(t, 1)
	m.config.LoadSplitReads = 100
	m.config.LoadSplitWindow = 20 * m.config.TickInterval // 0.4 s
	m.boot()
	n := m.nodes[0]
	for i := range 100 {
		require.Equal(t, answer{given: true}, *m.putTo(key(i), "v"))
	}
	read := func(times int) {
		m.tick(2)
		for i := range times {
			at := []byte(key(i % 100))
			view, err := n.store.Snapshot(t.Context(), refTo(n.store.RegionFor(at)))
			require.NoError(t, err)
			_, _, err = view.Get(engine.Raw, at)
			require.NoError(t, err)
			it := view.Iterator(engine.Raw, engine.IterOptions{Lower: at, Reverse: i%2 == 0})
			it.First()
			require.NoError(t, it.Close())
			view.Close()
		}
		m.tick(20)
	}
	read(10)
	require.Len(t, n.store.Regions(), 1, "too few reads to matter")
	for range 4 {
		read(1600)
	}
	require.Greater(t, len(n.store.Regions()), 1)
	require.True(t, tiles(n.store.Regions()))
	var keysRead uint64
	for _, h := range m.ids.regions {
		keysRead += h.KeysRead
	}
	m.tick(600) // all have reported
	require.NotZero(t, keysRead)
}

// restart closes a store and opens it again; how says what its disks have left.
func (m *manual) restart(n *manualNode, crash bool) {
	m.t.Helper()
	require.NoError(m.t, n.store.Close(m.t.Context()))
	_ = n.log.Close() // its disk may be gone
	n.store = nil
	if crash {
		n.disk.Crash(1)
		n.engine.Engine = n.engine.Crash(rand.New(rand.NewPCG(1, n.id)))
	}
	require.NoError(m.t, m.open(n))
}

func TestASplitSurvivesRestarts(t *testing.T) {
	for name, crash := range map[string]bool{"stopped": false, "crashed, the engine lost all": true} {
		t.Run(name, func(t *testing.T) {
			m := newSplitting(t, 3).boot()
			m.split(m.nodes[0], m.nodes[0].store.Regions()[0], "h", "t")
			m.run()
			for _, key := range []string{"b", "n", "y"} {
				require.Equal(t, answer{given: true}, *m.putTo(key, "new"), key)
			}
			shape := m.nodes[0].shape()
			for _, n := range m.nodes {
				m.restart(n, crash)
			}
			m.run()
			m.tick(60)
			for _, n := range m.nodes {
				require.Equal(t, shape, n.shape())
				for _, key := range []string{"b", "n", "y"} {
					require.Equal(t, "new", engineGet(t, n.engine, key), key)
				}
			}
			require.Equal(t, answer{given: true}, *m.putTo("c", "later"))
		})
	}
}

// S3: a store that is slow to apply a split must not cost the new region an election
// time-out: the request for its vote is kept until the region is there.
func TestS3VotesForANewRegionAreKept(t *testing.T) {
	m := newSplitting(t, 3).boot()
	slow := m.nodes[2]
	m.cut, slow.lags = map[uint64]bool{2: true}, true // its vote is needed
	m.split(m.nodes[0], m.nodes[0].store.Regions()[0], "m")
	m.run()
	require.Equal(t, "[,m)@2 [m,)@2 ", m.nodes[0].shape())
	require.Equal(t, "[,)@1 ", slow.shape())
	require.False(t, m.nodes[0].leads("a"))
	slow.lags = false
	m.run()
	require.Equal(t, "[,m)@2 [m,)@2 ", slow.shape())
	require.True(t, m.nodes[0].leads("a"), "without a single tick")
}

// A split and a change of members are under way at the same time. Both happen, the
// change goes on in every part, and every part leaves its joint configuration.
func TestASplitMeetsAChangeOfMembers(t *testing.T) {
	demote := func(id, store uint64) *raft_cmdpb.ChangePeerRequest {
		return &raft_cmdpb.ChangePeerRequest{ChangeType: addLearner, Peer: &metapb.Peer{Id: id, StoreId: store}}
	}
	for name, splitFirst := range map[string]bool{"split first": true, "change first": false} {
		t.Run(name, func(t *testing.T) {
			m := newSplitting(t, 3).boot()
			first := m.nodes[0]
			whole := first.store.Regions()[0]
			m.tick(5)
			var split *answer
			var change *adminAnswer
			steps := []func(){
				func() { split = m.split(first, whole, "m") },
				func() { change = first.adminFor(refTo(whole), changePeers(demote(102, 2), demote(103, 3))) },
			}
			if !splitFirst {
				slices.Reverse(steps)
			}
			for _, step := range steps {
				step()
			}
			m.run()
			m.tick(60)
			require.Equal(t, answer{given: true}, *split)
			require.True(t, change.given)
			require.NoError(t, change.err)
			for _, r := range first.store.Regions() {
				require.False(t, region.Joint(r), "%v", r)
			}
			for _, key := range []string{"a", "x"} {
				require.Equal(t, answer{given: true}, *m.putTo(key, "v"))
			}
			m.tick(4)
			for _, n := range m.nodes {
				require.Equal(t, first.store.Regions(), n.store.Regions(), "store %d", n.id)
			}
		})
	}
}

// While a change of members is not complete, no split is begun.
func TestNoSplitBeginsInAJointConfiguration(t *testing.T) {
	m := newSplitting(t, 3).boot()
	first := m.nodes[0]
	m.tick(5)
	m.lost = func(*raft_serverpb.RaftMessage) bool { return region.Joint(first.region()) }
	first.adminFor(refTo(first.region()), changePeers(
		&raft_cmdpb.ChangePeerRequest{ChangeType: addLearner, Peer: &metapb.Peer{Id: 102, StoreId: 2}},
		&raft_cmdpb.ChangePeerRequest{ChangeType: addLearner, Peer: &metapb.Peer{Id: 103, StoreId: 3}},
	))
	m.run()
	require.True(t, region.Joint(first.region()))
	a := m.split(first, first.region(), "m")
	m.run()
	require.ErrorAs(t, a.err, new(*region.Refused))
	m.lost = nil
	m.tick(60)
	a = m.split(first, first.region(), "m")
	m.run()
	require.Equal(t, answer{given: true}, *a)
}

// A region that is too large is split in the end, also when the scheduler gave no ids at
// first and nothing more is written to it.
func TestASplitThatWasRefusedComesAgain(t *testing.T) {
	m := newSplitting(t, 1)
	m.config.RegionSplitBytes, m.config.RegionMaxBytes = 10_000, 15_000
	m.config.SplitCheckInterval = 5 * m.config.TickInterval
	m.ids.refuse = errors.New("halted")
	m.boot()
	for i := range 40 {
		require.Equal(t, answer{given: true}, *m.putTo(key(i), string(make([]byte, 500))))
	}
	m.tick(30)
	require.Len(t, m.nodes[0].store.Regions(), 1)
	m.ids.refuse = nil
	m.tick(10)
	require.Len(t, m.nodes[0].store.Regions(), 2)
}

// What a region and a store report of reads and writes is what there was since the
// last report, once.
func TestReportsTellOfTheFlowSinceTheLast(t *testing.T) {
	m := newSplitting(t, 1)
	m.config.RegionHeartbeatInterval = 10 * m.config.TickInterval
	m.config.StoreHeartbeatInterval = 10 * m.config.TickInterval
	m.boot()
	n := m.nodes[0]
	m.tick(11)
	for round := range 3 {
		m.ids.regions, m.ids.stores = nil, nil
		for i := range 20 {
			require.Equal(t, answer{given: true}, *m.putTo(key(i), "0123456789"))
		}
		view, err := n.store.Snapshot(t.Context(), refTo(n.store.Regions()[0]))
		require.NoError(t, err)
		_, _, err = view.Get(engine.Raw, []byte(key(3)))
		require.NoError(t, err)
		it := view.Iterator(engine.Raw, engine.IterOptions{})
		for ok := it.First(); ok; ok = it.Next() {
			_, err := it.Value()
			require.NoError(t, err)
		}
		require.NoError(t, it.Close())
		view.Close()
		m.tick(10)
		var keysWritten, bytesWritten, keysRead, bytesRead, storeKeys, storeRead uint64
		for _, h := range m.ids.regions {
			keysWritten, bytesWritten = keysWritten+h.KeysWritten, bytesWritten+h.BytesWritten
			keysRead, bytesRead = keysRead+h.KeysRead, bytesRead+h.BytesRead
		}
		for _, s := range m.ids.stores {
			storeKeys, storeRead = storeKeys+s.KeysWritten, storeRead+s.KeysRead
		}
		row := uint64(len(key(0)) + 10)
		require.Equal(t, [4]uint64{20, 20 * row, 21, 21 * row}, [4]uint64{keysWritten, bytesWritten, keysRead, bytesRead}, "round %d", round)
		require.Equal(t, [2]uint64{20, 21}, [2]uint64{storeKeys, storeRead}, "round %d", round)
	}
}

// A store that is asked to report does so at its next tick, once.
func TestAStoreReportsWhenAsked(t *testing.T) {
	m := newSplitting(t, 1).boot()
	m.tick(3)
	m.ids.stores = nil
	m.nodes[0].store.ReportStore()
	m.tick(3)
	require.Len(t, m.ids.stores, 1)
	require.Equal(t, uint32(1), m.ids.stores[0].RegionCount)
}

// Between the change of the table of regions and the creation of a new peer, whose log is
// being written, its region is one without a leader, not one that is unknown: a client
// retries at once, without a lookup.
func TestARegionIsKnownBeforeItsPeer(t *testing.T) {
	m := newSplitting(t, 1).boot()
	n := m.nodes[0]
	m.split(n, n.store.Regions()[0], "m")
	for len(n.store.Regions()) == 1 {
		for _, p := range []raftstore.Part{raftstore.LogPart, raftstore.ApplyPart, raftstore.RaftPart} {
			n.store.StepPart(p)
		}
	}
	child := n.store.RegionFor([]byte("a"))
	require.Len(t, n.store.Status().Regions, 1, "there is no peer yet")
	var got error
	n.store.Submit(refTo(child), put("a", "v"), func(err error) { got = err })
	require.ErrorAs(t, got, new(*region.NotLeader))
	n.store.Submit(region.Ref{Region: 77}, put("a", "v"), func(err error) { got = err })
	require.ErrorAs(t, got, new(*region.NotFound))
	m.run()
	require.Equal(t, answer{given: true}, *m.putTo("a", "v"))
}

// S3, of a split into many regions: the votes for all of them are kept.
func TestS3VotesForManyNewRegionsAreKept(t *testing.T) {
	m := newSplitting(t, 3).boot()
	slow := m.nodes[2]
	m.cut, slow.lags = map[uint64]bool{2: true}, true // its votes are needed
	var keys []string
	for i := range 200 {
		keys = append(keys, key(i))
	}
	m.split(m.nodes[0], m.nodes[0].store.Regions()[0], keys...)
	m.run()
	require.Len(t, m.nodes[0].store.Regions(), 201)
	require.Len(t, slow.store.Regions(), 1)
	slow.lags = false
	m.run()
	for _, s := range m.nodes[0].store.Status().Regions {
		require.True(t, s.Leads, "region %d, without a single tick", s.ID)
	}
}
