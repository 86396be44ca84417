package testcluster_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/scheduler/admin"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/testcluster"
)

// collected is a cluster whose garbage a test watches.
type collected struct {
	*testcluster.Cluster
	t   *testing.T
	api *admin.Client
}

func startCollected(t *testing.T, opts ...testcluster.Option) *collected {
	t.Parallel()
	c := testcluster.Start(t, opts...)
	web := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	return &collected{c, t, admin.NewClient("http://"+c.Endpoint(), web.Do)}
}

// write commits a value, and returns a time at which it is the newest.
func (c *collected) write(key, value string) client.Timestamp {
	ctx := c.t.Context()
	require.NoError(c.t, c.Client().Update(ctx, func(tx *client.Tx) error { return tx.Put([]byte(key), []byte(value)) }))
	now, err := c.Client().Now(ctx)
	require.NoError(c.t, err)
	return now
}

func (c *collected) readAt(at client.Timestamp, key string) (text string, err error) {
	err = c.Client().ViewAt(c.t.Context(), at, func(tx *client.Tx) error {
		value, _, err := tx.Get(c.t.Context(), []byte(key))
		text = string(value)
		return err
	})
	return text, err
}

// awaitRefusal reads until the stores refuse. Until then they must return the value.
func (c *collected) awaitRefusal(at client.Timestamp, key, want string) {
	c.t.Helper()
	var got string
	var err error
	wait.Until(c.t, "the old version is gone", func() bool {
		got, err = c.readAt(at, key)
		return err != nil || got != want
	})
	require.ErrorIs(c.t, err, client.ErrTooOld, "read %q", got)
}

func (c *collected) state() *admin.GC {
	state, _, err := c.api.GC(c.t.Context())
	require.NoError(c.t, err)
	return state
}

