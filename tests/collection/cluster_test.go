package collection_test

import (
	"bytes"
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/testcluster"
	"github.com/flotillakv/flotilla/tests/rig"
)

const patience = time.Minute

func key(i int) []byte { return fmt.Appendf(nil, "key%06d", i) }

// value returns a value of a round; every other key gets a long one.
func value(i, round int) []byte { return bytes.Repeat([]byte{byte('a' + round)}, 1+i%2*1000) }

// update writes the keys below n in one transaction, and returns its commit time.
func update(t *testing.T, c *client.Client, n, round int) client.Timestamp {
	t.Helper()
	var last *client.Tx
	require.NoError(t, c.Update(t.Context(), func(tx *client.Tx) error {
		last = tx
		for i := range n {
			if err := tx.Put(key(i), value(i, round)); err != nil {
				return err
			}
		}
		return nil
	}))
	return last.CommitTS()
}

// records returns how many locks, versions and marks the keys in [from, to) have.
func records(ctx context.Context, t require.TestingT, c *client.Client, from, to int) (n int) {
	for i := from; i < to; i++ {
		h, err := c.History(ctx, key(i))
		require.NoError(t, err)
		if n += len(h.Records); h.Lock != nil {
			n++
		}
	}
	return n
}

func TestOldVersionsGoThroughSplitsAndNewLeaders(t *testing.T) {
	t.Parallel()
	const keys = 20
	c := testcluster.Start(t)
	db := c.Client()
	collected := func(want int) {
		t.Helper()
		c.Advance(4 * time.Hour)
		c.RunGC()
		wait.Passes(t, func(e *assert.CollectT) {
			assert.Equal(e, want, records(t.Context(), e, db, 0, keys))
		})
	}
	first := update(t, db, keys, 0)
	update(t, db, keys, 1)
	collected(keys)
	err := db.ViewAt(t.Context(), first, func(tx *client.Tx) error {
		_, _, err := tx.Get(t.Context(), key(0))
		return err
	})
	require.ErrorIs(t, err, client.ErrTooOld)

	update(t, db, keys, 2) // the leader remembers the region as clean
	collected(keys)

	update(t, db, keys, 3)
	c.SplitTxn(key(keys / 2))
	leader := c.Leader(key(0))
	c.Kill(leader)
	require.NoError(t, db.Update(t.Context(), func(tx *client.Tx) error { return tx.Delete(key(0)) }))
	c.Restart(leader)
	collected(keys - 1)
	require.NoError(t, db.View(t.Context(), func(tx *client.Tx) error {
		for i := 1; i < keys; i++ {
			got, _, err := tx.Get(t.Context(), key(i))
			require.NoError(t, err)
			require.Equal(t, value(i, 3), got)
		}
		return nil
	}))
}

// followerOf returns a client of a store that has a replica of a key's region and does not lead it.
func followerOf(t *testing.T, c *testcluster.Cluster, key []byte) tikvpb.TikvClient {
	t.Helper()
	router := rig.Plaintext(t, c.Endpoint()).Router()
	var follower tikvpb.TikvClient
	wait.NoError(t, "the region has a leader", func() error {
		r, err := router.Region(string(key))
		if err != nil {
			return err
		}
		for _, p := range r.Meta.Peers {
			if p.Id != r.Leader.Id {
				follower = router.Stores[p.StoreId]
			}
		}
		return nil
	})
	return follower
}

func destroy(ctx context.Context, t require.TestingT, store tikvpb.TikvClient, start, end []byte) (refusal string) {
	answer, err := store.UnsafeDestroyRange(ctx, &kvrpcpb.UnsafeDestroyRangeRequest{StartKey: start, EndKey: end})
	require.NoError(t, err)
	return answer.Error
}

func TestAFollowerDestroysARangeWhileLeadersMoveAndRegionsSplit(t *testing.T) {
	t.Parallel()
	const keys = 30
	c := testcluster.Start(t)
	db := c.Client()
	update(t, db, keys, 0)
	c.SplitTxn(key(10), key(20))
	update(t, db, keys, 1)
	wait.Passes(t, func(e *assert.CollectT) { // the last commits are sent in the background
		for _, err := range db.Locks(t.Context(), nil, nil, ^client.Timestamp(0)) {
			assert.Fail(e, "a lock remains", "%v", err)
		}
	})
	follower := followerOf(t, c, key(5))
	require.Contains(t, destroy(t.Context(), t, follower, key(5), nil), "needs a start key and an end key")
	require.Contains(t, destroy(t.Context(), t, follower, key(5), key(4)), "ends before")

	c.Partition(testcluster.Scheduler)
	var answer *kvrpcpb.UnsafeDestroyRangeResponse
	var err error
	// The store keeps a tenth of the time for its response, which a busy machine may exceed.
	wait.Until(t, "a response before the deadline", func() bool {
		short, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		answer, err = follower.UnsafeDestroyRange(short, &kvrpcpb.UnsafeDestroyRangeRequest{StartKey: key(5), EndKey: key(25)})
		return status.Code(err) != codes.DeadlineExceeded
	})
	require.NoError(t, err)
	require.Contains(t, answer.Error, "only partly destroyed")
	c.Heal()

	leader := c.Leader(key(5))
	c.Kill(leader)
	var call sync.WaitGroup
	call.Go(func() {
		answer, err = follower.UnsafeDestroyRange(t.Context(), &kvrpcpb.UnsafeDestroyRangeRequest{StartKey: key(5), EndKey: key(25)})
	})
	c.SplitTxn(key(7), key(15), key(22))
	call.Wait()
	require.NoError(t, err)
	require.Empty(t, answer.Error)
	require.Zero(t, records(t.Context(), t, db, 5, 25))
	require.Equal(t, 2*10, records(t.Context(), t, db, 0, keys))
}
