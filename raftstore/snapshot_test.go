package raftstore_test

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/pkg/errors"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/memdb"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/raftstore"
	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/recovery"
	"github.com/flotillakv/flotilla/snap"
)

// stillWorld is the world of a manual store's snapshots: no call waits in it.
type stillWorld struct{ m *manual }

func (w stillWorld) Now() time.Time                                   { return w.m.now }
func (w stillWorld) Sleep(ctx context.Context, _ time.Duration) error { return ctx.Err() }
func (w stillWorld) Go(f func())                                      { go f() }

// withSnapshots lets the stores move regions as files.
func (m *manual) withSnapshots() *manual {
	m.snapshots = true
	m.config.LogGCEntries, m.config.LogGCMaxEntries = 4, 16
	return m
}

func (m *manual) openSnapshots(n *manualNode) (err error) {
	c := snap.DefaultConfig()
	c.ChunkBytes, c.StallAfter, c.Deadline, c.RetryAfter = max(m.chunk, 1000), 0, 0, 0
	n.snapshots, err = snap.Open(snap.Options{
		FS: n.disk, Dir: "snap", StoreID: n.id, Config: c, Env: stillWorld{m},
		Ranges: apply.Ranges, Needed: recovery.NeedsSnapshot(n.log),
	})
	return err
}

// directStream hands chunks to a store in the same process.
type directStream struct {
	m  *manual
	in *raftstore.SnapshotInProgress
}

func (m *manual) openSnapshot(ctx context.Context, message *raft_serverpb.RaftMessage) (snap.SendStream, int64, error) {
	to := m.nodes[message.ToPeer.StoreId-1]
	if to.store == nil || m.cut[message.FromPeer.StoreId] || m.cut[to.id] {
		return nil, 0, errors.New("the store is not there")
	}
	if m.onOffer != nil {
		if err := m.onOffer(message); err != nil {
			return nil, 0, err
		}
	}
	in, err := to.store.AcceptSnapshot(ctx, clone(message))
	if err != nil {
		return nil, 0, &snap.Refused{Err: err}
	}
	return &directStream{m, in}, in.Have(), nil
}

func (s *directStream) Send(chunk []byte) error {
	if s.m.onChunk != nil {
		if err := s.m.onChunk(); err != nil {
			s.in.Close()
			return err
		}
	}
	return s.in.Write(chunk)
}

func (s *directStream) CloseAndRecv() error {
	defer s.in.Close()
	if err := s.in.Finish(context.Background()); err != nil {
		return &snap.Refused{Err: err}
	}
	return nil
}

// missMuch lets store 3 miss more than the others keep of the log.
func (m *manual) missMuch(writes, bytes int) {
	m.t.Helper()
	m.cut[3] = true
	leader := m.nodes[0]
	for i := range writes {
		require.Equal(m.t, answer{given: true}, *m.putTo(key(i), strings.Repeat(fmt.Sprint(i%10), bytes)))
		if i%8 == 7 {
			require.NoError(m.t, leader.engine.Flush(context.Background()))
			m.tick(10)
		}
	}
	id := leader.store.RegionFor([]byte(key(0))).Id
	log, _ := leader.log.Region(id)
	last := uint64(0)
	if behind, ok := m.nodes[2].log.Region(id); ok {
		last = behind.LastIndex()
	}
	require.Greater(m.t, log.FirstIndex(), last+1, "the log that store 3 misses is gone")
}

func (m *manual) caughtUp() bool {
	third := m.nodes[2].statusOf(1)
	return third != nil && third.Applied == m.nodes[0].status().Applied
}

// A newcomer is told to go, and accepts its snapshot in the same round. Without its peer the new
// log would keep every replica of the region off the store.
func TestANewcomerThatHasAcceptedASnapshotIsNotDropped(t *testing.T) {
	m := newManual(t, 4).withSnapshots().bootOn(3)
	fourth := m.nodes[3]
	m.onOffer = func(r *raft_serverpb.RaftMessage) error {
		m.onOffer = nil
		return fourth.store.HandleRaftMessage(&raft_serverpb.RaftMessage{RegionId: 1, FromPeer: r.FromPeer, ToPeer: r.ToPeer, IsTombstone: true})
	}
	m.change(m.nodes[0], addLearner, 44, 4)
	m.await("its replica", func() bool { return fourth.regionOf(1) != nil })
	require.Nil(t, m.onOffer)
}

