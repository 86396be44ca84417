package resolvelock_test

import (
	"math"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/resolvelock"
	"github.com/flotillakv/flotilla/testcluster"
)

// lock prewrites a key for a minute. With secondaries, it is part of an async commit.
func (c *cluster) lock(start uint64, key, primary string, secondaries ...[]byte) {
	c.send(key, func(t *assert.CollectT, header *kvrpcpb.Context) {
		request := &kvrpcpb.PrewriteRequest{
			Context: header, Mutations: []*kvrpcpb.Mutation{{Key: []byte(key), Value: []byte("value")}},
			PrimaryLock: []byte(primary), StartVersion: start, LockTtl: 60_000, UseAsyncCommit: len(secondaries) > 0,
		}
		if key == primary {
			request.Secondaries = secondaries
		}
		r, err := c.store.KvPrewrite(c.t.Context(), request)
		require.True(t, err == nil && r.RegionError == nil && len(r.Errors) == 0, "%v, %v", r, err)
	})
}

// heartbeat extends a primary lock to an hour.
func (c *cluster) heartbeat(start uint64, primary string) {
	c.send(primary, func(t *assert.CollectT, header *kvrpcpb.Context) {
		r, err := c.store.KvTxnHeartBeat(c.t.Context(), &kvrpcpb.TxnHeartBeatRequest{
			Context: header, PrimaryLock: []byte(primary), StartVersion: start, AdviseLockTtl: 3600_000,
		})
		require.True(t, err == nil && r.RegionError == nil && r.Error == nil, "%v, %v", r, err)
	})
}

// outcome is what a client learns at a primary key. It is zero after a rollback.
type outcome struct{ ttl, commit uint64 }

type query func(c *cluster, start uint64, primary string, now uint64) outcome

// queries are the calls of client-rust and client-java when a read or a write has met a lock.
var queries = map[string]query{"CheckTxnStatus": (*cluster).checkStatus, "Cleanup": (*cluster).cleanup}

func (c *cluster) checkStatus(start uint64, primary string, now uint64) (o outcome) {
	c.send(primary, func(t *assert.CollectT, header *kvrpcpb.Context) {
		r, err := c.store.KvCheckTxnStatus(c.t.Context(), &kvrpcpb.CheckTxnStatusRequest{
			Context: header, PrimaryKey: []byte(primary), LockTs: start, CurrentTs: now,
		})
		require.True(t, err == nil && r.RegionError == nil && r.Error == nil, "%v, %v", r, err)
		assert.Equal(c.t, r.LockTtl, r.LockInfo.GetLockTtl())
		o = outcome{r.LockTtl, r.CommitVersion}
	})
	return o
}

func (c *cluster) cleanup(start uint64, primary string, now uint64) (o outcome) {
	if now == math.MaxUint64 {
		now = 0 // which has the same meaning in this call
	}
	c.send(primary, func(t *assert.CollectT, header *kvrpcpb.Context) {
		r, err := c.store.KvCleanup(c.t.Context(), &kvrpcpb.CleanupRequest{
			Context: header, Key: []byte(primary), StartVersion: start, CurrentTs: now,
		})
		require.True(t, err == nil && r.RegionError == nil && (r.Error == nil || r.Error.Locked != nil), "%v, %v", r, err)
		o = outcome{r.Error.GetLocked().GetLockTtl(), r.CommitVersion}
	})
	return o
}

// awaitEnd repeats a query until the transaction has ended, and returns its commit timestamp.
func (c *cluster) awaitEnd(ask query, start uint64, primary string, now uint64) uint64 {
	var o outcome
	wait.Until(c.t, "the end of the lock on "+primary, func() bool {
		o = ask(c, start, primary, now)
		return o.ttl == 0
	})
	return o.commit
}

func TestAStoreEndsAnExpiredAsyncCommit(t *testing.T) {
	t.Parallel()
	for name, ask := range queries {
		t.Run(name, func(t *testing.T) {
			c := start(t)
			begin := func(name string) uint64 {
				start := c.now()
				c.lock(start, "a "+name, "a "+name, []byte("c "+name))
				return start
			}
			whole, partial, fellBack, live := begin("whole"), begin("partial"), begin("fell back"), begin("live")
			read := c.now()
			require.NotZero(t, c.checkStatus(whole, "a whole", read).ttl)
			c.lock(whole, "c whole", "a whole", []byte("c whole"))
			c.lock(fellBack, "c fell back", "a fell back")
			c.heartbeat(live, "a live")
			c.Advance(2 * time.Minute)

			require.Greater(t, c.awaitEnd(ask, whole, "a whole", c.now()), read)
			require.Zero(t, c.awaitEnd(ask, partial, "a partial", math.MaxUint64))
			require.Zero(t, c.awaitEnd(ask, fellBack, "a fell back", c.now()))
			require.NotZero(t, ask(c, live, "a live", c.now()).ttl)
			require.NotZero(t, ask(c, live, "a live", math.MaxUint64).ttl, "the caller's time ends no async commit")

			c.lock(live, "c live", "a live", []byte("c live"))
			require.Equal(t, []string{"a live", "a whole", "c live", "c whole"}, c.keys())
		})
	}
}

// The holders send no heartbeat while the scheduler is down, and others are faster afterwards.
func TestLocksOutliveAnOutageOfTheScheduler(t *testing.T) {
	t.Parallel()
	for name, ask := range queries {
		t.Run(name, func(t *testing.T) {
			c := start(t)
			starts := map[string]uint64{"async": c.now(), "dead": c.now(), "live": c.now()}
			c.lock(starts["async"], "async", "async", []byte("on its way"))
			c.lock(starts["dead"], "dead", "dead")
			c.lock(starts["live"], "live", "live")

			c.Kill(testcluster.Scheduler)
			c.Advance(2 * time.Minute)
			c.Restart(testcluster.Scheduler)

			now := c.now()
			for key, start := range starts {
				require.Greater(t, ask(c, start, key, now).ttl, base.Physical(now)-base.Physical(start), key)
			}
			c.heartbeat(starts["live"], "live")

			c.Advance(10 * time.Second)
			require.Zero(t, c.awaitEnd(ask, starts["dead"], "dead", c.now()))
			require.Zero(t, c.awaitEnd(ask, starts["async"], "async", c.now()))
			require.NotZero(t, ask(c, starts["live"], "live", c.now()).ttl)
		})
	}
}

// The store has seen a pessimistic lock on "c" that names the former primary key "a". Before it resolves
// that lock, the transaction prewrites "c", and commits at its new primary key.
func TestAStalePessimisticLockRollsNothingBack(t *testing.T) {
	c := start(t)
	c.prewrite("b", kvrpcpb.Op_Put, "c", false)("b")
	seen := &kvrpcpb.LockInfo{Key: []byte("c"), PrimaryLock: []byte("a"), LockType: kvrpcpb.Op_PessimisticLock}
	for l, err := range c.Client().Locks(t.Context(), nil, nil, client.Timestamp(c.now())) {
		require.NoError(t, err)
		seen.LockVersion = uint64(l.Start)
	}
	c.Advance(time.Second)

	lock, expired := resolvelock.Expired(seen, c.now())
	require.True(t, expired)
	_, err := c.Client().Internal().ResolveLocks(t.Context(), []client.Lock{lock})
	require.NoError(t, err)
	require.Equal(t, []string{"b", "c"}, c.keys())
}
