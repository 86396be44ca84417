package raftstore_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/pkg/errors"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/pb/closedpb"
	"github.com/flotillakv/flotilla/kv/backend/replicated"
	"github.com/flotillakv/flotilla/kv/closedtime"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/kv/txn/memlock"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/raftstore"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/tests/frames"
)

// closing is manual stores with transactions and closed times on top. Their tasks are coroutines, so
// a story is the same in every run.
type closing struct {
	*manual
	world *env.Coroutines
	kvs   map[uint64]*txn.KV
	locks map[uint64]*memlock.Table
	last  uint64          // timestamp
	older map[uint64]bool // stores that do not have the calls of closed time
	asks  int
}

// pullTicks is the interval between two pulls.
const pullTicks = 2

func newClosing(t *testing.T, stores int, boot func(*manual)) *closing {
	c := &closing{manual: newSplitting(t, stores), kvs: map[uint64]*txn.KV{}, locks: map[uint64]*memlock.Table{}, older: map[uint64]bool{}}
	c.adjust = func(o *raftstore.Options) {
		c.locks[o.StoreID] = memlock.NewTable(100)
		require.NoError(t, c.locks[o.StoreID].Load(o.Engine))
		o.Follow = raftstore.Follow{CF: engine.Lock, Follower: c.locks[o.StoreID]}
	}
	boot(c.manual)
	c.world = env.NewCoroutines(c.now, 1)
	t.Cleanup(c.world.Close)
	for _, n := range c.nodes {
		c.kvs[n.id] = txn.New(replicated.New(n.store, c.world), txn.Options{
			Env: c.world, Locks: c.locks[n.id], Now: func(context.Context) (uint64, error) { return c.timestamp(), nil },
			Closed: &closedtime.Options{StoreID: n.id, Replicas: n.store, Stores: c, Env: c.world, Interval: pullTicks * c.config.TickInterval.Std()},
		})
	}
	c.pass(2)
	return c
}

func oneRegion(m *manual) { m.boot() }

func sleepingRegion(m *manual) {
	m.config.HibernateAfter = 10 * m.config.TickInterval
	m.config.SplitCheckInterval = 2 * m.config.TickInterval
	m.boot()
}

func (c *closing) timestamp() uint64 {
	c.last = max(c.last+1, txn.Timestamp(c.now.UnixMilli(), 0))
	return c.last
}

var errOlder = errors.New("unknown method")

// Pull implements closedtime.Stores. Like Ask, it reaches also a store that Raft's messages do not.
func (c *closing) Pull(ctx context.Context, store uint64, req *closedpb.PullRequest) (*closedpb.PullResponse, error) {
	if c.older[store] {
		return nil, errOlder
	}
	return c.kvs[store].Closed().Pull(ctx, req)
}

// Ask implements closedtime.Stores.
func (c *closing) Ask(ctx context.Context, store uint64, req *closedpb.AskRequest) (*closedpb.AskResponse, error) {
	if c.asks++; c.older[store] {
		return nil, errOlder
	}
	return c.kvs[store].Closed().Ask(ctx, req)
}

// settle runs tasks and stores until nothing moves.
func (c *closing) settle() {
	c.world.SetNow(c.now)
	for c.world.Step() || c.step() {
	}
}

func (c *closing) pass(ticks int) {
	for range ticks {
		c.tick(1)
		c.settle()
	}
}

// until passes ticks until something holds.
func (c *closing) until(what string, holds func() bool) {
	c.t.Helper()
	for range 400 {
		if c.settle(); holds() {
			return
		}
		c.pass(1)
	}
	require.FailNow(c.t, "it did not come to be", what)
}

// task begins f, and returns a function that tells whether it has ended.
func (c *closing) task(f func()) (ended func() bool) {
	done := false
	c.world.Go(func() {
		f()
		done = true
	})
	return func() bool { return done }
}

// refAt returns a store's region for a key.
func (c *closing) refAt(store uint64, key string) region.Ref {
	return refTo(c.nodes[store-1].store.RegionFor(mvcc.EncodeKey([]byte(key))))
}

