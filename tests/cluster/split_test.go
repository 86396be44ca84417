package cluster

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
)

// While clients fill it, one region becomes hundreds. No write fails, scans see all
// that was acknowledged before they began, a killed store comes back with all its
// regions, and at the end the replicas agree row by row.
func TestOneRegionBecomesHundredsUnderLoad(t *testing.T) {
	t.Parallel()
	const rows, writers, atLeast = 10_000, 8, 150
	c, dir := quiet(t,
		"FLOTILLA_COPROCESSOR_REGION_SPLIT_SIZE=8KiB", "FLOTILLA_COPROCESSOR_REGION_MAX_SIZE=12KiB",
		"FLOTILLA_RAFTSTORE_SPLIT_REGION_CHECK_TICK_INTERVAL=200ms")
	kv, err := client.Dial(within(t, 10*time.Second), []string{c.Scheduler.Address}, nil, client.Options{RawOnly: true})
	check(t, err)
	defer kv.Close()

	value := []byte(strings.Repeat("v", 200))
	name := func(i int) []byte { return fmt.Appendf(nil, "k%05d", i*7919%rows) } // all over the range
	var written [writers]int
	var mu sync.Mutex
	var all sync.WaitGroup
	for w := range writers {
		all.Go(func() {
			for i := w; i < rows; i += writers {
				if err := kv.Put(within(t, 30*time.Second), name(i), value); err != nil {
					t.Errorf("put %d: %v", i, err)
					return
				}
				mu.Lock()
				written[w]++
				mu.Unlock()
			}
		})
	}
	done := make(chan struct{})
	go func() {
		all.Wait()
		close(done)
	}()
	for scans, running := 0, true; running; scans++ {
		select {
		case <-done:
			running = false
			t.Logf("%d scans while rows were written", scans)
		default:
		}
		mu.Lock()
		before := written
		mu.Unlock()
		seen := scanAll(t, kv, scans%2 == 1)
		for w, n := range before {
			for i := range n {
				if key := string(name(w + i*writers)); !seen[key] {
					t.Fatalf("a scan misses %s, which was acknowledged before it", key)
				}
			}
		}
	}
	if t.Failed() {
		t.FailNow()
	}

	regions := func() int {
		status, err := c.Stores[0].StoreStatus(within(t, 10*time.Second))
		check(t, err)
		return len(status.Regions)
	}
	wait.NoError(t, "hundreds of regions", func() error {
		if n := regions(); n < atLeast {
			return fmt.Errorf("%d regions", n)
		}
		return nil
	})
	check(t, c.Stores[1].Kill())
	check(t, c.Stores[1].Restart())
	check(t, c.Stores[1].WaitReady(within(t, 60*time.Second)))
	if seen := scanAll(t, kv, false); len(seen) != rows {
		t.Fatalf("%d rows of %d", len(seen), rows)
	}
	check(t, c.WaitCaughtUp(within(t, 90*time.Second)))
	t.Logf("%d regions", regions())
	check(t, c.Stop(60*time.Second))
	var replicas []Replica
	for _, store := range c.Stores {
		r, err := ReadReplicas(dir, store.Name)
		check(t, err)
		replicas = append(replicas, r...)
	}
	compared, err := CompareReplicas(replicas)
	check(t, err)
	if compared < atLeast {
		t.Errorf("%d regions were compared", compared)
	}
}

// scanAll scans everything, and checks the order.
func scanAll(t *testing.T, kv *client.Client, reverse bool) map[string]bool {
	t.Helper()
	pairs, err := kv.Scan(within(t, 60*time.Second), client.Scan{Reverse: reverse, KeyOnly: true})
	check(t, err)
	if reverse {
		slices.Reverse(pairs)
	}
	seen := map[string]bool{}
	for i, p := range pairs {
		if i > 0 && string(pairs[i-1].Key) >= string(p.Key) {
			t.Fatalf("%q follows %q", p.Key, pairs[i-1].Key)
		}
		seen[string(p.Key)] = true
	}
	return seen
}
