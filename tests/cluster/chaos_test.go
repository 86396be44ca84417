//go:build unix

package cluster

import (
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/flotillakv/flotilla/tests/process"
)

var (
	chaos    = flag.Duration("chaos", 5*time.Second, "how long faults come in TestChaos; 10m is the long form")
	replicas = flag.Int("replicas", 3, "of each region in TestChaos; with fewer than its five stores, regions are moved too")
)

const chaosStores = 5

func chaosCluster() process.ClusterOptions {
	return process.ClusterOptions{Stores: chaosStores, Replicas: *replicas, Links: true, RaftStore: Restless}
}

// TestChaos has regions split, merged and moved and leaders handed over by orders to
// the scheduler, and five stores killed, stopped and cut off from each other, each
// direction by itself, several at a time and majorities too, while sixteen writers
// and eight clients of hot keys go on. After every round of faults all is made well,
// and the cluster must go on at once. A watch keeps a copy of all keys throughout.
func TestChaos(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaosCluster())
	storm := &storm{stage: s.stage, seen: map[string]int{}}
	copied := startRawCopy(t, s.kv)
	others := s.startStrangers(t, *chaos)
	orders, err := StartOrders(within(t, 30*time.Second), s.Cluster, *seed)
	check(t, err)
	t.Cleanup(orders.End)
	for end := time.Now().Add(*chaos); time.Now().Before(end); {
		check(t, s.ledger.WaitFor(within(t, 30*time.Second), 200)) // traffic before the faults, or the round is void
		names, err := storm.round()
		t.Logf("%v: %s, %d acknowledged so far", *chaos-time.Until(end).Round(time.Second), strings.Join(names, ", "), s.ledger.Acknowledged())
		check(t, err)
		check(t, s.recovered(t))
		s.epoch.Add(1)
	}
	s.requireLinks(t)
	for _, name := range slices.Sorted(maps.Keys(storm.seen)) {
		t.Logf("%3d times %s", storm.seen[name], name)
	}
	if err := others(); err != nil {
		t.Error(err)
	}
	orders.End()
	check(t, s.StopBalancing(within(t, 90*time.Second))) // moving replicas cannot be compared
	check(t, orders.Stop(within(t, 90*time.Second)))
	tellOrders(t, orders.Ended, *chaos >= 5*time.Minute)
	check(t, s.stop())
	copied.verify(t)
	s.verify(t)
}

// requireLinks wants the stores to have talked over the links: all with the
// scheduler, and with each other those that have shared a region.
func (s *stage) requireLinks(t *testing.T) {
	t.Helper()
	between := 0
	for i, store := range s.Stores {
		if s.Network.ToScheduler(i).Carried() == 0 {
			t.Errorf("%s reaches the scheduler without its link", store.Name)
		}
		for j := range s.Stores {
			if i != j && s.Network.Link(i, j).Carried() > 0 {
				between++
			}
		}
	}
	if between < 4 { // a leader and two followers
		t.Errorf("%d links between stores have carried anything: they talk elsewhere", between)
	}
}

// recovered waits until the cluster is well again after all faults were taken back.
func (s *scene) recovered(t *testing.T) error {
	t.Helper()
	began := time.Now()
	if err := s.ledger.WaitFor(within(t, 30*time.Second), 100); err != nil {
		return fmt.Errorf("after the faults were taken back: %w\n%s", err, s.tails())
	}
	if err := s.ready(t); err != nil {
		return err
	}
	t.Logf("well again after %v", time.Since(began).Round(time.Millisecond))
	return nil
}

// ready waits until every process is ready.
func (s *stage) ready(t *testing.T) error {
	for _, r := range s.Roles() {
		if err := r.WaitReady(within(t, 30*time.Second)); err != nil {
			return fmt.Errorf("%w\n%s", err, s.regions(t))
		}
	}
	return nil
}

// regions are what all stores tell of theirs.
func (s *stage) regions(t *testing.T) string {
	var b strings.Builder
	for _, store := range s.Stores {
		status, err := store.StoreStatus(within(t, 5*time.Second))
		fmt.Fprintf(&b, "%s, store %d: %v\n", store.Name, status.StoreID, err)
		for _, r := range status.Regions {
			fmt.Fprintf(&b, "\t%+v\n", r)
		}
	}
	return b.String()
}

// tails are the ends of all logs.
func (s *stage) tails() string {
	var b strings.Builder
	for _, r := range s.Roles() {
		fmt.Fprintf(&b, "--- %s:\n%s\n", r.Name, r.Tail(10))
	}
	return b.String()
}

// tellOrders logs how many orders of each kind ended how. A long run without one of
// each kind that was carried out is void.
func tellOrders(t *testing.T, ended map[string]map[string]int, long bool) {
	t.Helper()
	for _, name := range slices.Sorted(maps.Keys(ended)) {
		t.Logf("%s: %v", name, ended[name])
	}
	wanted := []string{"split-region", "merge-region", "transfer-leader", "transfer-peer"}
	if *replicas == chaosStores {
		wanted = wanted[:3]
	}
	for _, name := range wanted {
		if long && ended[name]["SUCCESS"] == 0 {
			t.Errorf("no %s was carried out", name)
		}
	}
}