// written is the outcome of a prewrite.
type written struct {
	commit uint64
	err    error
	ended  func() bool
}

func (c *closing) beginPrewrite(store, start uint64, protocol percolator.Protocol, key, value string) *written {
	w, ref := &written{}, c.refAt(store, key)
	w.ended = c.task(func() {
		w.commit, w.err = c.kvs[store].Prewrite(c.t.Context(), ref, percolator.Prewrite{
			Start: start, Primary: []byte(key), TTL: 3000, Protocol: protocol,
			Mutations: []percolator.Mutation{{Op: percolator.Put, Key: []byte(key), Value: []byte(value)}},
		})
	})
	return w
}

func (c *closing) prewrite(store, start uint64, protocol percolator.Protocol, key, value string) (commit uint64) {
	c.t.Helper()
	w := c.beginPrewrite(store, start, protocol, key, value)
	c.until("a prewrite", w.ended)
	require.NoError(c.t, w.err)
	return w.commit
}

// commit writes a key in one phase.
func (c *closing) commit(store uint64, key, value string) (at uint64) {
	c.t.Helper()
	at = c.prewrite(store, c.timestamp(), percolator.OnePhase, key, value)
	c.last = max(c.last, at)
	return at
}

// got is the outcome of a get.
type got struct {
	value string
	err   error
	ended func() bool
}

func asStale(ref region.Ref) region.Ref {
	ref.Stale = true
	return ref
}

func asFollower(ref region.Ref) region.Ref {
	ref.Replica = true
	return ref
}

func (c *closing) beginGet(store uint64, ref region.Ref, at uint64, key string) *got {
	g := &got{}
	g.ended = c.task(func() {
		var p txn.Pair
		p, _, g.err = c.kvs[store].Get(c.t.Context(), ref, txn.Read{At: at}, []byte(key))
		g.value = string(p.Value)
	})
	return g
}

func (c *closing) get(store uint64, as func(region.Ref) region.Ref, at uint64, key string) (string, error) {
	c.t.Helper()
	g := c.beginGet(store, as(c.refAt(store, key)), at, key)
	c.until("a get", g.ended)
	return g.value, g.err
}

func (c *closing) requireGet(want string, store uint64, as func(region.Ref) region.Ref, at uint64, key string) {
	c.t.Helper()
	value, err := c.get(store, as, at, key)
	require.NoError(c.t, err, "store %d", store)
	require.Equal(c.t, want, value, "store %d", store)
}

// closedOn returns the closed time of a store's replica for a key.
func (c *closing) closedOn(store uint64, key string) uint64 {
	r, _ := c.kvs[store].Closed().Replica(c.refAt(store, key).Region)
	return r.Closed
}

// closeAll waits until all replicas are closed at a new timestamp, and returns it.
func (c *closing) closeAll() (at uint64) {
	c.t.Helper()
	at = c.timestamp()
	c.until("all replicas closed", func() bool {
		oldest := percolator.Newest
		for _, n := range c.nodes {
			oldest = min(oldest, c.kvs[n.id].SafeTime(nil, nil))
		}
		return oldest >= at
	})
	return at
}

func errorAs[E error](t *testing.T, err error) (target E) {
	t.Helper()
	require.ErrorAs(t, err, &target)
	return target
}

func TestClosedTimeFollowersAnswerLikeTheLeader(t *testing.T) {
	c := newClosing(t, 3, oneRegion)
	first := c.commit(1, "a", "1")
	c.commit(1, "b", "2")
	c.prewrite(1, c.timestamp(), percolator.TwoPhase, "c", "3")
	closed := c.closeAll()
	c.commit(1, "a", "4")
	c.prewrite(1, c.timestamp(), percolator.Async, "d", "5")
	answers := func(store uint64, ref region.Ref, at uint64) (text string) {
		c.until("the reads", c.task(func() {
			kv, read := c.kvs[store], txn.Read{At: at}
			some, err := kv.BatchGet(t.Context(), ref, read, [][]byte{[]byte("d"), []byte("a"), []byte("c"), []byte("x")})
			all, scanErr := kv.Scan(t.Context(), ref, read, txn.Scan{Limit: 9})
			text = fmt.Sprint(err, scanErr)
			for _, p := range append(some, all...) {
				text += fmt.Sprintf(" %s=%s@%d,%v", p.Key, p.Value, p.Commit, p.Locked != nil)
			}
		}))
		return text
	}
	for _, at := range []uint64{first - 1, first, closed, c.timestamp() + 1, percolator.Newest} {
		asks, want := c.asks, answers(1, firstRef, at)
		require.Contains(t, want, "<nil> <nil>")
		for store := range uint64(3) {
			require.Equal(t, want, answers(store+1, asFollower(firstRef), at))
			if at <= closed {
				require.Equal(t, want, answers(store+1, asStale(firstRef), at))
			}
		}
		require.Equal(t, at > closed, c.asks > asks, "only a read beyond the closed time asks the leader")
	}
}

