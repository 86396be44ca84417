package cluster

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/tests/measure"
	"github.com/flotillakv/flotilla/tests/process"
)

var gaps = flag.Int("gaps", 3, "how often TestFailoverGap kills a leader; 50 is the long form")

// Goals of a failover, from the kill of a leader until a write is acknowledged again.
// They are told and not enforced: how fast this goes is up to the machine, too.
const (
	medianGap  = 2 * time.Second
	longestGap = 5 * time.Second
)

// TestFailoverGap kills the store that leads, again and again, and measures from the
// kill until a write that was asked for after it has been acknowledged.
func TestFailoverGap(t *testing.T) {
	t.Parallel()
	c, _ := quiet(t)
	kv := dial(t, c, client.Options{RawOnly: true})
	var measured []time.Duration
	for n := range *gaps {
		check(t, kv.Put(within(t, operationLimit), []byte("gap"), fmt.Append(nil, n)))
		leader := leaderOf(t, c)
		killed := time.Now()
		check(t, leader.Kill())
		check(t, putUntilAcknowledged(within(t, 30*time.Second), kv, "gap", n))
		measured = append(measured, time.Since(killed))
		check(t, leader.Restart())
		check(t, leader.WaitReady(within(t, 30*time.Second)))
		check(t, c.WaitCaughtUp(within(t, 30*time.Second)))
	}
	median, p99, longest := measure.Median(measured), measure.Percentile(measured, 99), slices.Max(measured)
	t.Logf("%d failovers: p50 %v, p99 %v, max %v", len(measured), median.Round(time.Millisecond), p99.Round(time.Millisecond), longest.Round(time.Millisecond))
	if median > medianGap || longest > longestGap {
		t.Logf("GOAL MISSED: at most %v in the middle and %v at most", medianGap, longestGap)
	}
}

// putUntilAcknowledged asks anew when an outcome is unknown, as a user would.
func putUntilAcknowledged(ctx context.Context, kv KV, key string, n int) error {
	for attempt := 0; ; attempt++ {
		err := kv.Put(ctx, []byte(key), fmt.Appendf(nil, "%d/%d", n, attempt))
		if err == nil || ctx.Err() != nil || !client.IsOutcomeUnknown(err) {
			return err
		}
	}
}

func dial(t *testing.T, c *process.Cluster, o client.Options) *client.Client {
	t.Helper()
	o.Budget = operationLimit
	kv, err := client.Dial(within(t, 10*time.Second), []string{c.Scheduler.Address}, c.TLS, o)
	check(t, err)
	t.Cleanup(kv.Close)
	return kv
}

// leaderOf is the store that leads the first region.
func leaderOf(t *testing.T, c *process.Cluster) *process.Role {
	t.Helper()
	ctx := within(t, 30*time.Second)
	for {
		for _, store := range c.Stores {
			status, err := store.StoreStatus(ctx)
			check(t, err)
			if len(status.Regions) > 0 && status.Regions[0].Leads {
				return store
			}
		}
	}
}

// stallGoal is how long no write may be acknowledged while a store restarts politely. It
// is told and not enforced, too.
const stallGoal = 500 * time.Millisecond

// secondWind is after how long a restarted store takes leaders over again: for an
// election time-out it votes for nobody, itself included.
const secondWind = 1200 * time.Millisecond

// TestPoliteRestartsGoUnnoticed stops every store with SIGTERM and starts it again
// while clients write. A store that stops hands its leaders on first: no write fails
// or has an unknown outcome, and none waits for long.
func TestPoliteRestartsGoUnnoticed(t *testing.T) {
	t.Parallel()
	c, _ := quiet(t)
	kv := dial(t, c, client.Options{RawOnly: true})
	w := startWriters(t, kv, 8)
	for _, store := range c.Stores {
		check(t, w.progress(within(t, 30*time.Second), 500))
		check(t, store.Stop(20*time.Second))
		check(t, w.progress(within(t, 30*time.Second), 500))
		check(t, store.Restart())
		check(t, store.WaitReady(within(t, 30*time.Second)))
		check(t, c.WaitCaughtUp(within(t, 30*time.Second)))
		time.Sleep(secondWind) //sleep: the next one to stop needs somebody who may lead
	}
	longest, err := w.end()
	t.Logf("%d writes, longest stall %v", w.acknowledged.Load(), longest.Round(time.Millisecond))
	if err != nil {
		t.Errorf("writes failed: %v", err)
	}
	if longest > stallGoal {
		t.Logf("GOAL MISSED: at most %v", stallGoal)
	}
}

// busyWriters are writers of which each waits for its answer and writes again.
type busyWriters struct {
	acknowledged atomic.Int64
	cancel       context.CancelFunc
	running      sync.WaitGroup

	mu      sync.Mutex
	last    time.Time     // an answer came, to anybody
	longest time.Duration // between two answers
	err     error
}

func startWriters(t *testing.T, kv KV, count int) *busyWriters {
	ctx, cancel := context.WithCancel(context.Background())
	w := &busyWriters{cancel: cancel, last: time.Now()}
	for id := range count {
		w.running.Go(func() {
			for n := 0; ctx.Err() == nil; n++ {
				op, done := context.WithTimeout(context.WithoutCancel(ctx), operationLimit)
				w.answered(kv.Put(op, fmt.Appendf(nil, "stall/%d", id), fmt.Append(nil, n)))
				done()
			}
		})
	}
	t.Cleanup(func() { _, _ = w.end() }) // the test has told
	return w
}

func (w *busyWriters) answered(err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if err != nil {
		w.err = errors.Join(w.err, err)
		return
	}
	now := time.Now()
	w.longest, w.last = max(w.longest, now.Sub(w.last)), now
	w.acknowledged.Add(1)
}

// progress waits until that many more writes have been acknowledged.
func (w *busyWriters) progress(ctx context.Context, more int64) error {
	goal := w.acknowledged.Load() + more
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for w.acknowledged.Load() < goal {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return fmt.Errorf("%d writes are missing: %w", goal-w.acknowledged.Load(), ctx.Err())
		}
	}
	return nil
}

// end stops the writers and says for how long none of them got an answer.
func (w *busyWriters) end() (longest time.Duration, err error) {
	w.cancel()
	w.running.Wait()
	return w.longest, w.err
}
