package process

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
)

const (
	maxMembers  = 7
	memberPorts = 3 // for clients, for peers and for status
)

// A Member is one of several schedulers. It advertises the addresses of two junctions, so all
// that members, stores and clients send to it passes a Link. Role.Address bypasses the links.
type Member struct {
	*Role
	clients, peers *junction
	pid            atomic.Int64 // 0 while the member is down
}

// Advertised is the address at which clients and stores reach the member.
func (m *Member) Advertised() string { return m.clients.listener.Addr().String() }

// Kill ends the member's process without warning.
func (m *Member) Kill() error {
	m.pid.Store(0)
	return m.Role.Kill()
}

// Restart starts the member again after its process has ended, with more arguments if any are given.
func (m *Member) Restart(args ...string) error {
	m.Args = append(m.Args, args...)
	err := m.Role.Restart()
	if err == nil {
		m.pid.Store(int64(m.PID()))
	}
	return err
}

// LoseDisk kills the member and deletes its data.
func (m *Member) LoseDisk() error {
	return errors.Join(m.Kill(), os.RemoveAll(filepath.Join(m.Dir, m.Name)))
}

func (m *Member) close() {
	m.clients.close()
	m.peers.close()
}

// CutFromMembers holds all traffic between m and the other members. Clients still reach m.
func (c *Cluster) CutFromMembers(m *Member) {
	c.eachMemberLink(func(from, to *Member, l *Link) {
		if from != nil && (from == m) != (to == m) {
			l.Hold()
		}
	})
}

// CutFromAll holds all traffic between m and members, stores and clients.
func (c *Cluster) CutFromAll(m *Member) {
	c.eachMemberLink(func(from, to *Member, l *Link) {
		if (from == m) != (to == m) {
			l.Hold()
		}
	})
}

// HealMembers ends all cuts. What was sent during them arrives late.
func (c *Cluster) HealMembers() { c.eachMemberLink(func(_, _ *Member, l *Link) { l.Heal() }) }

func (c *Cluster) eachMemberLink(visit func(from, to *Member, l *Link)) {
	for _, to := range c.Members {
		for _, j := range []*junction{to.clients, to.peers} {
			for from, l := range j.links {
				visit(from, to, l)
			}
		}
	}
}

const memberConfig = `name = "%[2]s"
advertise-client-urls = "%[1]s://%[3]s"
peer-urls = "%[1]s://%[4]s"
advertise-peer-urls = "%[1]s://%[5]s"
initial-cluster = "%[6]s"
`

func (c *Cluster) startMembers(o ClusterOptions, offset int) error {
	if o.Schedulers > maxMembers || o.Links {
		return fmt.Errorf("a cluster has up to %d schedulers, and with several it has no links between stores", maxMembers)
	}
	for range o.Schedulers {
		c.Members = append(c.Members, &Member{})
	}
	name := func(i int) string { return fmt.Sprintf("scheduler-%d", i+1) }
	var initial []string
	var err error
	for i, m := range c.Members {
		port := SchedulerPort + offset + i*memberPorts
		m.Role = &Role{Address: Loopback(port), Status: Loopback(port + 2)}
		if err == nil {
			m.clients, err = newJunction(m, m.Address, c.Members)
		}
		if err == nil {
			m.peers, err = newJunction(m, Loopback(port+1), c.Members)
		}
		if err == nil {
			initial = append(initial, fmt.Sprintf("%s=%s://%s", name(i), o.scheme(), m.peers.listener.Addr()))
		}
	}
	if err != nil {
		return err
	}
	c.Scheduler = c.Members[0].Role
	for i, m := range c.Members {
		config := fmt.Sprintf(memberConfig, o.scheme(), name(i), m.Advertised(), m.peers.to, m.peers.listener.Addr(), strings.Join(initial, ",")) +
			fmt.Sprintf(schedulerConfig, o.Dir, name(i), o.scheme(), m.Address, m.Status, o.Replicas)
		if err := c.start(o, name(i), m.Role, "scheduler", config); err != nil {
			return err
		}
		m.pid.Store(int64(m.PID()))
	}
	return nil
}

// A junction is a port that leads to one port of a member, over a separate Link for each member
// that calls. etcd tells all members the same address of a peer, so the junction asks the
// system which process has opened a connection.
type junction struct {
	to       string
	listener net.Listener
	links    map[*Member]*Link // by caller; nil is everyone else
	running  sync.WaitGroup
}

func newJunction(callee *Member, to string, members []*Member) (*junction, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	j := &junction{to: to, listener: listener, links: map[*Member]*Link{nil: newLink(to)}}
	for _, m := range members {
		j.links[m] = newLink(to)
	}
	j.running.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			if l := j.linkOf(conn, callee); l != nil {
				l.carry(conn)
			} else {
				_ = conn.Close() // refused
			}
		}
	})
	return j, nil
}

// linkOf returns the link of a connection's caller, or nil if the caller or the callee is gone.
func (j *junction) linkOf(conn net.Conn, callee *Member) *Link {
	if callee.pid.Load() == 0 {
		return nil
	}
	socket := callerSocket(conn)
	if socket == "" {
		return nil
	}
	for m, l := range j.links {
		if m != nil && holds(m.pid.Load(), socket) {
			return l
		}
	}
	return j.links[nil]
}

func (j *junction) close() {
	if j == nil {
		return
	}
	_ = j.listener.Close() // nothing listens then, which is what we want
	j.running.Wait()
	for _, l := range j.links {
		l.Close()
	}
}