func TestClosedTimeEndsStaleReadsOnlyOnFollowers(t *testing.T) {
	c := newClosing(t, 3, oneRegion)
	closed := c.closeAll()
	at := c.commit(1, "k", "v")
	_, err := c.get(2, asStale, at, "k")
	require.Equal(t, c.closedOn(2, "k"), errorAs[*region.DataNotReady](t, err).Closed)
	c.requireGet("v", 1, asStale, at, "k")

	for _, as := range []func(region.Ref) region.Ref{asStale, asFollower} {
		old := c.beginGet(2, as(region.Ref{Region: 1}), closed, "k")
		c.until("a get", old.ended)
		errorAs[*region.EpochNotMatch](t, old.err)
	}
	c.raise("k", at)
	c.until("the floor", func() bool { return c.nodes[1].status().Applied == c.nodes[0].status().Applied })
	_, err = c.get(2, asStale, closed, "k")
	errorAs[*percolator.TooOld](t, err)
}

// A leader does not send its commit index for its own sake until the next heartbeat.
func TestClosedTimeQuestionsDoNotWaitForAHeartbeat(t *testing.T) {
	c := newClosing(t, 3, oneRegion)
	c.commit(1, "k", "old")
	third := c.nodes[2]
	third.hangs = true
	at := c.commit(1, "k", "new")
	prompt, slow := c.beginGet(2, asFollower(firstRef), at, "k"), c.beginGet(3, asFollower(firstRef), at, "k")
	c.settle()
	require.Equal(t, "new", prompt.value)
	require.False(t, slow.ended())
	third.hangs = false
	c.settle()
	require.Equal(t, "new", slow.value)
}

// A transaction that began earlier must commit above what another store has read or may read.
func TestClosedTimeAndQuestionsLiftCalculatedCommits(t *testing.T) {
	c := newClosing(t, 3, oneRegion)
	c.commit(1, "k", "old")
	start := c.timestamp()
	closed := c.closeAll()
	require.Greater(t, c.prewrite(1, start, percolator.OnePhase, "a", "v"), closed)

	c.timestamp()
	read := c.timestamp()
	c.requireGet("old", 2, asFollower, read, "k")
	require.Greater(t, c.prewrite(1, start, percolator.OnePhase, "k", "new"), read)
}

func TestClosedTimeAndQuestionsWaitForAFlight(t *testing.T) {
	c := newClosing(t, 3, oneRegion)
	c.commit(1, "k", "old")
	c.commit(1, "other", "v")
	c.closeAll()
	c.lost = func(m *raft_serverpb.RaftMessage) bool { return m.Message.MsgType == eraftpb.MessageType_MsgAppend }
	w := c.beginPrewrite(1, c.timestamp(), percolator.OnePhase, "k", "new")
	c.pass(4 * pullTicks)
	closed, at := c.closedOn(2, "k"), c.timestamp()
	waiting := c.beginGet(2, asFollower(firstRef), at, "k")
	c.requireGet("v", 2, asFollower, at, "other")
	require.False(t, waiting.ended())

	c.lost = nil
	c.until("the write and the read", func() bool { return w.ended() && waiting.ended() })
	require.NoError(t, w.err)
	require.Less(t, closed, w.commit)
	require.NoError(t, waiting.err)
	require.Equal(t, "new", waiting.value)
}

