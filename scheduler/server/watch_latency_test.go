package server_test

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/proto/topologypb"
)

var watchers = flag.Int("watchers", 0, "how many watchers TestWatchLatency has; 0 skips it")

// TestWatchLatency measures the time from sending a heartbeat that names a new leader until a
// watcher has decoded that change, and the time of a timestamp meanwhile. Each watcher has its own
// connection, and all share the processors with the scheduler.
func TestWatchLatency(t *testing.T) {
	if *watchers == 0 {
		t.Skip("make watchers runs it")
	}
	for _, perSecond := range []int{10, 100} {
		t.Run(fmt.Sprint(perSecond, " changes a second"), func(t *testing.T) { measureWatch(t, 10*perSecond, time.Second/time.Duration(perSecond)) })
	}
}

func measureWatch(t *testing.T, changes int, every time.Duration) {
	r := newRig(t, config(t.TempDir()))
	region := r.bootstrap(t)
	began, sent := time.Now(), make([]atomic.Int64, changes)
	delays := make([]time.Duration, *watchers*changes)
	var receiving sync.WaitGroup
	for own := range slices.Chunk(delays, changes) {
		stream := openWatch(t, dial(t, r.Addr()), watchOf(topologypb.Kind_REGION))
		stream.next(t)
		receiving.Go(func() {
			for i := 0; i < changes; {
				resp, err := stream.recv()
				if !assert.NoError(t, err) || !assert.False(t, resp.Snapshot) {
					return
				}
				for range resp.Changes {
					own[i] = time.Since(began) - time.Duration(sent[i].Load())
					i++
				}
			}
		})
	}
	ctx, stop := context.WithCancel(t.Context())
	timestamps := make(chan []time.Duration)
	go func() { timestamps <- r.timeTimestamps(ctx) }()
	r.moveLeader(t, region, changes, every, func(i int) { sent[i].Store(int64(time.Since(began))) })
	receiving.Wait()
	stop()
	t.Logf("a timestamp: %s", quantiles(t, <-timestamps))
	t.Logf("a change, at %d watchers: %s", *watchers, quantiles(t, delays))
	require.Less(t, delays[len(delays)*99/100], 100*time.Millisecond)
}

// moveLeader reports another leader n times, and calls before each time.
func (r *rig) moveLeader(t *testing.T, region *metapb.Region, n int, every time.Duration, before func(i int)) {
	beats, err := r.pd.RegionHeartbeat(t.Context())
	require.NoError(t, err)
	began := time.Now()
	for i := range n {
		time.Sleep(time.Until(began.Add(time.Duration(i) * every))) // keeps the rate after a delay
		before(i)
		require.NoError(t, beats.Send(&pdpb.RegionHeartbeatRequest{Header: r.header, Region: region, Leader: region.Peers[i%2], Term: uint64(6 + i)}))
	}
}

// timeTimestamps asks for a timestamp every 7 ms, until ctx ends or that fails.
func (r *rig) timeTimestamps(ctx context.Context) (took []time.Duration) {
	for stream, err := r.pd.Tso(ctx); err == nil; time.Sleep(7 * time.Millisecond) {
		began := time.Now()
		if _, err = exchange(stream, &pdpb.TsoRequest{Header: r.header, Count: 1}); err == nil {
			took = append(took, time.Since(began))
		}
	}
	return took
}

// quantiles sorts times, and describes them.
func quantiles(t *testing.T, times []time.Duration) string {
	require.NotEmpty(t, times)
	slices.Sort(times)
	at := func(percent int) time.Duration {
		return times[(len(times)-1)*percent/100].Round(100 * time.Microsecond)
	}
	return fmt.Sprintf("p50 %v, p99 %v, max %v", at(50), at(99), at(100))
}
