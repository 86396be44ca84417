package lockwaits_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/dgryski/go-farm"
	"github.com/pingcap/kvproto/pkg/errorpb"
	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/embedded"
	"github.com/flotillakv/flotilla/kv/node"
	"github.com/flotillakv/flotilla/scheduler/server"
	"github.com/flotillakv/flotilla/tests/rig"
)

func start(t *testing.T) (*cluster, *embedded.Cluster) {
	running := rig.StartEmbedded(t, embedded.Options{
		Dir: t.TempDir(), Stores: 3, Engine: node.Pebble, AdjustScheduler: func(o *server.Options) { o.Config.Schedule.NoBalancing() },
	})
	return connect(t, running.Endpoint()), running
}

func requireRingIsBroken(t *testing.T, c *cluster, size int) {
	members, _ := c.ring(size)
	at := victim(t, members)
	m, d := members[at], members[at].deadlock
	require.Equal(t, members[(at+1)%size].start, d.LockTs)
	require.Equal(t, []string{m.wants, m.holds}, []string{string(d.LockKey), string(d.DeadlockKey)})
	require.Equal(t, farm.Fingerprint64([]byte(m.holds)), d.DeadlockKeyHash)
	require.Len(t, d.WaitChain, size)
	for i, e := range d.WaitChain {
		waiter, holder := members[(at+i+1)%size], members[(at+i+2)%size]
		require.Equal(t,
			[]any{waiter.start, holder.start, waiter.wants, farm.Fingerprint64(e.Key), fmt.Sprint("tag of ", waiter.start)},
			[]any{e.Txn, e.WaitForTxn, string(e.Key), e.KeyHash, string(e.ResourceGroupTag)})
	}
}

func TestRingsAcrossStores(t *testing.T) {
	t.Parallel()
	c, running := start(t)
	for _, size := range []int{2, 3, 10} {
		requireRingIsBroken(t, c, size)
	}

	t.Log("the detector moves")
	c.TransferLeader("0", c.ids[1])
	requireRingIsBroken(t, c, 3)

	t.Log("the detector's store stops")
	c.TransferLeader("1", c.ids[0])
	for _, s := range running.Stores() {
		if s.StoreID() == c.ids[1] {
			require.NoError(t, s.Close(t.Context()))
		}
	}
	requireRingIsBroken(t, c, 3)
}

// interrupted returns the error of a request that waits while its region changes. On a slow machine
// the request may time out first, and all is repeated.
func interrupted(t *testing.T, c *cluster, key string, change func(attempt int)) (failure *errorpb.Error) {
	c.hold(key)
	attempt := 0
	require.NoError(t, c.until(func() error {
		waiter, response := c.begin(), make(chan *kvrpcpb.PessimisticLockResponse, 1)
		go func() {
			r, _ := c.ask(waiter, key, 0)
			response <- r
		}()
		require.NoError(t, c.until(func() error {
			if len(response) > 0 {
				return nil
			}
			return c.waits(waiter, key)
		}))
		if len(response) > 0 {
			return errors.New("the request has ended before the change")
		}
		attempt++
		change(attempt)
		if failure = (<-response).GetRegionError(); failure == nil {
			return errors.New("the request has outlasted the change")
		}
		return nil
	}))
	return failure
}

func TestWaitsEndWhenTheirRegionChanges(t *testing.T) {
	t.Parallel()
	c, _ := start(t)
	failure := interrupted(t, c, "2/key", func(attempt int) { c.Split(fmt.Sprintf("2/%05d", attempt)) })
	require.NotEmpty(t, failure.Message)
	failure = interrupted(t, c, "1/key", func(attempt int) { c.TransferLeader("1", c.ids[(attempt+1)%3]) })
	require.NotEmpty(t, failure.Message)
	c.Split("2/m")
	failure = interrupted(t, c, "2/merged", func(attempt int) {
		if attempt > 1 {
			c.Split("2/m")
		}
		c.Merge("2/m", "2/l")
	})
	require.NotEmpty(t, failure.Message)
}
