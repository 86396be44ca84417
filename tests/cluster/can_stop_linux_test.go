package cluster

import (
	"fmt"
	"net/http"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/tests/process"
)

// typist types commands for a cluster. Each check that must fail directly follows its fault, before
// a heartbeat can have reported it.
type typist struct {
	*stage
	t *testing.T
}

func (c typist) try(code int, printed, line string) error {
	args := append(strings.Fields(line), "--scheduler", strings.Join(c.Endpoints(), ","))
	command := exec.CommandContext(within(c.t, time.Minute), c.Scheduler.Path, args...)
	out, err := command.CombinedOutput()
	if command.ProcessState.ExitCode() != code || !strings.Contains(string(out), printed) {
		return fmt.Errorf("%s: want exit code %d and %q, got %v: %s", line, code, printed, err, out)
	}
	return nil
}

func (c typist) expect(code int, printed, line string) {
	c.t.Helper()
	began := time.Now()
	require.NoError(c.t, c.try(code, printed, line))
	c.t.Logf("%s: exit code %d after %v", line, code, time.Since(began).Round(time.Millisecond))
}

func TestStoreCanStop(t *testing.T) {
	t.Parallel()
	c := typist{newStage(t, process.ClusterOptions{Dir: t.TempDir(), Stores: 3, Links: true, Still: true}, *seed), t}
	canStop := func(i int) string { return "store can-stop " + c.Stores[i].Address }
	c.expect(0, "", "kv put k 1")
	c.expect(0, `{"can_stop":true}`, canStop(0)+" --wait -o json")
	c.expect(2, "neither an id nor an address", "store can-stop one")
	c.expect(3, "store 99", "store can-stop 99 --wait")
	c.expect(4, "fewer than 3 schedulers", "member can-stop scheduler --wait")
	c.expect(4, "fewer than 3 schedulers", "host can-stop 127.0.0.1 --wait")

	// Each store can stop alone, but two on one host cannot.
	stores, _, err := c.Admin().Stores(t.Context())
	check(t, err)
	route := fmt.Sprintf("/pd/api/v1/flotilla/can-stop/%d?with=%d", stores.Stores[0].Store.ID, stores.Stores[1].Store.ID)
	verdict, err := c.Admin().Do(t.Context(), http.MethodGet, route, nil, nil)
	check(t, err)
	require.Regexp(t, `(?s)no majority.*stops too.*"together"`, string(verdict))

	// The region does not notice a cut between its followers.
	leader := -1
	wait.NoError(t, "a hibernating leader", func() error {
		leader = slices.IndexFunc(c.Stores, func(s *process.Role) bool {
			status, err := s.StoreStatus(t.Context())
			return err == nil && status.Regions[0].Leads && c.try(0, "hibernating", fmt.Sprint("region raft ", status.Regions[0].ID)) == nil
		})
		if leader < 0 {
			return fmt.Errorf("none of %d stores has one", len(c.Stores))
		}
		return nil
	})
	a, b := (leader+1)%3, (leader+2)%3
	c.Network.Link(a, b).Hold()
	c.expect(4, "no majority", canStop(leader))
	c.expect(0, "can stop", canStop(a)+" --wait")
	c.Network.Heal()
	c.expect(0, "can stop", canStop(leader)+" --wait")

	check(t, c.Stores[a].Kill())
	c.expect(4, "does not respond", canStop(b))
	c.expect(0, "can stop", canStop(a)+" --wait")
	c.expect(0, "", "kv put k 2")

	check(t, c.Scheduler.Kill())
	check(t, c.Scheduler.Restart())
	check(t, c.Scheduler.WaitReady(within(t, time.Minute)))
	c.expect(4, "cannot stop", canStop(b)+" --wait --timeout 5s")

	check(t, c.Stores[a].Restart())
	c.expect(0, "can stop", canStop(b)+" --wait")
	check(t, c.Stores[b].Kill())
	c.expect(0, "", "kv put k 3")
}

// A paused transfer keeps an operator running. The region will depend on its target.
func TestStoreCanStopDuringAMove(t *testing.T) {
	t.Parallel()
	c := typist{newStage(t, process.ClusterOptions{Dir: t.TempDir(), Stores: 4, Replicas: 3, Links: true, Still: true}, *seed), t}
	c.expect(0, "", "kv put k 1")
	region, _, err := c.Admin().RegionByKey(t.Context(), []byte("k"))
	check(t, err)

	var ids []uint64
	var followers []int
	var leader, target int
	for i, store := range c.Stores {
		status, err := store.StoreStatus(t.Context())
		check(t, err)
		ids = append(ids, status.StoreID)
		switch {
		case len(status.Regions) == 0:
			target = i
		case status.Regions[0].Leads:
			leader = i
		default:
			followers = append(followers, i)
		}
	}

	c.expect(0, "", "transfers limit --at-once 0")
	c.expect(0, "can stop", fmt.Sprint("store can-stop --wait ", ids[leader]))
	c.expect(0, "", fmt.Sprintln("operator add transfer-peer --no-wait", region.ID, ids[followers[0]], ids[target]))
	c.expect(0, "can stop", fmt.Sprint("store can-stop --wait ", ids[leader]))

	c.Network.Link(followers[1], target).Hold()
	c.expect(4, "no contact", fmt.Sprint("store can-stop ", ids[leader]))
	c.expect(0, "transfer-peer", "operator list")
}

func TestMemberCanStop(t *testing.T) {
	t.Parallel()
	c := typist{newStage(t, process.ClusterOptions{Dir: t.TempDir(), Stores: 1, Schedulers: 3}, *seed), t}
	leader, a, b := c.Members[0], c.Members[1], c.Members[2]
	wait.NoError(t, "the transfer", func() error { return c.try(0, "", "member transfer "+leader.Name) })
	c.expect(0, "can stop", "member can-stop --wait "+leader.Name)
	c.expect(3, "member nobody", "member can-stop --wait nobody")
	c.expect(4, "max-replicas=3", "store can-stop --wait "+c.Stores[0].Address)

	a.PeerLink(b.Role).Hold()
	b.PeerLink(a.Role).Hold()
	c.expect(4, "no majority", "member can-stop "+leader.Name)
	c.expect(0, "can stop", "member can-stop --wait "+a.Name)
	c.HealMembers()

	check(t, a.Kill())
	c.expect(4, "does not respond", "member can-stop "+b.Name)
	c.expect(0, "can stop", "member can-stop --wait "+a.Name)

	check(t, a.Restart())
	c.expect(0, "can stop", "member can-stop --wait "+leader.Name)
}
