package hosts

import (
	"maps"
	"net"
	"slices"
	"strings"

	"github.com/flotillakv/flotilla/internal/hosts/canstop"
)

// AddReportedGateway adds a gateway from the scheduler's list, in the state that it has unless it
// responds to a probe. etcd has its endpoints by keyspace. Add stores and schedulers first.
func (c *Cluster) AddReportedGateway(address string, etcd map[string]string, silent bool) {
	g := Gateway{State: Unreachable, Etcd: slices.Sorted(maps.Keys(etcd)), ReportedAs: address}
	if silent {
		g.State = Down
	}

	// A gateway that listens on all interfaces may report the machine's own name, which can differ
	// from the name that the other servers there advertise.
	name := NameOf(address)
	longer := filter(*c, func(h *Host) bool { return strings.HasPrefix(h.Name, name+".") })
	switch {
	case c.Find(name) != nil:
	case len(g.Etcd) > 0 && c.Find(NameOf(etcd[g.Etcd[0]])) != nil:
		name = NameOf(etcd[g.Etcd[0]])
	case len(longer) == 1:
		name = longer[0].Name
	}

	_, port, _ := net.SplitHostPort(address) // the scheduler has checked it
	g.Address = net.JoinHostPort(name, port)
	h := c.Add(name)
	h.Gateways = append(h.Gateways, g)
}

// AddConfiguredGateway adds a gateway that a client folder names, because a new leading scheduler
// knows none at first. It ignores unknown hosts, which may be load balancers.
func (c Cluster) AddConfiguredGateway(address string) {
	if h := c.Find(NameOf(address)); h != nil && len(h.Gateways) == 0 {
		h.Gateways = append(h.Gateways, Gateway{Address: address, State: Down})
	}
}

// CheckGateways decides whether other gateways can take the clients of a host's gateways.
func (c Cluster) CheckGateways(h *Host) canstop.Verdict {
	const advice = "start a gateway on another host, or go on anyway, and let its clients wait"
	verdict := canstop.Verdict{CanStop: true}

	for _, own := range h.Gateways {
		if own.State == Down || own.State == NotReady {
			continue
		}

		// If this gateway does not respond either, a firewall may keep us from all of them.
		others := filter(c.without(h).Gateways, func(g Gateway) bool { return g.State == Up || g.State == own.State })
		if len(others) == 0 {
			return canstop.Verdict{Reason: "no gateway on another host is ready", Advice: advice}
		}
		for _, keyspace := range own.Etcd {
			if !slices.ContainsFunc(others, func(g Gateway) bool { return slices.Contains(g.Etcd, keyspace) }) {
				reason := "no ready gateway on another host serves etcd's API for keyspace " + keyspace
				return canstop.Verdict{Reason: reason, Advice: advice}
			}
		}

		if !slices.ContainsFunc(others, func(g Gateway) bool { return g.State == Up }) {
			verdict.Warning = "no gateway responds to this machine, so only their reports to the scheduler were checked"
		}
	}
	return verdict
}
