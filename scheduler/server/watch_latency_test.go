package server_test

import (
	"context"
	"encoding/binary"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime/debug"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/proto/topologypb"
	"github.com/flotillakv/flotilla/tests/measure"
)

var (
	watchers       = flag.Int("watchers", 0, "how many watchers TestWatchLatency has; 0 skips it")
	goals          = flag.Bool("goals", true, "fail if TestWatchLatency misses its goal")
	watchedAddr    = flag.String("watched-addr", "", "set by TestWatchLatency for the process of its watchers")
	watchedChanges = flag.Int("watched-changes", 0, "the same")
)

// TestWatchLatency measures the time from sending a heartbeat that names a new leader until a
// watcher has decoded that change, and the time of a timestamp meanwhile. The watchers run in a
// second process, each with its own connection.
func TestWatchLatency(t *testing.T) {
	switch {
	case *watchers == 0:
		t.Skip("make campaign NAME=watchers runs it")
	case *watchedAddr != "":
		runWatchers(t, os.NewFile(3, "arrivals"))
		return
	}
	t.Run("10 changes a second", func(t *testing.T) {
		if p99 := measureWatch(t, 100, 100*time.Millisecond); *goals {
			require.Less(t, p99, 100*time.Millisecond)
		}
	})

	// This rate has no target: on two cores, the watchers take more than one of them.
	t.Run("100 changes a second", func(t *testing.T) { measureWatch(t, 1000, 10*time.Millisecond) })
}

// runWatchers writes a byte once all watchers have their snapshots, and at the end the times at
// which each has received each change.
func runWatchers(t *testing.T, out io.Writer) {
	debug.SetGCPercent(2000) // a thousand programs would not all collect their garbage at once
	arrivals := make([]int64, *watchers**watchedChanges)
	var receiving sync.WaitGroup
	for own := range slices.Chunk(arrivals, *watchedChanges) {
		stream := openWatch(t, dial(t, *watchedAddr), watchOf(topologypb.Kind_REGION))
		stream.next(t)
		receiving.Go(func() {
			for len(own) > 0 {
				resp, err := stream.recv()
				if !assert.NoError(t, err) || !assert.False(t, resp.Snapshot) {
					return
				}
				for range resp.Changes {
					own[0], own = time.Now().UnixNano(), own[1:]
				}
			}
		})
	}
	require.NoError(t, second(out.Write([]byte{1})))
	receiving.Wait()
	require.NoError(t, binary.Write(out, binary.BigEndian, arrivals))
}

func measureWatch(t *testing.T, changes int, every time.Duration) (p99 time.Duration) {
	r := newRig(t, config(t.TempDir()))
	region := r.bootstrap(t)
	in, out, err := os.Pipe()
	require.NoError(t, err)
	defer in.Close()
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestWatchLatency$",
		fmt.Sprint("-watchers=", *watchers), "-watched-addr="+r.Addr(), fmt.Sprint("-watched-changes=", changes))
	child.Stdout, child.Stderr, child.ExtraFiles = t.Output(), t.Output(), []*os.File{out}
	require.NoError(t, errors.Join(child.Start(), out.Close()))
	require.NoError(t, second(in.Read(make([]byte, 1))))

	ctx, stop := context.WithCancel(t.Context())
	timestamps := make(chan []time.Duration)
	go func() { timestamps <- r.timeTimestamps(ctx) }()
	sent, arrivals := r.moveLeader(t, region, changes, every), make([]int64, *watchers*changes)
	stop()
	t.Logf("a timestamp: %s", quantiles(t, <-timestamps))
	require.NoError(t, errors.Join(binary.Read(in, binary.BigEndian, arrivals), child.Wait()))
	t.Logf("the watchers have used %v of CPU", child.ProcessState.UserTime()+child.ProcessState.SystemTime())
	delays := make([]time.Duration, len(arrivals))
	for i, at := range arrivals {
		delays[i] = time.Unix(0, at).Sub(sent[i%changes])
	}
	t.Logf("a change, at %d watchers: %s", *watchers, quantiles(t, delays))
	return measure.Percentile(delays, 99)
}

// moveLeader reports another leader n times, and returns when it did.
func (r *rig) moveLeader(t *testing.T, region *metapb.Region, n int, every time.Duration) (sent []time.Time) {
	beats, err := r.pd.RegionHeartbeat(t.Context())
	require.NoError(t, err)
	began := time.Now()
	for i := range n {
		time.Sleep(time.Until(began.Add(time.Duration(i) * every))) //sleep: sets the rate of the load
		sent = append(sent, time.Now())
		require.NoError(t, beats.Send(&pdpb.RegionHeartbeatRequest{Header: r.header, Region: region, Leader: region.Peers[i%2], Term: uint64(6 + i)}))
	}
	return sent
}

// timeTimestamps asks for a timestamp every 7 ms, until ctx ends or that fails.
func (r *rig) timeTimestamps(ctx context.Context) (took []time.Duration) {
	for stream, err := r.pd.Tso(ctx); err == nil; {
		time.Sleep(7 * time.Millisecond) //sleep: sets the rate of the samples
		began := time.Now()
		if _, err = exchange(stream, &pdpb.TsoRequest{Header: r.header, Count: 1}); err == nil {
			took = append(took, time.Since(began))
		}
	}
	return took
}

// quantiles describes times.
func quantiles(t *testing.T, times []time.Duration) string {
	require.NotEmpty(t, times)
	at := func(percent int) time.Duration {
		return measure.Percentile(times, percent).Round(100 * time.Microsecond)
	}
	return fmt.Sprintf("p50 %v, p99 %v, max %v", at(50), at(99), at(100))
}