func TestClosedTimeAndQuestionsWaitForTheResetTime(t *testing.T) {
	c := newClosing(t, 3, oneRegion)
	c.commit(1, "k", "old")
	before := c.closeAll()
	c.lost = func(m *raft_serverpb.RaftMessage) bool { return m.Message.MsgType == eraftpb.MessageType_MsgAppend }
	var err error
	deleted := c.task(func() { err = c.kvs[1].DeleteRange(t.Context(), firstRef, []byte("j"), nil) })
	c.pass(4 * pullTicks)
	closed := c.closedOn(2, "k")
	waiting := c.beginGet(2, asFollower(firstRef), c.timestamp(), "k")
	c.settle()

	c.lost = nil
	c.until("the deletion and the read", func() bool { return deleted() && waiting.ended() })
	require.NoError(t, err)
	require.NoError(t, waiting.err)
	require.Empty(t, waiting.value)
	require.Greater(t, c.nodes[1].status().ResetTime, max(before, closed))
}

func TestClosedTimeWaitsOnlyOnceForAFlight(t *testing.T) {
	c := newClosing(t, 3, func(m *manual) { m.bootPair(1) })
	c.commit(1, "a", "old")
	c.closeAll()
	c.lost = func(m *raft_serverpb.RaftMessage) bool { return m.RegionId == source }
	c.beginPrewrite(1, c.timestamp(), percolator.OnePhase, "a", "new")
	c.pass(4 * pullTicks)
	c.now = c.now.Add(c.config.TickInterval.Std()) // the last round is too old to be shared
	pulled := c.task(func() {
		_, err := c.Pull(t.Context(), 1, &closedpb.PullRequest{})
		require.NoError(t, err)
	})
	c.settle()
	require.True(t, pulled(), "the round has ended without a tick")
}

func TestClosedTimeAdvancesWhileTheRegionSleeps(t *testing.T) {
	c := newClosing(t, 3, sleepingRegion)
	c.commit(1, "k", "v")
	c.pass(40)
	require.Zero(t, c.world.Len(), "nothing runs without demand")
	turns := func() (sum uint64) {
		for _, n := range c.nodes {
			require.True(t, n.status().Asleep)
			sum += n.store.Status().Counters.Turns
		}
		return sum
	}
	before := turns()
	for range 20 {
		c.requireGet("v", 2, asStale, c.closeAll(), "k")
		c.requireGet("v", 3, asFollower, c.timestamp(), "k")
	}
	require.Equal(t, before, turns())
	c.until("the end of the pulls", func() bool { return c.world.Len() == 0 })
}

// Each story takes the leadership from store 1, which the last store still takes for the leader.
func TestClosedTimeOfADeposedLeaderStands(t *testing.T) {
	apart := func(m *raft_serverpb.RaftMessage) bool {
		return (m.FromPeer.StoreId%4 == 1) != (m.ToPeer.StoreId%4 == 1)
	}
	for name, depose := range map[string]func(*closing){
		"asleep": func(c *closing) {
			c.pass(40)
			require.True(c.t, c.nodes[0].status().Asleep)
			c.lost = func(m *raft_serverpb.RaftMessage) bool { return apart(m) }
		},
		"transfer from sleep": func(c *closing) {
			c.pass(40)
			c.nodes[0].admin(transferTo(102, 2))
			c.lost = func(m *raft_serverpb.RaftMessage) bool {
				return m.RegionId != 0 && m.Message.MsgType != eraftpb.MessageType_MsgTimeoutNow && apart(m)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newClosing(t, 5, sleepingRegion)
			c.commit(1, "k", "old")
			c.closeAll()
			depose(c)
			c.until("another leader", func() bool { return c.leader(1) != nil && c.leader(1).id != 1 })
			at := c.commit(c.leader(1).id, "k", "new")
			_, err := c.get(5, asFollower, at, "k")
			errorAs[*region.NotLeader](t, err)
			c.pass(3 * pullTicks)
			require.Less(t, max(c.closedOn(1, "k"), c.closedOn(5, "k")), at)
		})
	}
}

