package doctor

import (
	"slices"
	"strings"

	"github.com/flotillakv/flotilla/cmd/flotilla/config"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/cmd/flotilla/serverconfig"
	"github.com/flotillakv/flotilla/gateway"
	"github.com/flotillakv/flotilla/internal/clusterconfig"
	"github.com/flotillakv/flotilla/kv/node"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/scheduler/server"
	"github.com/flotillakv/flotilla/security"
)

// needs is what a server requires of its machine.
type needs struct {
	checkFiles func() error // the server's own check of its certificates and directories
	tls        *security.TLS
	disk       *diskNeeds // nil for a server without data
	ports      []setting
	advertised []advertised
	peers      []setting
}

// A setting is a value, and the key or flag that changes it.
type setting struct{ key, value string }

type diskNeeds struct {
	dir           setting
	least, wanted quantity.Size // free space: to work at all, and to work for long
}

// advertised is an address that the server gives to others.
type advertised struct {
	setting
	listen string // where the server listens for them
}

const (
	raftLogSpace = 1 << 30   // what a store's Raft log can grow to
	etcdLogSpace = 128 << 20 // the two log segments that the embedded etcd allocates at its start
)

// alone adapts the needs of a role that has a process of its own.
func alone[C any](needsOf func(*C, config.Places) needs) func(*C, config.Places) []needs {
	return func(c *C, places config.Places) []needs { return []needs{needsOf(c, places)} }
}

// serverNeeds returns the needs of each role that flotilla server runs. The store comes last, because
// the last role calls the servers of --peer, and all ports accept a store's certificate.
func serverNeeds(c *serverconfig.Config, places config.Places) (all []needs) {
	settled := c.Settled()
	add := func(role string, n needs) {
		if c.Runs(role) {
			all = append(all, n.inSection(role))
		}
	}
	add(clusterconfig.Scheduler, schedulerNeeds(&settled.Scheduler, nil))
	add(clusterconfig.Gateway, gatewayNeeds(&settled.Gateway, places.Within(clusterconfig.Gateway)))
	add(clusterconfig.Store, storeNeeds(&settled.Store, places.Within(clusterconfig.Store)))
	return all
}

// inSection names the keys as the file of flotilla server has them.
func (n needs) inSection(role string) needs {
	rename := func(s *setting) { s.key = role + "." + s.key }
	if n.disk != nil {
		rename(&n.disk.dir)
	}
	for i := range n.ports {
		rename(&n.ports[i])
	}
	for i := range n.advertised {
		rename(&n.advertised[i].setting)
	}
	for i := range n.peers {
		rename(&n.peers[i])
	}
	return n
}

func storeNeeds(c *node.Config, places config.Places) needs {
	least := c.Storage.ReserveSpace + c.RaftLog.TargetFileSize
	n := needs{checkFiles: c.CheckFiles, tls: &c.Security}
	n.disk = &diskNeeds{setting{"storage.data-dir", c.Storage.DataDir}, least, least + raftLogSpace}
	n.addPort("server.addr", c.Server.Addr)
	n.addPort("server.status-addr", c.Server.StatusAddr)
	n.advertise(setting{"server.advertise-addr", c.Server.AdvertiseAddr}, setting{"server.addr", c.Server.Addr})
	if c.Server.AdvertiseStatusAddr != "" {
		n.advertise(setting{"server.advertise-status-addr", c.Server.AdvertiseStatusAddr}, setting{"server.status-addr", c.Server.StatusAddr})
	}
	n.addSchedulers(c.PD.Endpoints, places)
	return n
}

func schedulerNeeds(c *server.Config, _ config.Places) needs {
	n := needs{checkFiles: c.CheckFiles, tls: &c.Security}
	n.disk = &diskNeeds{setting{"data-dir", c.DataDir}, etcdLogSpace, etcdLogSpace + c.QuotaBackendBytes}
	n.addPort("client-urls", c.ClientURLs)
	n.addPort("peer-urls", c.PeerURLs)
	n.addPort("status-addr", c.StatusAddr)
	n.advertise(setting{"advertise-client-urls", c.AdvertiseClientURLs}, setting{"client-urls", c.ClientURLs})
	n.advertise(setting{"advertise-peer-urls", c.AdvertisePeerURLs}, setting{"peer-urls", c.PeerURLs})
	switch {
	case c.MovedMembers != "":
		n.addPeers("moved-members", otherMembers(c.MovedMembers, c.Name)...)
	case c.Join != "":
		n.addPeers("join", command.SplitList(c.Join)...)
	default:
		n.addPeers("initial-cluster", otherMembers(c.InitialCluster, c.Name)...)
	}
	return n
}

func gatewayNeeds(c *gateway.Config, places config.Places) needs {
	n := needs{checkFiles: c.CheckFiles, tls: &c.Security}
	n.addPort("server.addr", c.Server.Addr)
	for _, e := range c.Options().Etcd {
		n.addPort("etcd.listen", e.Addr)
	}
	n.addSchedulers(c.PD.Endpoints, places)
	return n
}

// otherMembers returns the URLs in a list of name=url, without that of self.
func otherMembers(list, self string) (urls []string) {
	for _, member := range command.SplitList(list) {
		if name, url, _ := strings.Cut(member, "="); name != self {
			urls = append(urls, url)
		}
	}
	return urls
}

// addPort ignores a port that is disabled.
func (n *needs) addPort(key, addr string) {
	if addr != "" {
		n.ports = append(n.ports, setting{key, hostPort(addr)})
	}
}

// advertise adds the public address of a port, which defaults to the one that it listens on.
func (n *needs) advertise(public, listen setting) {
	if public.value == "" {
		public = listen
	}
	if listen.value != "" {
		n.advertised = append(n.advertised, advertised{setting{public.key, hostPort(public.value)}, hostPort(listen.value)})
	}
}

// addSchedulers ignores the default, where another program, such as etcd, may listen.
func (n *needs) addSchedulers(endpoints []string, places config.Places) {
	if key := "pd.endpoints"; places[key] != "" {
		n.addPeers(key, endpoints...)
	}
}

func (n *needs) addPeers(key string, addrs ...string) {
	for _, addr := range addrs {
		if !slices.ContainsFunc(n.peers, func(p setting) bool { return p.value == hostPort(addr) }) {
			n.peers = append(n.peers, setting{key, hostPort(addr)})
		}
	}
}

// hostPort returns the address in a text that is an address or a URL.
func hostPort(text string) string {
	text = strings.TrimSpace(text)
	if _, rest, isURL := strings.Cut(text, "://"); isURL {
		text = rest
	}
	return strings.TrimSuffix(text, "/")
}
