package hosts

import (
	"net"
	"net/url"
	"slices"
	"strings"
)

// The states of servers.
const (
	Up   = "up"
	Down = "down"

	Joining     = "joining"     // a scheduler that has no vote yet
	Removed     = "removed"     // a store of which only the record is left
	NotReady    = "not ready"   // a gateway that responds, but cannot serve
	Unreachable = "unreachable" // a gateway that has reported recently, and does not respond to us
)

// Host is one machine. Programs read it as JSON.
type Host struct {
	Name       string      `json:"name"`
	Zone       string      `json:"zone,omitempty"`
	Schedulers []Scheduler `json:"schedulers"`
	Stores     []Store     `json:"stores"`
	Gateways   []Gateway   `json:"gateways"`

	// SingleProcess is true if flotilla server runs the roles of the host. Only stores report that.
	SingleProcess bool `json:"single_process"`
}

// Scheduler is a member on a host.
type Scheduler struct {
	Name    string `json:"name"`
	ID      uint64 `json:"id,string"`
	State   string `json:"state"`
	Leader  bool   `json:"leader"`
	Release string `json:"release,omitempty"`
}

// Store is a store on a host.
type Store struct {
	ID            uint64 `json:"id"`
	StatusAddress string `json:"status_address,omitempty"`
	State         string `json:"state"`
	Leaving       bool   `json:"leaving"`
	Staged        bool   `json:"staged"`
	Replicas      int    `json:"replicas"`
	Release       string `json:"release,omitempty"`
}

// Gateway is a gateway on a host.
type Gateway struct {
	Address string   `json:"address"`
	State   string   `json:"state"`
	Etcd    []string `json:"etcd_keyspaces,omitempty"`

	ReportedAs string `json:"-"` // its address in the scheduler's list, if it is there
}

// Cluster is a list of hosts, sorted by name.
type Cluster []*Host

// NameOf returns the host in a URL or in host:port, or "". The result is in lower case, because DNS
// ignores case. It resolves no names, so localhost and 127.0.0.1 differ.
func NameOf(address string) string {
	if u, err := url.Parse(address); err == nil && u.Host != "" {
		address = u.Host
	}
	host, _, _ := net.SplitHostPort(address)
	return strings.ToLower(host)
}

// IsLoopback reports whether the host in a URL or in host:port is localhost or a loopback address.
func IsLoopback(address string) bool {
	host := NameOf(address)
	return host == "localhost" || net.ParseIP(host).IsLoopback()
}

func (c Cluster) search(name string) (int, bool) {
	return slices.BinarySearchFunc(c, name, func(h *Host, name string) int { return strings.Compare(h.Name, name) })
}

// Find returns nil if there is no such host.
func (c Cluster) Find(name string) *Host {
	if i, found := c.search(name); found {
		return c[i]
	}
	return nil
}

// Add returns a host, which it creates if necessary.
func (c *Cluster) Add(name string) *Host {
	i, found := c.search(name)
	if !found {
		*c = slices.Insert(*c, i, &Host{Name: name, Schedulers: []Scheduler{}, Stores: []Store{}, Gateways: []Gateway{}})
	}
	return (*c)[i]
}

// without returns the servers of all other hosts, as if they were on one.
func (c Cluster) without(h *Host) (others Host) {
	for _, other := range c {
		if other != h {
			others.Schedulers = append(others.Schedulers, other.Schedulers...)
			others.Stores = append(others.Stores, other.Stores...)
			others.Gateways = append(others.Gateways, other.Gateways...)
		}
	}
	return others
}

// PresentStores returns the stores that are not removed.
func (h *Host) PresentStores() []Store {
	return filter(h.Stores, func(s Store) bool { return s.State != Removed })
}

func filter[T any](list []T, keep func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(list), func(v T) bool { return !keep(v) })
}