// The files of a region go with its replica, and not only when their time is over.
func TestARegionThatLeavesTakesItsSnapshotsAlong(t *testing.T) {
	m := newManual(t, 3).withSnapshots().boot()
	m.missMuch(64, 300)
	m.cut[3] = false
	m.await("caught up", m.caughtUp)
	first, second := m.nodes[0], m.nodes[1]
	require.NotEmpty(t, first.snapshots.Status().Files, "kept for the next follower")
	first.admin(transferTo(102, 2))
	m.await("the transfer", func() bool { return second.status().Leads })
	m.change(second, removePeer, 101, 1)
	m.await("the end of the replica", func() bool { return first.statusOf(1) == nil })
	require.Empty(t, first.snapshots.Status().Files)
}

// A store that was restarted is not ready while a replica waits for a snapshot. No entries tell
// that it is behind.
func TestAReplicaThatNeedsASnapshotKnowsThatItIsBehind(t *testing.T) {
	m := newManual(t, 3).withSnapshots().boot()
	m.missMuch(64, 300)
	m.restart(m.nodes[2], false)
	m.cut[3] = false
	m.lost = func(r *raft_serverpb.RaftMessage) bool { // it is offered no snapshot before it has answered
		return r.RegionId == 1 && (r.FromPeer.StoreId == 3 || r.Message.GetMsgType() == eraftpb.MessageType_MsgAppend)
	}
	m.await("its leader", func() bool { return m.nodes[2].statusOf(1).Leader != 0 })
	third, committed := m.nodes[2].statusOf(1), m.nodes[0].status().Committed
	require.Less(t, third.Applied, committed)
	require.Equal(t, committed, third.LeaderCommitted)
}

func TestAFollowerThatMissedTheLogGetsASnapshot(t *testing.T) {
	m := newManual(t, 3).withSnapshots().boot()
	m.nodes[0].submit(put("old", "1"))
	m.tick(4)
	m.nodes[0].submit(&raftstore.Write{Ranges: []engine.Range{{CF: engine.Raw, From: []byte("old"), To: []byte("ole")}}})
	m.missMuch(64, 300)
	require.Equal(t, "1", engineGet(t, m.nodes[2].engine, "old"))

	m.cut[3] = false
	m.tick(60)
	require.True(t, m.caughtUp())
	for i := range 64 {
		require.Equal(t, strings.Repeat(fmt.Sprint(i%10), 300), engineGet(t, m.nodes[2].engine, key(i)))
	}
	require.Equal(t, "absent", engineGet(t, m.nodes[2].engine, "old"), "what was there before is gone")
	require.EqualValues(t, 1, m.nodes[2].store.Status().Counters.Installs)

	a := m.nodes[0].submit(put("after", "1"))
	m.run()
	require.Equal(t, answer{given: true}, *a)
	m.tick(3)
	require.Equal(t, "1", engineGet(t, m.nodes[2].engine, "after"), "the log goes on behind it")

	require.NoError(t, m.nodes[2].engine.Flush(context.Background()))
	m.tick(10)
	require.Empty(t, m.nodes[2].snapshots.Status().Files, "its file is not needed any more")
}

// The part of doc.go's table about snapshots, with a crash between every two steps:
// at every change of the receiver's disk and after every batch of its engine, each
// with several outcomes of what was not synced, and the engine back at any prefix.
//
// Method: let a store miss much, count the places while it gets its snapshot, then
// once more for each place. A store that comes back must have what the others have,
// and nothing that they do not.
func TestCrashBetweenEveryTwoStepsOfAnInstall(t *testing.T) {
	for name, begin := range map[string]func(*manual) *manualNode{"behind": (*manual).behind, "new": (*manual).newReplica} {
		t.Run(name, func(t *testing.T) {
			places := tellInstall(t, begin, nowhere, 0)
			t.Logf("%d changes of the disk, %d batches", places.changes, places.batches)
			require.Greater(t, places.changes, 10)
			require.GreaterOrEqual(t, places.batches, 3)
			for seed := range uint64(2) {
				for change := 1; change <= places.changes; change++ {
					tellInstall(t, begin, place{changes: change}, seed)
				}
				for batch := 1; batch <= places.batches; batch++ {
					tellInstall(t, begin, place{batches: batch}, seed)
				}
			}
		})
	}
}

// behind is a replica that needs a snapshot, cut off.
func (m *manual) behind() *manualNode {
	m.boot()
	m.nodes[0].submit(put("old", "1"))
	m.tick(3)
	m.nodes[0].submit(&raftstore.Write{Ranges: []engine.Range{{CF: engine.Raw, From: []byte("old"), To: []byte("ole")}}})
	m.cut[3] = true
	m.raise("gone", 70)
	m.missMuch(installWrites, installBytes)
	require.NoError(m.t, m.nodes[2].engine.Flush(context.Background()))
	return m.nodes[2]
}

