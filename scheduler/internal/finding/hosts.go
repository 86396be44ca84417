package finding

import (
	"fmt"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/internal/hosts"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// gatewayReportDue is longer than one of a gateway's pauses between its reports.
const gatewayReportDue = 6 * time.Second

// host collects the servers that advertise one name.
type host struct {
	name    string
	servers []string // as in "store 4"
	alive   bool     // one of the servers shows a sign of life
}

// hosts returns the hosts in the order in which their first servers are listed.
func (o *observer) hosts() (all []*host) {
	byName := make(map[string]*host)
	add := func(name, server string, alive bool) {
		if name == "" { // a store that has not registered has no address
			return
		}
		if byName[name] == nil {
			byName[name] = &host{name: name}
			all = append(all, byName[name])
		}
		h := byName[name]
		h.servers, h.alive = append(h.servers, server), h.alive || alive
	}

	for i := range o.Members {
		m := &o.Members[i]
		add(m.Host, "its scheduler", m.Up || m.Leaderless)
	}
	for i := range o.Health.Stores {
		s := &o.Health.Stores[i]
		add(hosts.NameOf(s.Addr), fmt.Sprint("store ", s.ID), !s.Down() || s.NoScheduler)
	}
	for _, g := range o.Gateways {
		if byName[g.Host] != nil {
			add(g.Host, "its gateway", g.State == admin.GatewayUp && g.Silence < gatewayReportDue)
		}
	}
	return all
}

// lostHosts observes the hosts of which several servers are down, and none runs. The Tracker marks the
// findings of those servers as parts of the host's. REQUIRES: the regions have been observed.
func (o *observer) lostHosts() {
	for _, h := range o.hosts() {
		if h.alive || len(h.servers) < 2 {
			continue
		}

		effect := ""
		if o.claimShortRegions(h.name) {
			effect = fmt.Sprintf(", and %s fewer than %d working replicas",
				count(o.Health.Counts.Short, "region has", "regions have"), o.Health.Replicas)
		}
		o.add(hostDown, theHost(h.name), "flotilla host list",
			"host %s is down: %s do not respond%s; start the host, or replace it", h.name, enumerate(h.servers), effect)
	}
}

// claimShortRegions makes the finding regions-short-of-replicas a part of a host's, if all stores that
// are down are on that host.
func (o *observer) claimShortRegions(name string) bool {
	for i := range o.Health.Stores {
		if s := &o.Health.Stores[i]; s.Down() && hosts.NameOf(s.Addr) != name {
			return false
		}
	}

	at := slices.IndexFunc(o.seen, func(x observation) bool { return x.kind == short })
	if at < 0 || o.Health.Counts.StoresDown == 0 {
		return false
	}
	o.seen[at].host = name
	return true
}

// singleReplicas observes that a cluster with enough hosts keeps no copies of its data.
func (o *observer) singleReplicas() {
	const enough = 3
	if o.Health.Replicas != 1 {
		return
	}

	names := make(map[string]bool)
	for i := range o.Health.Stores {
		if s := &o.Health.Stores[i]; s.Addr != "" && !s.Leaving {
			names[hosts.NameOf(s.Addr)] = true
		}
	}
	if len(names) >= enough {
		o.add(singleReplica, theCluster, "flotilla config set max-replicas=3",
			"each region has only one replica, although the stores run on %d hosts, so the loss of one disk loses data", len(names))
	}
}

func theHost(name string) admin.Subject { return admin.Subject{Kind: admin.SubjectHost, ID: name} }
