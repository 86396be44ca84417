package process

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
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
}

// Advertised is the address at which clients and stores reach the member.
func (m *Member) Advertised() string {
	if m.clients == nil { // in a Production without links
		return m.Address
	}
	return m.clients.address()
}

// Kill ends the member's process without warning.
func (m *Member) Kill() error {
	m.pid.Store(0)
	return m.Role.Kill()
}

// Restart starts the member again after its process has ended, with more arguments if any are given.
func (m *Member) Restart(args ...string) error {
	m.Args = append(m.Args, args...)
	return m.Role.Restart()
}

// LoseDisk kills the member and deletes its data.
func (m *Member) LoseDisk() error {
	return errors.Join(m.Kill(), os.RemoveAll(filepath.Join(m.Dir, m.Name)))
}

// ClientLink returns the link that carries a process's connections to the member's client port.
func (m *Member) ClientLink(from *Role) *Link { return m.clients.link(from) }

// PeerLink returns the link that carries a process's connections to the member's peer port.
func (m *Member) PeerLink(from *Role) *Link { return m.peers.link(from) }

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

// eachMemberLink visits the links to all members. from is nil if the caller is not a member.
func (c *Cluster) eachMemberLink(visit func(from, to *Member, l *Link)) {
	members := map[*Role]*Member{}
	for _, m := range c.Members {
		members[m.Role] = m
	}

	for _, to := range c.Members {
		for _, from := range append(c.Roles(), nil) {
			for _, l := range to.LinksFrom(from) {
				visit(members[from], to, l)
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
		m.Role = &Role{Address: Loopback(port), Status: Loopback(port + 2), zone: o.zone(i)}
		if err == nil {
			m.clients, err = c.addJunction(m.Role, m.Address)
		}
		if err == nil {
			m.peers, err = c.addJunction(m.Role, Loopback(port+1))
		}
		if err == nil {
			initial = append(initial, fmt.Sprintf("%s=%s://%s", name(i), o.scheme(), m.peers.address()))
		}
	}
	if err != nil {
		return err
	}
	c.Scheduler = c.Members[0].Role
	for i, m := range c.Members {
		config := fmt.Sprintf(memberConfig, o.scheme(), name(i), m.Advertised(), m.peers.to, m.peers.address(), strings.Join(initial, ",")) +
			m.zoneSetting("zone = %q\n") +
			fmt.Sprintf(schedulerConfig, o.Dir, name(i), o.scheme(), m.Address, m.Status, o.Replicas)
		if err := c.start(o, name(i), m.Role, "scheduler", config); err != nil {
			return err
		}
	}
	return nil
}
