package process

import (
	"fmt"
	"net"
	"slices"
	"sync"
)

// LinksFrom returns the links that carry the connections which a process opens to r, one for each
// port. nil stands for all processes outside the cluster. Members have such links, and so do stores
// with ClusterOptions.StoreJunctions and all servers with ProductionOptions.Links.
func (r *Role) LinksFrom(from *Role) (links []*Link) {
	for _, j := range r.junctions {
		links = append(links, j.link(from))
	}
	return links
}

// AdvertisedStatus returns the address at which others reach the role's HTTP service.
func (r *Role) AdvertisedStatus() string {
	for _, j := range r.junctions {
		if j.to == r.Status {
			return j.address()
		}
	}
	return r.Status
}

// callers are the processes that a cluster's junctions distinguish.
type callers struct {
	mu    sync.RWMutex
	roles []*Role
}

// start starts a role's process. The lock makes the junctions wait until its id is known.
func (c *callers) start(r *Role, command Command) error {
	c.mu.Lock()
	defer c.mu.Unlock()

	p, err := Start(command)
	if err != nil {
		return err
	}
	r.runsIn(p)
	if !slices.Contains(c.roles, r) {
		c.roles = append(c.roles, r)
	}
	return nil
}

// owner returns the role that has a socket open, or nil. The scheduler stands for all roles of flotilla server.
func (c *callers) owner(socket string) *Role {
	c.mu.RLock()
	defer c.mu.RUnlock()

	for _, r := range c.roles {
		if holds(r.pid.Load(), socket) {
			return r
		}
	}
	return nil
}

// A junction is a port that leads to one port of a process, over a separate Link for each caller.
// All callers are told the same address, so the junction asks the system which process has opened a
// connection.
type junction struct {
	to       string
	listener net.Listener
	running  sync.WaitGroup

	mu    sync.Mutex
	links map[*Role]*Link // by caller; nil is everyone else
}

// addJunction opens a junction in front of one of the callee's addresses.
func (c *Cluster) addJunction(callee *Role, to string) (*junction, error) {
	return c.addJunctionAt("127.0.0.1:0", callee, to)
}

func (c *Cluster) addJunctionAt(address string, callee *Role, to string) (*junction, error) {
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return nil, err
	}

	j := &junction{to: to, listener: listener, links: map[*Role]*Link{}}
	c.junctions = append(c.junctions, j)
	callee.junctions = append(callee.junctions, j)
	j.running.Go(func() { j.accept(callee, &c.callers) })
	return j, nil
}

// addStoreJunctions returns the settings with which the store advertises its junctions.
func (c *Cluster) addStoreJunctions(store *Role) (settings string, err error) {
	service, err := c.addJunction(store, store.Address)
	if err != nil {
		return "", err
	}
	status, err := c.addJunction(store, store.Status)
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("advertise-addr = %q\nadvertise-status-addr = %q\n", service.address(), status.address()), nil
}

func (j *junction) address() string { return j.listener.Addr().String() }

func (j *junction) accept(callee *Role, known *callers) {
	for {
		conn, err := j.listener.Accept()
		if err != nil {
			return
		}

		// Finding the caller is slow on a busy machine, so connections must not queue for it.
		j.running.Go(func() { j.route(conn, callee, known) })
	}
}

func (j *junction) route(conn net.Conn, callee *Role, known *callers) {
	socket := ""
	if callee.pid.Load() != 0 {
		socket = callerSocket(conn)
	}
	if socket == "" {
		_ = conn.Close() // the caller or the callee is gone
		return
	}
	j.link(known.owner(socket)).carry(conn)
}

func (j *junction) link(from *Role) *Link {
	j.mu.Lock()
	defer j.mu.Unlock()

	if j.links[from] == nil {
		j.links[from] = newLink(j.to)
	}
	return j.links[from]
}

func (j *junction) close() {
	_ = j.listener.Close() // nothing listens then, which is what we want
	j.running.Wait()

	j.mu.Lock()
	defer j.mu.Unlock()
	for _, l := range j.links {
		l.Close()
	}
}
