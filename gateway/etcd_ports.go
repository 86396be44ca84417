package gateway

import (
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/flotillakv/flotilla/gateway/internal/etcdapi"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/rpc/linkcheck"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

// ClusterPortOptions configure the ports of etcd's API that a gateway opens because the cluster names
// them. They are on the interface of Options.Addr. All fields are optional.
type ClusterPortOptions struct {
	Offset int // added to each port

	// These are described in EtcdEndpoint.
	Host             string
	ClientURLs       map[string][]string // by keyspace
	ProgressInterval time.Duration
	Limits           EtcdLimits
}

// clusterPorts opens and closes the ports that the catalog names. It leaves out the keyspaces that
// have a port in the gateway's own configuration.
type clusterPorts struct {
	o          Options
	configured map[string]string // the advertised addresses of those keyspaces
	state      atomic.Pointer[scheduler.EtcdState]
	neighbours *neighbours // guarded by mu

	mu     sync.Mutex
	open   map[string]*clusterPort // by keyspace
	closed bool
}

type clusterPort struct {
	etcdapi.Endpoint
	number    int // in the catalog
	accepting sync.WaitGroup
	failed    atomic.Bool
}

func newClusterPorts(o Options, configured map[string]string, n *neighbours) *clusterPorts {
	p := &clusterPorts{o: o, configured: configured, neighbours: n, open: make(map[string]*clusterPort)}
	p.state.Store(&scheduler.EtcdState{Addrs: configured, PortOffset: o.ClusterPorts.Offset})
	return p
}

// follow implements etcdapi.Options.Follow. A port that cannot be opened is reported, and the next
// call tries again.
func (p *clusterPorts) follow(server *etcdapi.Server, c *keyspace.Catalog) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return
	}

	wanted := c.OpenEtcdPorts()
	maps.DeleteFunc(wanted, func(name string, _ int) bool { return p.configured[name] != "" })
	for name, port := range p.open {
		if wanted[name] != port.number || port.failed.Load() {
			port.close()
			server.Remove(name)
			delete(p.open, name)
			p.o.Logger.Info("etcd endpoint stopped", "keyspace", name, "addr", port.Port.Addr().String())
		}
	}

	// The oldest ports come first, so that a gateway at its limit serves the same ones after a restart.
	names := slices.SortedFunc(maps.Keys(wanted), func(a, b string) int { return wanted[a] - wanted[b] })
	failures := make(map[string]string)
	for _, name := range names {
		if p.open[name] != nil {
			continue
		}
		if err := p.add(server, name, wanted[name]); err != nil && len(failures) < maxEtcdEndpoints {
			text := err.Error()
			failures[name] = strings.ToValidUTF8(text[:min(len(text), linkcheck.MaxErrorBytes)], "")
		}
	}
	stopped, undoing := server.StoppedKeyspaces()
	p.publish(failures, stopped, undoing)
}

// add opens one port. REQUIRES: p.mu.
func (p *clusterPorts) add(server *etcdapi.Server, name string, number int) error {
	if len(p.configured)+len(p.open) >= maxEtcdEndpoints {
		return fmt.Errorf("a gateway serves at most %d keyspaces", maxEtcdEndpoints)
	}

	o := p.o.ClusterPorts
	if err := p.neighbours.checkPort(number + o.Offset); err != nil {
		return err
	}

	host, _, _ := net.SplitHostPort(p.o.Addr) // the gateway listens there
	e := EtcdEndpoint{
		Keyspace: name, Addr: net.JoinHostPort(host, strconv.Itoa(number+o.Offset)),
		Host: o.Host, ClientURLs: o.ClientURLs[name], ProgressInterval: o.ProgressInterval, Limits: o.Limits,
	}
	mux, err := listen(p.o, "listen", e.Addr)
	if err != nil {
		return err
	}

	port := &clusterPort{Endpoint: e.on(mux), number: number}
	p.open[name] = port
	server.Add(port.Endpoint)
	port.accepting.Go(func() { port.failed.Store(mux.Run() != nil) })
	p.o.Logger.Info("etcd endpoint started", "keyspace", name, "addr", mux.Addr().String())
	return nil
}

// publish logs new failures, and replaces the state if it has changed. REQUIRES: p.mu.
func (p *clusterPorts) publish(failures map[string]string, stopped, undoing []string) {
	last := p.state.Load()
	for name, text := range failures {
		if text != last.ClusterPorts[name] {
			p.o.Logger.Warn("etcd endpoint cannot open its port, and keeps trying", "keyspace", name, "err", text)
		}
	}

	next := &scheduler.EtcdState{
		Addrs: maps.Clone(p.configured), ClusterPorts: failures, PortOffset: last.PortOffset, Stopped: stopped, Undoing: undoing,
	}
	for name, port := range p.open {
		next.Addrs[name], next.ClusterPorts[name] = port.Advertised, ""
	}

	samePorts := maps.Equal(next.Addrs, last.Addrs) && maps.Equal(next.ClusterPorts, last.ClusterPorts)
	if !samePorts || !slices.Equal(stopped, last.Stopped) || !slices.Equal(undoing, last.Undoing) {
		p.state.Store(next)
	}
}

// addr returns the address of a keyspace's port, or "".
func (p *clusterPorts) addr(name string) string {
	p.mu.Lock()
	defer p.mu.Unlock()

	if port := p.open[name]; port != nil {
		return port.Port.Addr().String()
	}
	return ""
}

// close closes the ports for good. Their connections stay open.
func (p *clusterPorts) close() {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.closed = true
	for _, port := range p.open {
		port.close()
	}
}

func (p *clusterPort) close() {
	p.Port.Close()
	p.accepting.Wait()
}
