package apps

import (
	"github.com/flotillakv/flotilla/internal/clusterconfig"
	"github.com/flotillakv/flotilla/internal/hosts"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// Servers is what the scheduler knows of the ports that its cluster uses.
type Servers struct {
	Gateways  []admin.Gateway
	Listeners hosts.Listeners
}

// collisions returns the ports of etcd's API for which a gateway would take the port of a scheduler
// or a store. Gateways on machines of their own, as in Kubernetes, can have any port.
func (s Servers) collisions() map[int]hosts.Listener {
	taken := make(map[int]hosts.Listener)
	for _, g := range s.Gateways {
		for _, l := range s.Listeners.On(g.Address) {
			taken[l.Port-g.EtcdPortOffset] = l
		}
	}
	if len(s.Gateways) > 0 {
		return taken
	}

	// No gateway has started yet. Hosts that a scheduler shares with a store will get gateways too.
	hasScheduler, hasStore := make(map[string]bool), make(map[string]bool)
	for _, l := range s.Listeners {
		hasScheduler[l.Host] = hasScheduler[l.Host] || l.Role == clusterconfig.Scheduler
		hasStore[l.Host] = hasStore[l.Host] || l.Role == clusterconfig.Store
	}
	for _, l := range s.Listeners {
		if hasScheduler[l.Host] && hasStore[l.Host] {
			taken[l.Port] = l
		}
	}
	return taken
}
