package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/tests/process"
)

// Two stores of five are given up, and with them the majority of some regions.
// The command line brings these back with all that the third replica had, and the lost
// stores are refused when they come again. Method: the clients end and the replicas are
// equal before, so nothing may be missing afterwards.
func TestRegionsRecoverFromALostMajority(t *testing.T) {
	t.Parallel()
	o := newOperated(t, process.ClusterOptions{Stores: 5, Replicas: 3})
	check(t, o.ledger.WaitFor(within(t, 30*time.Second), 1000))
	if _, code := o.command("region", "split", fmt.Sprint(o.regions()[0].ID), "ledger/04", "ledger/08", "ledger/12"); code != 0 {
		t.Fatalf("split ended with %d", code)
	}
	check(t, o.ledger.WaitFor(within(t, 30*time.Second), 1000))
	check(t, o.stop())
	o.settle(o.Stores)

	on := o.regions()[0].Peers
	lost := []uint64{on[0].Store, on[1].Store}
	var gone, left []*process.Role
	for n, s := range o.Stores {
		if slices.Contains(lost, o.storeID(n)) {
			gone = append(gone, s)
		} else {
			left = append(left, s)
		}
	}
	check(t, gone[0].Kill())
	check(t, os.RemoveAll(filepath.Join(o.dir, gone[0].Name)))
	check(t, gone[1].Pause())

	name := func(ids ...uint64) string { return strings.Trim(strings.ReplaceAll(fmt.Sprint(ids), " ", ","), "[]") }
	if _, code := o.command("recover", "quorum", "--lost-stores", name(lost[0], on[2].Store), "--yes"); code != 4 {
		t.Fatalf("a store that lives was given up: %d", code)
	}
	wait.NoError(t, "silent", func() error {
		if out, _ := o.command("status"); strings.Count(string(out), `"state":"disconnected"`) < 2 {
			return fmt.Errorf("%s", out)
		}
		return nil
	})
	wait.NoError(t, "a plan", func() error {
		if out, code := o.command("recover", "quorum", "--lost-stores", name(lost...)); code != 0 || !strings.Contains(string(out), `"stage":"planned"`) {
			return fmt.Errorf("%d: %s", code, out)
		}
		return nil
	})
	if r := o.regions()[0]; !r.on(lost[0]) || !r.on(lost[1]) {
		t.Fatalf("the plan alone has changed something: %+v", r)
	}
	began := time.Now()
	out, code := o.command("recover", "quorum", "--lost-stores", name(lost...), "--yes")
	if code != 0 {
		t.Fatalf("recovery ended with %d: %s; %s", code, out, o.tails())
	}
	t.Logf("recovered within %v, replicas included", time.Since(began).Round(time.Millisecond))
	for key := range 100 { // in every region
		check(t, o.kv.Put(within(t, 20*time.Second), []byte(fmt.Sprintf("ledger/%02d/after", key)), []byte("1")))
	}

	// One was only cut off, and has all its data: it ends by itself, unless the regions'
	// new members were quicker and have told its replicas to go. It does not start again.
	// The other comes with an empty disk, as another store.
	check(t, gone[1].Resume())
	wait.NoError(t, "harmless", func() error {
		select {
		case <-gone[1].Ended():
			return nil
		default:
		}
		status, err := gone[1].StoreStatus(within(t, 5*time.Second))
		if err == nil && len(status.Regions) > 0 {
			err = fmt.Errorf("it still holds %+v", status.Regions)
		}
		return err
	})
	check(t, gone[1].Kill())
	check(t, gone[1].Restart())
	select {
	case <-gone[1].Ended():
	case <-time.After(20 * time.Second):
		t.Fatal("a store that was given up starts again")
	}
	if code, log := gone[1].ExitCode(), string(gone[1].Tail(5)); code != 4 || !strings.Contains(log, "was removed from its cluster") {
		t.Fatalf("exit code %d:\n%s", code, log)
	}
	check(t, gone[0].Restart())
	check(t, gone[0].WaitReady(within(t, 30*time.Second)))
	status, err := gone[0].StoreStatus(within(t, 5*time.Second))
	check(t, err)
	if slices.Contains(lost, status.StoreID) {
		t.Fatalf("store %d is back without its disk", status.StoreID)
	}
	check(t, gone[0].Kill())
	o.finish(left)
}