// leaderOf connects to the store that leads the region of a key.
func (c *collected) leaderOf(key string) (tikvpb.TikvClient, *kvrpcpb.Context) {
	t, ctx := c.t, c.t.Context()
	s, err := scheduler.New(ctx, []string{c.Endpoint()}, scheduler.Options{})
	require.NoError(t, err)
	defer s.Close()
	r, err := s.GetRegion(ctx, mvcc.EncodeKey([]byte(key)))
	require.NoError(t, err)
	store, err := s.GetStore(ctx, r.Leader.StoreId)
	require.NoError(t, err)
	conn, err := grpc.NewClient("passthrough:///"+store.Address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	return tikvpb.NewTikvClient(conn), &kvrpcpb.Context{RegionId: r.Meta.Id, RegionEpoch: r.Meta.RegionEpoch, Peer: r.Leader}
}

// locked returns the keys that are locked.
func (c *collected) locked() (keys []string) {
	now, err := c.Client().Now(c.t.Context())
	require.NoError(c.t, err)
	for l, err := range c.Client().Locks(c.t.Context(), nil, nil, now) {
		require.NoError(c.t, err)
		keys = append(keys, string(l.Key))
	}
	return keys
}

// lock prewrites keys of one region, and returns a function that commits the first one only. The
// commit has the earliest time that the prewrite allows, so it fails if the lock was pushed.
func (c *collected) lock(ttl time.Duration, keys ...string) (start client.Timestamp, commitPrimary func()) {
	t, ctx := c.t, c.t.Context()
	store, region := c.leaderOf(keys[0])
	start, err := c.Client().Now(ctx)
	require.NoError(t, err)
	commit, err := c.Client().Now(ctx)
	require.NoError(t, err)
	req := &kvrpcpb.PrewriteRequest{
		Context:     region,
		PrimaryLock: []byte(keys[0]), StartVersion: uint64(start), LockTtl: uint64(ttl.Milliseconds()),
		MinCommitTs: uint64(commit),
	}
	for _, key := range keys {
		req.Mutations = append(req.Mutations, &kvrpcpb.Mutation{Key: []byte(key), Value: []byte("locked")})
	}
	resp, err := store.KvPrewrite(ctx, req)
	require.NoError(t, err)
	require.True(t, resp.RegionError == nil && len(resp.Errors) == 0, "%v", resp)
	return start, func() {
		resp, err := store.KvCommit(ctx, &kvrpcpb.CommitRequest{
			Context: req.Context, Keys: [][]byte{req.PrimaryLock}, StartVersion: req.StartVersion, CommitVersion: uint64(commit),
		})
		require.NoError(t, err)
		require.True(t, resp.RegionError == nil && resp.Error == nil, "%v", resp)
	}
}

func TestGCFollowsTheClock(t *testing.T) {
	c := startCollected(t)
	old := c.write("a", "1")
	c.SplitTxn([]byte("b"))
	c.write("a", "2")
	held := c.write("a", "3")
	c.write("a", "4")
	_, _, err := c.api.Hold(t.Context(), admin.HoldRequest{Name: "backup", At: uint64(held), TTL: "5h"})
	require.NoError(t, err)
	c.Advance(3*time.Hour - time.Minute)
	require.Less(t, c.RunGC(), old)

	c.Kill(testcluster.Scheduler)
	c.Restart(testcluster.Scheduler)
	c.Advance(time.Hour)
	c.awaitRefusal(old, "a", "1")
	require.Equal(t, held-1, c.RunGC())
	got, err := c.readAt(held, "a")
	require.NoError(t, err)
	require.Equal(t, "3", got)

	c.Advance(2 * time.Hour)
	c.awaitRefusal(held, "a", "3")
}

// The version that decides a dead client's transaction goes only after its other locks.
func TestGCEndsLocksFirst(t *testing.T) {
	c := startCollected(t, testcluster.Stores(1))
	c.write("primary", "old")
	start, commitPrimary := c.lock(time.Second, "primary", "secondary")
	commitPrimary()
	c.write("primary", "new")
	alive, commit := c.lock(24*time.Hour, "alive")
	overdue, _ := c.lock(24*time.Hour, "overdue")

	c.Advance(3*time.Hour + 30*time.Minute)
	require.Equal(t, alive-1, c.RunGC())
	require.EqualValues(t, alive, c.state().HeldBy.At.Timestamp)
	c.awaitRefusal(start, "primary", "old")
	commit()
	require.Equal(t, overdue-1, c.RunGC())
	c.Advance(31 * time.Minute)
	require.Greater(t, c.RunGC(), overdue)

	now := c.write("other", "")
	for key, want := range map[string]string{"primary": "new", "secondary": "locked", "alive": "locked", "overdue": ""} {
		got, err := c.readAt(now, key)
		require.NoError(t, err)
		require.Equal(t, want, got, key)
	}
}

func TestGCEndsYoungLocksOfDeadTransactionsOnly(t *testing.T) {
	c := startCollected(t, testcluster.Stores(1))
	c.write("other", "")
	expired, _ := c.lock(time.Second, "expired 1", "expired 2")
	_, commitDecided := c.lock(time.Hour, "decided 1", "decided 2")
	commitDecided()
	_, commitAlive := c.lock(time.Hour, "alive 1", "alive 2")

	c.Advance(time.Minute)
	require.Less(t, c.RunGC(), expired)
	require.Nil(t, c.state().HeldBy)
	now := c.write("other", "")
	require.Equal(t, []string{"alive 1", "alive 2"}, c.locked())
	commitAlive()
	for key, want := range map[string]string{"expired 2": "", "decided 2": "locked", "alive 2": "locked"} {
		got, err := c.readAt(now, key)
		require.NoError(t, err)
		require.Equal(t, want, got, key)
	}
}

// A faulty client commits one key of an async commit and rolls back another.
func TestGCGoesOnAfterLocksThatCannotBeEnded(t *testing.T) {
	c, ctx := startCollected(t, testcluster.Stores(1)), t.Context()
	c.write("other", "")
	store, region := c.leaderOf("a")
	keys := [][]byte{[]byte("a"), []byte("b"), []byte("c")}
	var start, commit uint64
	wait.Until(t, "the prewrite succeeds", func() bool { // a new cluster may be busy until it has raised its level
		now, _ := c.Client().Now(ctx) // the store rejects a start of 0
		prewritten, _ := store.KvPrewrite(ctx, &kvrpcpb.PrewriteRequest{
			Context: region, Mutations: []*kvrpcpb.Mutation{{Key: keys[0]}, {Key: keys[1]}, {Key: keys[2]}},
			PrimaryLock: keys[0], StartVersion: uint64(now), UseAsyncCommit: true, Secondaries: keys[1:],
		})
		start, commit = uint64(now), prewritten.GetMinCommitTs()
		return commit != 0
	})
	_, err := store.KvCommit(ctx, &kvrpcpb.CommitRequest{Context: region, Keys: keys[1:2], StartVersion: start, CommitVersion: commit})
	require.NoError(t, err)
	_, err = store.KvBatchRollback(ctx, &kvrpcpb.BatchRollbackRequest{Context: region, Keys: keys[2:], StartVersion: start})
	require.NoError(t, err)
	var pages []string
	for i := range 600 {
		pages = append(pages, fmt.Sprint("dead ", i))
	}
	c.lock(time.Second, pages...)

	c.Advance(time.Minute)
	c.RunGC()
	require.Equal(t, []string{"a"}, c.locked())

	c.Advance(4 * time.Hour)
	state, _, err := c.api.RunGC(ctx)
	require.NoError(t, err)
	require.Contains(t, state.Failure, fmt.Sprint("transaction ", start))
	require.Less(t, state.CollectPoint.Timestamp, start)
}

func TestGCWithAShortLife(t *testing.T) {
	c := startCollected(t, testcluster.Stores(1), testcluster.GCLifeTime(time.Second))
	old := c.write("a", "1")
	c.write("a", "2")
	c.awaitRefusal(old, "a", "1")
}

func TestGCLeavesAnUndecidedClusterAlone(t *testing.T) {
	c := startCollected(t, testcluster.Stores(1))
	c.Advance(4 * time.Hour)
	_, _, err := c.api.RunGC(t.Context())
	require.ErrorContains(t, err, "holds no transactions")
	c.SplitRaw()
	require.NoError(t, c.Client().Put(t.Context(), []byte("raw"), nil))
	require.Zero(t, c.state().TxnSafePoint)
}

func TestGCWaitsForAPartition(t *testing.T) {
	c := startCollected(t, testcluster.Stores(1))
	old := c.write("a", "1")
	c.write("a", "2")
	c.Partition(testcluster.Scheduler)
	c.Advance(4 * time.Hour)
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	_, _, err := c.api.RunGC(ctx)
	require.True(t, errors.Is(err, context.DeadlineExceeded), "%v", err)
	require.Zero(t, c.state().CollectPoint)
	c.Heal()
	c.awaitRefusal(old, "a", "1")
}

// A round reads every region three times for locks, and its leader once for garbage.
func TestCollectionLeavesCleanRegionsAsleep(t *testing.T) {
	testlength.SkipIfShort(t)
	t.Parallel()
	const regions = 8
	c := testcluster.Start(t)
	for i := 1; i < regions; i++ {
		c.SplitTxn([]byte{byte(i)})
	}
	look := func() (awake int, applied, reads uint64) {
		for i := range 3 {
			s := c.Status(i)
			reads += s.Counters.LeaseReads + s.Counters.PeerReads
			for _, r := range s.Regions {
				if applied += r.Applied; !r.Asleep {
					awake++
				}
			}
		}
		return awake, applied, reads
	}
	staysAsleep := func(attempt byte) (asleep bool) {
		for i := range byte(regions) { // a new key leaves no garbage, but makes the leader look
			require.NoError(t, c.Client().Update(t.Context(), func(tx *client.Tx) error { return tx.Put([]byte{i, attempt}, []byte("v")) }))
		}
		wait.Until(t, "all regions hibernate", func() bool { awake, _, _ := look(); return awake == 0 })
		_, before, earlier := look()
		c.Advance(4 * time.Hour)
		c.RunGC()
		asleep = true
		for deadline, reads := time.Now().Add(time.Minute), earlier; asleep && reads < earlier+4*regions; {
			var awake int
			var applied uint64
			awake, applied, reads = look()
			asleep = awake == 0 && applied == before && env.Real().Sleep(t.Context(), time.Millisecond) == nil && time.Now().Before(deadline)
		}
		return asleep
	}
	// A stall of the process ends leases, and a read must then wake its region.
	require.True(t, staysAsleep(0) || staysAsleep(1) || staysAsleep(2) || staysAsleep(3))
}
