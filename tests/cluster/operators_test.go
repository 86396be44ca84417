//go:build unix

package cluster

import (
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/tests/process"
)

// operated is a scene whose regions are changed with the commands of an operator, and not by balancing.
type operated struct {
	*scene
	t    *testing.T
	path string // of the binary
	done map[string]int
}

// listedRegion is what `flotilla region list -o json` tells.
type listedRegion struct {
	ID    uint64 `json:"id"`
	Start string `json:"start_key"`
	Peers []struct {
		Store uint64 `json:"store_id"`
		Role  string `json:"role_name"`
	} `json:"peers"`
	Leader struct {
		Store uint64 `json:"store_id"`
	} `json:"leader"`
	Epoch json.RawMessage `json:"epoch"`
}

func (r *listedRegion) on(store uint64) bool {
	return slices.ContainsFunc(r.Peers, func(p struct {
		Store uint64 `json:"store_id"`
		Role  string `json:"role_name"`
	}) bool {
		return p.Store == store
	})
}

func newOperated(t *testing.T, o process.ClusterOptions) *operated {
	t.Helper()
	path, err := process.Binary()
	check(t, err)
	o.Still = true
	o.Env = append(o.Env, "FLOTILLA_RAFTSTORE_STALE_PEER_AFTER=2s", "FLOTILLA_RAFTSTORE_PD_STORE_HEARTBEAT_TICK_INTERVAL=1s")
	return &operated{scene: newScene(t, o), t: t, path: path, done: map[string]int{}}
}

// command runs one, and answers what it printed and its exit code.
func (o *operated) command(args ...string) (out []byte, code int) {
	o.t.Helper()
	args = append(args, "--scheduler", o.Scheduler.Address, "--timeout", "60s", "-o", "json")
	out, err := exec.CommandContext(within(o.t, 90*time.Second), o.path, args...).Output()
	var exit *exec.ExitError
	if errors.As(err, &exit) {
		o.t.Logf("%v: %s", args, exit.Stderr)
		return out, exit.ExitCode()
	}
	check(o.t, err)
	return out, 0
}

func (o *operated) regions() (list []listedRegion) {
	o.t.Helper()
	out, code := o.command("region", "list", "--limit", "1000")
	if code != 0 {
		o.t.Fatalf("region list ended with %d", code)
	}
	var shown struct{ Regions []listedRegion }
	check(o.t, json.Unmarshal(out, &shown))
	return shown.Regions
}

// change does something drawn to a region drawn, and waits until it is done. What
// cannot be as things are (4), or has gone meanwhile (3), is drawn again.
func (o *operated) change() {
	o.t.Helper()
	regions := o.regions()
	i := o.rand.IntN(len(regions))
	r := &regions[i]
	region, store := strconv.FormatUint(r.ID, 10), o.storeID(o.rand.IntN(len(o.Stores)))
	var verb string
	var args []string
	switch roll := o.rand.IntN(10); {
	case roll < 3 || len(regions) < 3:
		verb, args = "split", []string{region, fmt.Sprintf("ledger/%02d/%03d", o.rand.IntN(writers), o.rand.IntN(50))}
	case roll < 5 && i+1 < len(regions):
		verb, args = "merge", []string{region, strconv.FormatUint(regions[i+1].ID, 10)}
	case roll < 7 && r.on(store):
		verb, args = "transfer", []string{region, strconv.FormatUint(store, 10)}
	case !r.on(store):
		from := r.Peers[o.rand.IntN(len(r.Peers))].Store
		verb, args = "move-peer", []string{region, strconv.FormatUint(from, 10), strconv.FormatUint(store, 10)}
	default:
		return
	}
	_, code := o.command(append([]string{"region", verb}, args...)...)
	switch code {
	case 0:
		o.done[verb]++
	case 3, 4:
	default:
		for _, s := range o.Stores {
			status, err := s.StoreStatus(within(o.t, 5*time.Second))
			o.t.Logf("%s: %+v %v", s.Name, status.Regions, err)
		}
		o.t.Fatalf("%s %v ended with %d; %s", verb, args, code, o.tails())
	}
}

// storeID is the id of the n-th store: they register in any order, and one may come
// after the first region has taken ids.
func (o *operated) storeID(n int) uint64 {
	status, err := o.Stores[n].StoreStatus(within(o.t, 5*time.Second))
	check(o.t, err)
	return status.StoreID
}