// newReplica is a store that has nothing, and will have its first region; cut off.
func (m *manual) newReplica() *manualNode {
	m.bootOn(2)
	m.cut[3] = true
	m.raise("gone", 70)
	m.missMuch(installWrites, installBytes)
	m.change(m.nodes[0], addLearner, 33, 3)
	return m.nodes[2]
}

// installWrites are large, so that their rows take several batches.
const installWrites, installBytes = 32, 40 << 10

func tellInstall(t *testing.T, begin func(*manual) *manualNode, at place, seed uint64) (places place) {
	what := fmt.Sprintf("crash at %+v, seed %d", at, seed)
	m := newManual(t, 3).withSnapshots()
	m.engines = memdb.Options{FlushBytes: -1, Limits: engine.Limits{BatchBytes: 1200 << 10}}
	m.config.EntryMaxBytes, m.chunk = 1<<20, 512<<10
	n := m.nodes[2]
	e := &crashingEngine{hookedEngine: n.engine, node: n}
	n.wrap = func(engine.Engine) engine.Engine { return e }
	m.remake(n)
	e.hookedEngine = n.engine
	require.Equal(t, n, begin(m))
	changes, batches := n.disk.Changes(), e.count
	if at.changes > 0 {
		n.disk.CutAt(changes + uint64(at.changes))
	}
	if at.batches > 0 {
		e.limit = batches + at.batches
	}
	m.cut[3] = false
	m.tick(40)
	if at == nowhere {
		require.True(t, m.caughtUp(), what)
		require.NoError(t, n.engine.Flush(context.Background()))
		m.tick(10)
		return place{changes: int(n.disk.Changes() - changes), batches: e.count - batches}
	}

	require.NoError(t, n.store.Close(context.Background()))
	_ = n.snapshots.Close() // its disk may be gone
	_ = n.log.Close()
	n.store = nil
	n.disk.Crash(seed)
	n.disk.CutAt(0)
	n.engine.Engine = n.engine.Crash(rand.New(rand.NewPCG(seed, uint64(at.changes*1000+at.batches))))
	e.limit = 0
	m.run()
	require.NoError(t, m.open(n), what)
	if s := n.statusOf(1); s != nil && s.Applied == m.nodes[0].status().Applied {
		require.EqualValues(t, 70, s.Floor, what)
		require.EqualValues(t, 140, s.ResetTime, what)
	}
	// Once more, before anything is done: what was repaired must stay so.
	require.NoError(t, n.store.Close(context.Background()))
	require.NoError(t, n.snapshots.Close())
	require.NoError(t, n.log.Close())
	n.disk.Crash(seed + 1)
	n.engine.Engine = n.engine.Crash(rand.New(rand.NewPCG(seed, 1)))
	require.NoError(t, m.open(n), what)
	m.tick(120)
	require.True(t, m.caughtUp(), what)
	require.Equal(t, dumpRegion(t, m.nodes[0].engine), dumpRegion(t, n.engine), what)
	require.Empty(t, n.status().Quarantined, what)
	m.requireFloor("gone", 70)

	a := m.nodes[0].submit(put("after", "1"))
	m.tick(3)
	require.Equal(t, answer{given: true}, *a, what)
	require.Equal(t, "1", engineGet(t, n.engine, "after"), what)
	require.NoError(t, n.engine.Flush(context.Background()))
	m.tick(20)
	require.Empty(t, n.snapshots.Status().Files, what)
	log, _ := n.log.Region(1)
	require.Nil(t, log.State(peer.IntentMark), what)
	for _, n := range m.nodes {
		require.NoError(t, n.store.Close(context.Background()))
		require.NoError(t, n.log.Close())
		n.store = nil
	}
	return places
}

// dumpRegion are all rows of all families but the store's own.
func dumpRegion(t *testing.T, e engine.Engine) map[string]string {
	t.Helper()
	view := e.Snapshot()
	defer view.Close()
	all := map[string]string{}
	for _, r := range apply.Ranges(nil, nil) {
		it := view.Iterator(r.CF, engine.IterOptions{})
		for ok := it.First(); ok; ok = it.Next() {
			v, err := it.Value()
			require.NoError(t, err)
			all[r.CF.String()+" "+string(it.Key())] = string(v)
		}
		require.NoError(t, it.Close())
	}
	return all
}

