//go:build unix

package cluster

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/tests/process"
)

// judged is what `flotilla status -o json` says of a cluster.
type judged struct {
	Healthy  bool
	Starting bool
	Summary  string
	Stores   []struct {
		ID    uint64
		State string
	}
	Regions []struct {
		Leader uint64 `json:"leader_store"`
	}
	Counts struct {
		Down       int `json:"stores_down"`
		Full       int `json:"stores_disk_full"`
		Leaving    int `json:"stores_leaving"`
		Leaderless int `json:"regions_without_leader"`
	}
}

func (o *operated) judged() (j judged) {
	o.t.Helper()
	out, code := o.command("status")
	if code != 0 {
		o.t.Fatalf("status ended with %d", code)
	}
	check(o.t, json.Unmarshal(out, &j))
	return j
}

// healthy waits until the command that a script would use says so.
func (o *operated) healthy() {
	o.t.Helper()
	wait.NoError(o.t, "healthy", func() error {
		if out, code := o.command("status", "--check"); code != 0 {
			return fmt.Errorf("status --check ended with %d: %s", code, out)
		}
		return nil
	})
}

// waitsForNoRegion returns an error if a store's readiness counts a region as leaderless.
func waitsForNoRegion(store *process.Role) error {
	response, err := http.Get("http://" + store.Status + "/readyz?verbose")
	if err != nil {
		return err
	}
	defer response.Body.Close()

	page, err := io.ReadAll(response.Body)
	if err == nil && !strings.Contains(string(page), " 0 regions without a leader") {
		return errors.New(string(page))
	}
	return err
}

// While a store is emptied the others receive replicas, here without end: none may be
// unready for that, neither one that runs nor one that starts.
func TestRollingRestartDuringADrain(t *testing.T) {
	t.Parallel()
	began := time.Now()
	o := newOperated(t, process.ClusterOptions{Stores: 5, Replicas: 3, Env: []string{"FLOTILLA_SERVER_CONCURRENT_RECV_SNAP_LIMIT=0"}})
	check(t, o.ledger.WaitFor(within(t, 30*time.Second), 200))
	first := o.regions()[0]
	if _, code := o.command("region", "split", fmt.Sprint(first.ID), "ledger/02", "ledger/04", "ledger/06"); code != 0 {
		t.Fatalf("split ended with %d", code)
	}
	leaves := first.Peers[0].Store
	if _, code := o.command("store", "remove", fmt.Sprint(leaves)); code != 0 {
		t.Fatalf("store remove ended with %d", code)
	}
	wait.NoError(t, "receiving", func() error {
		for _, s := range o.Stores {
			status, err := s.StoreStatus(within(t, 5*time.Second))
			if err != nil || slices.ContainsFunc(status.Regions, func(r process.Region) bool { return r.Replicas == 0 }) {
				return err
			}
		}
		return errors.New("no replica is on its way")
	})
	for _, s := range o.Stores {
		check(t, s.Stop(30*time.Second))
		check(t, s.Restart())
		check(t, s.WaitReady(within(t, wait.Deadline)))
		// After ten seconds a store is ready in any case, so ask what it would still wait for.
		wait.NoError(t, s.Name+" waits for no region", func() error { return waitsForNoRegion(s) })
		for _, other := range o.Stores {
			if err := other.Ready(within(t, 10*time.Second)); err != nil {
				t.Errorf("%s is not ready after the restart of %s: %v", other.Name, s.Name, err)
			}
		}
		o.healthy()
	}
	t.Logf("all restarted %v after the start of the test", time.Since(began).Round(time.Second))
	if j := o.judged(); j.Counts.Leaving != 1 || !strings.Contains(j.Summary, fmt.Sprintf("store %d is leaving", leaves)) {
		t.Errorf("a drain is told as %q", j.Summary)
	}

	left := slices.Clone(o.Stores)
	for i, s := range o.Stores {
		if o.storeID(i) == leaves {
			left = slices.Delete(left, i, i+1)
		}
		answer, err := http.Post("http://"+s.Status+"/config", "application/json", strings.NewReader(`{"server.concurrent-recv-snap-limit": 4}`))
		check(t, err)
		check(t, answer.Body.Close())
	}
	wait.NoError(t, "empty", func() error {
		if j := o.judged(); len(j.Stores) != len(left) {
			return errors.New(j.Summary)
		}
		return nil
	})
	t.Logf("drained %v after the start of the test", time.Since(began).Round(time.Second))
	o.finish(left)
}

// The scheduler tells what it knows: nothing yet when it has just begun, and later which
// stores reject writes, and which are dead and lead nothing.
func TestHealthIsToldTruly(t *testing.T) {
	t.Parallel()
	// With these intervals, a restarted scheduler hears of the region only because its leader reports
	// as soon as it has reconnected.
	o := newOperated(t, process.ClusterOptions{Stores: 3, Env: []string{
		"FLOTILLA_RAFTSTORE_PD_HEARTBEAT_TICK_INTERVAL=5m", "FLOTILLA_RAFTSTORE_HIBERNATE_AFTER=5m",
	}})
	check(t, o.ledger.WaitFor(within(t, 30*time.Second), 200))
	check(t, o.stop())
	o.healthy()

	check(t, o.Scheduler.Kill())
	check(t, o.Scheduler.Restart())
	check(t, o.Scheduler.WaitReady(within(t, 20*time.Second)))
	wait.Until(t, "the scheduler has heard of everything", func() bool {
		j := o.judged()
		if j.Counts.Down > 0 || !j.Healthy && !j.Starting {
			t.Fatalf("a scheduler that has just begun says %q", j.Summary)
		}
		return j.Healthy
	})

	for _, s := range o.Stores {
		check(t, s.Stop(30*time.Second))
		s.Env = append(slices.Clone(s.Env), "FLOTILLA_STORAGE_RESERVE_SPACE=1000TiB")
		check(t, s.Restart())
		check(t, s.WaitReady(within(t, 20*time.Second)))
	}
	wait.NoError(t, "told of full disks", func() error {
		if j := o.judged(); j.Healthy || j.Counts.Full != 3 || !strings.Contains(j.Summary, "a full disk rejects writes") {
			return errors.New(j.Summary)
		}
		return nil
	})

	dead := []uint64{o.storeID(0), o.storeID(1)}
	check(t, o.Stores[0].Kill())
	check(t, o.Stores[1].Kill())
	wait.NoError(t, "told of dead stores", func() error {
		j := o.judged()
		if j.Healthy || j.Counts.Down != 2 || j.Counts.Leaderless != 1 || slices.Contains(dead, j.Regions[0].Leader) {
			return fmt.Errorf("%s, led by %d", j.Summary, j.Regions[0].Leader)
		}
		return nil
	})
	if _, code := o.command("status", "--check"); code != 4 {
		t.Errorf("status --check ends with %d", code)
	}
}