// settle waits until each store holds the replicas that the scheduler knows, no
// others, and all of them have what their leader has committed.
func (o *operated) settle(stores []*process.Role) {
	o.t.Helper()
	wait.NoError(o.t, "settled", func() error {
		regions, goal := o.regions(), map[uint64]uint64{}
		held := map[uint64]map[uint64]process.Region{} // by store, by region
		for _, s := range stores {
			status, err := s.StoreStatus(within(o.t, 5*time.Second))
			if err != nil {
				return err
			}
			held[status.StoreID] = map[uint64]process.Region{}
			for _, r := range status.Regions {
				held[status.StoreID][r.ID] = r
				goal[r.ID] = max(goal[r.ID], r.Committed)
			}
		}
		total := 0
		for _, r := range regions {
			if len(r.Peers) != 3 {
				return fmt.Errorf("region %d has %d peers", r.ID, len(r.Peers))
			}
			for _, p := range r.Peers {
				at, ok := held[p.Store][r.ID]
				if !ok || at.Applied < goal[r.ID] || p.Role != "Voter" {
					return fmt.Errorf("region %d on store %d: %v, applied %d of %d as %s", r.ID, p.Store, ok, at.Applied, goal[r.ID], p.Role)
				}
				total++
			}
		}
		for store, list := range held {
			total -= len(list)
			for id := range list {
				if !slices.ContainsFunc(regions, func(r listedRegion) bool { return r.ID == id && r.on(store) }) {
					return fmt.Errorf("store %d holds a replica of region %d, which is not its", store, id)
				}
			}
		}
		if total != 0 {
			return fmt.Errorf("%d replicas are missing", total)
		}
		return nil
	})
}

// finish holds what is there against what the clients were told, and compares the
// replicas of the stores that are left.
func (o *operated) finish(stores []*process.Role) {
	o.t.Helper()
	check(o.t, o.stop())
	o.settle(stores)
	o.t.Logf("%d acknowledged writes, %d operations on hot keys; done: %v", o.ledger.Acknowledged(), o.history.Len(), o.done)
	if err := o.ledger.Check(within(o.t, time.Minute), o.kv); err != nil {
		o.t.Error(err)
	}
	if err := o.history.Check(time.Minute); err != nil {
		o.t.Error(err)
	}
	for _, s := range stores {
		if err := s.Stop(20 * time.Second); err != nil {
			o.t.Error(err)
		}
	}
	o.Stores = stores
	o.compareReplicas(o.t)
}

// An operator of the cluster splits, merges, moves and hands on regions with the
// command line, while clients write and read: each command comes to its end, and
// nothing that was acknowledged is lost.
func TestRegionsAreOperatedUnderLoad(t *testing.T) {
	t.Parallel()
	o := newOperated(t, process.ClusterOptions{Stores: 4, Replicas: 3})
	enough := func() bool {
		for _, verb := range []string{"split", "merge", "transfer", "move-peer"} {
			if o.done[verb] < (*cycles+1)/2 {
				return false
			}
		}
		return true
	}
	for tries := 0; !enough(); tries++ {
		if tries == 200*(*cycles) {
			t.Fatalf("not enough of everything: %v", o.done)
		}
		o.change()
		o.epoch.Add(1)
		check(t, o.ledger.WaitFor(within(t, 20*time.Second), 50))
	}
	o.finish(o.Stores)
}

// A store that does not come back is replaced by the others, without being asked.
func TestALostStoreIsRepaired(t *testing.T) {
	t.Parallel()
	o := newOperated(t, process.ClusterOptions{Stores: 4, Replicas: 3, Env: []string{"FLOTILLA_SCHEDULE_MAX_STORE_DOWN_TIME=5s"}})
	check(t, o.ledger.WaitFor(within(t, 30*time.Second), 500))
	_, code := o.command("region", "split", fmt.Sprint(o.regions()[0].ID), "ledger/04", "ledger/08", "ledger/12")
	if code != 0 {
		t.Fatalf("split ended with %d", code)
	}
	victim := o.Stores[1]
	status, err := victim.StoreStatus(within(t, 5*time.Second))
	check(t, err)
	check(t, victim.Kill())
	left := slices.DeleteFunc(slices.Clone(o.Stores), func(r *process.Role) bool { return r == victim })
	wait.NoError(t, "repaired", func() error {
		for _, r := range o.regions() {
			if r.on(status.StoreID) || len(r.Peers) != 3 {
				return fmt.Errorf("region %d: %v", r.ID, r.Peers)
			}
		}
		return nil
	})
	check(t, o.ledger.WaitFor(within(t, 20*time.Second), 500))
	o.finish(left)
}
