package lockwaits_test

import (
	"flag"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/client/lock"
	"github.com/flotillakv/flotilla/tests/measure"
)

var (
	handovers = flag.Int("handovers", 300, "of a lock of package lock, for each number of waiters")
	holdTime  = flag.Duration("hold", 200*time.Millisecond, "longest time between two handovers")
)

// measureHandovers times a lock from the call of Release until a waiter's Acquire returns.
func measureHandovers(t *testing.T, endpoints []string) {
	for _, waiters := range []int{1, 10} {
		took := handOver(t, endpoints, waiters)
		p99 := measure.Percentile(took, 99)
		t.Logf("%2d waiting: a released lock arrives after %v, p99 %v, in %d handovers",
			waiters, measure.Median(took), p99, len(took))
		if *goals && p99 > 200*time.Millisecond {
			t.Error("the goal is 200 ms")
		}
	}
}

// handOver passes a lock among clients. A holder waits again only when it has a successor.
func handOver(t *testing.T, endpoints []string, waiters int) (took []time.Duration) {
	type result struct {
		client *client.Client
		lock   *lock.Lock
		err    error
	}
	acquired := make(chan result, waiters+1)
	acquire := func(c *client.Client) {
		l, err := lock.Acquire(t.Context(), c, "1/handover", lock.Options{})
		acquired <- result{c, l, err}
	}
	next := func() result {
		r := <-acquired
		require.NoError(t, r.err)
		return r
	}

	for range waiters + 1 {
		c, err := client.Dial(t.Context(), endpoints, nil, client.Options{})
		require.NoError(t, err)
		defer c.Close()
		go acquire(c)
	}

	holder := next()
	for range *handovers {
		time.Sleep(20*time.Millisecond + rand.N(*holdTime)) //sleep: the holder's work, out of step with any timer
		former, released := holder, time.Now()
		require.NoError(t, former.lock.Release())
		holder = next()
		took = append(took, time.Since(released).Round(time.Millisecond))
		go acquire(former.client)
	}

	for range waiters {
		require.NoError(t, holder.lock.Release())
		holder = next()
	}
	require.NoError(t, holder.lock.Release())
	return took
}
