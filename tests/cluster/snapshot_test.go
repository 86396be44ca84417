package cluster

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/flotillakv/flotilla/kv/client"
)

// A store that was away for longer than the others keep the log comes back by a
// snapshot, and has the same rows as they.
func TestAStoreThatWasAwayForLongGetsASnapshot(t *testing.T) {
	t.Parallel()
	c, dir := quiet(t,
		"FLOTILLA_RAFTSTORE_RAFT_LOG_GC_TICK_INTERVAL=100ms", "FLOTILLA_RAFTSTORE_RAFT_LOG_GC_THRESHOLD=8",
		"FLOTILLA_RAFTSTORE_RAFT_LOG_GC_COUNT_LIMIT=64",
		"FLOTILLA_RAFTSTORE_RAFT_LOG_FLUSH_SIZE=1B", "FLOTILLA_RAFTSTORE_RAFT_LOG_FLUSH_INTERVAL=200ms")
	kv, err := client.Dial(within(t, 10*time.Second), []string{c.Scheduler.Address}, nil, client.Options{RawOnly: true})
	check(t, err)
	defer kv.Close()
	written := 0
	put := func(n int) {
		t.Helper()
		for range n {
			check(t, kv.Put(within(t, 10*time.Second), fmt.Appendf(nil, "k%05d", written), []byte(strings.Repeat("v", 1000))))
			written++
		}
	}
	put(10)
	away, stays := c.Stores[2], c.Stores[:2]
	status, err := away.StoreStatus(within(t, 10*time.Second))
	check(t, err)
	had := status.Regions[0].Committed
	check(t, away.Stop(20*time.Second))
	cut := func() bool {
		for _, s := range stays {
			status, err := s.StoreStatus(within(t, 10*time.Second))
			check(t, err)
			if status.Regions[0].First <= had+100 { // some more than it can have
				return false
			}
		}
		return true
	}
	for deadline := time.Now().Add(time.Minute); !cut(); put(50) {
		if time.Now().After(deadline) {
			t.Fatal("the log is not cut")
		}
	}
	check(t, away.Restart())
	check(t, away.WaitReady(within(t, 30*time.Second)))
	check(t, c.WaitCaughtUp(within(t, 60*time.Second)))
	status, err = away.StoreStatus(within(t, 10*time.Second))
	check(t, err)
	if status.Counters["installs"] == 0 {
		t.Errorf("it caught up without a snapshot: %v", status)
	}
	put(10)
	pairs, err := kv.Scan(within(t, 20*time.Second), client.Scan{From: []byte("k"), To: []byte("l"), KeyOnly: true})
	check(t, err)
	if len(pairs) != written {
		t.Errorf("%d rows of %d", len(pairs), written)
	}
	check(t, c.WaitCaughtUp(within(t, 30*time.Second)))
	check(t, c.Stop(30*time.Second))
	var all []Replica
	for _, store := range c.Stores {
		replicas, err := ReadReplicas(dir, store.Name)
		check(t, err)
		all = append(all, replicas...)
	}
	compared, err := CompareReplicas(all)
	check(t, err)
	if compared == 0 {
		t.Error("no two replicas were compared")
	}
}