// A leader that stands still does not learn that it is deposed. Its sleeping lease must run out.
func TestClosedTimeNeedsRecentHeartbeatsOfStores(t *testing.T) {
	c := newClosing(t, 3, sleepingRegion)
	c.pass(40)
	store := c.nodes[0].store
	leased, _ := store.Leased(1)
	require.NotNil(t, leased)
	c.now = c.now.Add(c.config.Lease.Std())
	leased, _ = store.Leased(1)
	require.Nil(t, leased)

	c.pass(c.config.HeartbeatTicks)
	c.nodes[0].submit(put("k", "v"))
	c.lost = func(m *raft_serverpb.RaftMessage) bool { return m.RegionId != 0 }
	c.pass(1)
	leased, _ = store.Leased(1)
	require.Nil(t, leased, "the stores vouch only for a leader that sleeps")
}

func TestClosedTimeServesWithoutALeader(t *testing.T) {
	c := newClosing(t, 3, oneRegion)
	c.commit(1, "k", "v")
	closed := c.closeAll()
	c.cut[1], c.cut[2] = true, true
	c.pass(3 * c.config.ElectionTicksMax)
	require.Nil(t, c.leader(1))
	for _, n := range c.nodes {
		c.requireGet("v", n.id, asStale, closed, "k")
		c.requireGet("v", n.id, asFollower, closed, "k")
		_, err := c.get(n.id, asStale, c.timestamp(), "k")
		errorAs[*region.DataNotReady](t, err)
		_, err = c.get(n.id, asFollower, c.timestamp(), "k")
		errorAs[*region.NotLeader](t, err)
	}
}

func TestClosedTimeReachesAFollowerThatAlwaysLags(t *testing.T) {
	c := newClosing(t, 3, oneRegion)
	const lag = 3 * pullTicks
	late := make([][]*raft_serverpb.RaftMessage, 1)
	c.lost = func(m *raft_serverpb.RaftMessage) bool {
		if m.ToPeer.StoreId == 3 {
			late[len(late)-1] = append(late[len(late)-1], m)
		}
		return m.ToPeer.StoreId == 3
	}
	var commits []uint64
	for i := range 10 * lag {
		commits = append(commits, c.commit(1, "k", fmt.Sprint(i)))
		if late = append(late, nil); len(late) > lag {
			for _, m := range late[0] {
				require.NoError(t, frames.Deliver(c.nodes[2].store, m, true))
			}
			late = late[1:]
		}
		c.pass(1)
		closed := c.closedOn(3, "k")
		for j, at := range commits {
			if at <= closed {
				c.requireGet(fmt.Sprint(j), 3, asStale, at, "k")
			}
		}
	}
	require.Less(t, c.nodes[2].status().Applied, c.nodes[0].status().Applied)
	require.Greater(t, c.closedOn(3, "k"), commits[6*lag])
}

// The follower's engine has applied the split, and its peer still describes the whole range. The
// newest time of the region does not cover the half that was split off.
func TestClosedTimeAfterASplitIsNotForTheOldRange(t *testing.T) {
	c := newClosing(t, 3, oneRegion)
	c.commit(1, "a", "old")
	c.closeAll()
	third := c.nodes[2]
	third.lags = true
	c.split(c.nodes[0], c.nodes[0].region(), string(mvcc.EncodeKey([]byte("m"))))
	c.until("the split", func() bool { return c.nodes[0].leads("a") && c.refAt(1, "a").Region != 1 })
	c.pass(1)
	c.kvs[3].SafeTime(nil, nil)
	c.older[1] = true // the follower's next pair must be from after the write
	at := c.commit(1, "a", "new")
	c.older[1] = false
	c.pass(2 * pullTicks)

	third.store.StepPart(raftstore.ApplyPart)
	g := c.beginGet(3, asStale(firstRef), at, "a")
	for c.world.Step() {
	}
	errorAs[*region.DataNotReady](t, g.err)

	third.lags = false
	c.requireGet("new", 3, asStale, c.closeAll(), "a")
}

