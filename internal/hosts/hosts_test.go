package hosts

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

// healthy returns hosts that each have all three servers.
func healthy(n uint64) (c Cluster) {
	for id := range n {
		h := c.Add(fmt.Sprintf("h%d.test", id))
		h.Schedulers = []Scheduler{{ID: id, State: Up}}
		h.Stores = []Store{{ID: id, State: Up, Replicas: 5}}
		h.Gateways = []Gateway{{State: Up, Etcd: []string{"kube"}}}
	}
	return c
}

func lose(h *Host) { h.Schedulers[0].State, h.Stores[0].State, h.Gateways[0].State = Down, Down, Down }

// follow takes the steps of a removal, and returns them as text.
func follow(r *Removal) (steps string) {
	for {
		switch step := r.Next(); step.Action {
		case RemoveStore:
			steps, r.Host.Stores[0].Leaving = steps+"store, ", true
		case RemoveScheduler:
			steps, r.Host.Schedulers = steps+"scheduler, ", nil
		case Drain:
			steps, r.Host.Stores[0].State = steps+"drain, ", Removed
		case AwaitStore:
			return steps + "await"
		case Done:
			return steps + "done"
		case Blocked:
			return steps + step.Reason
		}
	}
}

func TestRemoval(t *testing.T) {
	for _, c := range []struct {
		name   string
		hosts  uint64
		change func(*Removal)
		steps  string
	}{
		{"running", 4, func(*Removal) {}, "store, drain, scheduler, done"},
		{"lost", 4, func(r *Removal) { lose(r.Host) }, "store, scheduler, drain, done"},
		{"lost, without a successor", 3, func(r *Removal) { lose(r.Host) }, "store, scheduler, await"},
		{"running, without a successor", 3, func(r *Removal) { r.Force = true }, "its store runs"},
		{"the successor is staged", 4, func(r *Removal) { r.Cluster[3].Stores[0].Staged = true }, "its store runs"},
		{"another host leaves", 4, func(r *Removal) { r.Cluster[3].Stores[0].Leaving = true }, "its store runs"},
		{"another host with a scheduler leaves", 5, func(r *Removal) {
			r.Cluster[3].Stores[0].Leaving, r.Cluster[4].Schedulers = true, nil
		}, "another host is being removed"},
		{"two hosts may leave", 5, func(r *Removal) { r.Cluster[3].Stores[0].Leaving = true }, "store, drain, scheduler, done"},
		{"the successor joins", 4, func(r *Removal) { r.Cluster[3].Schedulers[0].State = Joining }, "fewer than 3"},
		{"two schedulers by force", 4, func(r *Removal) { r.Cluster[3].Schedulers, r.Force = nil, true }, "store, drain"},
		{"the wrong host", 3, func(r *Removal) { lose(r.Cluster[1]); r.Force = true }, "only 1 of the 2"},
		{"its replicas are needed", 5, func(r *Removal) { lose(r.Host); r.WithoutMajority = 1 }, "some regions"},
		{"after an election", 4, func(r *Removal) { r.Starting = true }, "the scheduler has just begun"},
		{"the only host", 1, func(*Removal) {}, "no other host"},
		{"its gateway is needed", 4, func(r *Removal) { r.Host.Gateways[0].Etcd[0] = "own" }, "no ready gateway"},
	} {
		cluster := healthy(c.hosts)
		r := &Removal{Cluster: cluster, Host: cluster[0], Replicas: 3}
		c.change(r)
		require.Regexp(t, "^"+c.steps, follow(r), c.name)
	}
}

func TestCheckGateways(t *testing.T) {
	for _, c := range []struct {
		own, other     string
		canStop, warns bool
	}{
		{Up, Up, true, false},
		{Up, NotReady, false, false},
		{Up, Unreachable, false, false},
		{Down, Down, true, false},
		{Unreachable, Unreachable, true, true},
		{Unreachable, Down, false, false},
	} {
		cluster := healthy(2)
		cluster[0].Gateways[0].State, cluster[1].Gateways[0].State = c.own, c.other
		v := cluster.CheckGateways(cluster[0])
		require.Equal(t, c.canStop, v.CanStop, c)
		require.Equal(t, c.warns, v.Warning != "", c)
	}
}

func TestGatewaysFindTheirHosts(t *testing.T) {
	var c Cluster
	for _, address := range []string{"https://A.test:2380", "b.test:20160", "c.test:20160", "[::1]:20160"} {
		c.Add(NameOf(address))
	}
	c.AddReportedGateway("[::1]:1", nil, false)
	c.AddReportedGateway("a:1", nil, false)
	c.AddReportedGateway("vm7:1", map[string]string{"kube": "b.test:2"}, false)
	c.AddReportedGateway("edge:1", nil, false)
	for _, address := range []string{"a.test:1", "c.test:1", "balancer:1"} {
		c.AddConfiguredGateway(address)
	}

	var found []string
	for _, h := range c {
		require.Len(t, h.Gateways, 1, h.Name)
		found = append(found, h.Gateways[0].Address)
	}
	require.Equal(t, []string{"[::1]:1", "a.test:1", "b.test:1", "c.test:1", "edge:1"}, found)
}

func TestTheHostOfAnAddress(t *testing.T) {
	for _, c := range []struct {
		address, host string
		loopback      bool
	}{
		{"Node-1.Example:20160", "node-1.example", false},
		{"https://Node-1:2379/", "node-1", false},
		{"http://[2001:DB8::1]:2379", "2001:db8::1", false},
		{"LOCALHOST:2379", "localhost", true},
		{"127.0.0.2:2379", "127.0.0.2", true},
		{"[::1]:2379", "::1", true},
		{":2379", "", false},
		{"node-1", "", false},
	} {
		require.Equal(t, c.host, NameOf(c.address), c.address)
		require.Equal(t, c.loopback, IsLoopback(c.address), c.address)
	}
}