// openSnapshot is the way of a running cluster's snapshots.
func (c *cluster) openSnapshot(ctx context.Context, message *raft_serverpb.RaftMessage) (snap.SendStream, int64, error) {
	c.network.mu.Lock()
	to, from := message.ToPeer.StoreId, message.FromPeer.StoreId
	store, isolated := c.network.stores[to], c.network.isolated[to] || c.network.isolated[from]
	c.network.mu.Unlock()
	if store == nil || isolated {
		return nil, 0, errors.New("the store is not there")
	}
	in, err := store.AcceptSnapshot(ctx, clone(message))
	if err != nil {
		return nil, 0, &snap.Refused{Err: err}
	}
	return &directStream{m: &manual{}, in: in}, in.Have(), nil
}

// Between running stores, while clients write: a store falls behind again and again
// and comes back by a snapshot each time.
func TestSnapshotsBetweenRunningStores(t *testing.T) {
	testlength.SkipIfShort(t)
	c := newCluster(t, 3)
	c.config.LogGCEntries, c.config.LogGCMaxEntries = 4, 16
	c.config.LogFlushBytes, c.config.LogFlushAfter = 1, 100*quantity.Millisecond
	managers := map[uint64]*snap.Manager{}
	c.options = func(o *raftstore.Options) {
		config := snap.DefaultConfig()
		config.ChunkBytes, config.RetryAfter = 1000, time.Millisecond
		manager, err := snap.Open(snap.Options{
			FS: c.nodes[o.StoreID].disk, Dir: "snap", StoreID: o.StoreID, Config: config, Env: env.Real(),
			Ranges: apply.Ranges, Needed: recovery.NeedsSnapshot(o.Log),
		})
		require.NoError(t, err)
		managers[o.StoreID] = manager
		o.Snapshots, o.OpenSnapshot = manager, c.openSnapshot
	}
	c.start().bootstrap()
	written := 0
	for round := range 3 {
		c.put(key(written), "v")
		written++
		behind := 1 + uint64(round)%3
		c.network.mu.Lock()
		c.network.isolated[behind] = true
		c.network.mu.Unlock()
		had := c.nodes[behind].store.Status().Regions[0].Last
		wait.Until(t, "the others have cut their logs", func() bool {
			c.put(key(written), strings.Repeat("v", 200))
			written++
			for id, n := range c.nodes {
				if id != behind && n.store.Status().Regions[0].First <= had+20 {
					return false
				}
			}
			return true
		})
		before := c.nodes[behind].store.Status().Counters.Installs
		c.network.mu.Lock()
		c.network.isolated[behind] = false
		c.network.mu.Unlock()
		wait.Until(t, "a snapshot is installed", func() bool {
			c.put(key(written), "v")
			written++
			return c.nodes[behind].store.Status().Counters.Installs > before
		})
		c.settled()
	}
	wait.Until(t, "equal rows", func() bool {
		c.settled()
		rows := dumpRegion(t, c.nodes[1].engine)
		return len(rows) == written && maps.Equal(rows, dumpRegion(t, c.nodes[2].engine)) && maps.Equal(rows, dumpRegion(t, c.nodes[3].engine))
	})
	for id := range c.nodes {
		c.stopStore(id)
		require.NoError(t, managers[id].Close())
	}
}

// An engine with few writes may not flush by itself for days.
func TestASnapshotHasTheEngineMadeDurableThatItWaitsFor(t *testing.T) {
	m := newSplitting(t, 3).withSnapshots().boot()
	third := m.nodes[2]
	m.tick(3)
	third.lags = true
	m.split(m.nodes[0], m.nodes[0].store.Regions()[0], "a")
	m.tick(3)
	m.missMuch(64, 300)
	m.cut[3] = false
	m.await("a snapshot has arrived", func() bool { return third.store.Reserves(1) })
	third.lags = false
	m.tick(int(time.Minute / m.config.TickInterval.Std()))
	require.Equal(t, m.nodes[0].statusOf(1).Applied, third.statusOf(1).Applied)
}

// So does the end of an install, which keeps the file and the peer awake.
func TestAnInstalledSnapshotIsForgotten(t *testing.T) {
	m := newManual(t, 3).withSnapshots().boot()
	m.missMuch(64, 300)
	m.cut[3] = false
	m.await("caught up", m.caughtUp)
	m.tick(int(time.Minute / m.config.TickInterval.Std()))
	require.False(t, m.nodes[2].store.Reserves(1))
	require.True(t, m.nodes[2].status().Asleep)
}