func TestClosedTimeOfAMergedRegionBeginsAnew(t *testing.T) {
	c := newClosing(t, 3, func(m *manual) { m.bootPair(2) })
	c.commit(1, "a", "old")
	c.closeAll()
	c.older[1] = true
	start := c.timestamp()
	c.pass(2 * pullTicks)
	require.Greater(t, c.kvs[3].SafeTime([]byte("n"), nil), start, "the target is ahead of the source")
	require.Less(t, c.kvs[3].SafeTime([]byte("a"), []byte("n")), start)
	least := c.prewrite(1, start, percolator.Async, "a", "new")

	c.older[2], c.nodes[1].lags = true, true // the target's leader cannot finish the merge
	c.begin(source, target)
	c.tick(c.config.HeartbeatTicks)
	leased, _ := c.nodes[0].store.Leased(source)
	require.Nil(t, leased, "the source of a merge is not closed any further")
	c.nodes[1].lags = false
	c.await("the merge", c.merged(source))
	require.Zero(t, c.closedOn(3, "a"))

	clear(c.older)
	c.closeAll()
	for _, n := range c.nodes {
		_, err := c.get(n.id, asStale, least, "a")
		errorAs[*percolator.Locked](t, err)
	}
}

// The replica is removed, and its rows are deleted, while a read takes its view.
func TestClosedTimeEndsWithTheReplica(t *testing.T) {
	c := newClosing(t, 3, func(m *manual) { m.withDirectory().boot() })
	c.commit(1, "k", "v")
	closed, third := c.closeAll(), c.nodes[2]
	third.engine.onSnapshot = func() {
		third.engine.onSnapshot = nil
		c.change(c.nodes[0], removePeer, 103, 3)
		c.await("the removal", func() bool { return third.statusOf(1) == nil })
	}
	_, err := c.get(3, asStale, closed, "k")
	errorAs[*region.NotFound](t, err)
	c.pass(1)
	_, found := c.kvs[3].ResolvedTime()
	require.False(t, found)
}

// A removed replica stays in its store until its rows are deleted, a part at a time.
func TestClosedTimeIsNotServedDuringARemoval(t *testing.T) {
	c := newClosing(t, 3, func(m *manual) { m.withDirectory().boot() })
	c.commit(1, "k", "v")
	closed, third := c.closeAll(), c.nodes[2]
	c.nodes[0].admin(changePeer(removePeer, 103, 3))
	third.lags = true
	c.pass(2 * c.config.HeartbeatTicks)
	third.store.StepPart(raftstore.ApplyPart) // the change, and not yet the deletion
	c.until("a refusal", func() bool {
		_, err := c.get(3, asStale, closed, "k")
		return err != nil
	})
	require.NotNil(t, third.statusOf(1))
}

func TestClosedTimeOfAnOlderStoreIsUnknown(t *testing.T) {
	c := newClosing(t, 3, oneRegion)
	c.older[1] = true
	at := c.commit(1, "k", "v")
	_, err := c.get(2, asFollower, at, "k")
	require.EqualValues(t, 1, errorAs[*region.NotLeader](t, err).Leader.GetStoreId())
	c.pass(3 * pullTicks)
	require.Zero(t, c.kvs[2].SafeTime(nil, nil))
}

func TestClosedTimeIsResolvedUpToTheOldestLock(t *testing.T) {
	c := newClosing(t, 3, oneRegion)
	closed := c.closeAll()
	resolved, _ := c.kvs[2].ResolvedTime()
	require.GreaterOrEqual(t, resolved, closed)
	start := c.timestamp()
	c.prewrite(1, start, percolator.TwoPhase, "k", "v")
	c.closeAll()
	resolved, _ = c.kvs[2].ResolvedTime()
	require.Equal(t, start, resolved)
}

func TestClosedTimeCatchesUpAfterAPause(t *testing.T) {
	c := newClosing(t, 3, sleepingRegion)
	for range 2 { // without a closed time, and then with an old one
		c.pass(70 * pullTicks)
		asked := c.timestamp()

		var resolved uint64
		c.until("a new closed time", c.task(func() {
			c.kvs[2].Closed().CatchUp(t.Context())
			resolved, _ = c.kvs[2].ResolvedTime()
		}))
		require.Greater(t, resolved, asked)
	}
}
