package testcluster

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
)

// network knows both ends of the members' connections, so that it can break them. It carries no
// data itself.
type network struct {
	ports     []*port // by member
	accepting sync.WaitGroup

	mu    sync.Mutex
	up    map[Member]bool
	cut   map[route]bool
	conns map[*conn]struct{}
}

// route is the direction in which a connection was opened.
type route struct{ from, to Member }

// anyone is the origin of an accepted connection. Partitions break connections at the dialing end.
const anyone Member = -1

func newNetwork(members int) (*network, error) {
	n := &network{up: map[Member]bool{anyone: true}, cut: make(map[route]bool), conns: make(map[*conn]struct{})}
	for m := range Member(members) {
		socket, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
		if err != nil {
			n.close()
			return nil, err
		}
		p := &port{network: n, member: m, socket: socket}
		n.ports = append(n.ports, p)
		n.accepting.Go(p.accept)
	}
	return n, nil
}

// dialer returns the function with which a member connects to the others.
func (n *network) dialer(from Member) func(context.Context, string) (net.Conn, error) {
	return func(ctx context.Context, addr string) (net.Conn, error) {
		to := slices.IndexFunc(n.ports, func(p *port) bool { return p.socket.Addr().String() == addr })
		if to < 0 {
			return nil, fmt.Errorf("%s is no member of the test cluster", addr)
		}
		target, err := netip.ParseAddrPort(addr)
		if err != nil {
			return nil, err
		}
		tcp, err := new(net.Dialer).DialTCP(ctx, "tcp", netip.AddrPort{}, target)
		if err != nil {
			return nil, err
		}
		return n.admit(tcp, route{from, Member(to)})
	}
}

// admit registers a new connection, or resets it if its route is not open.
func (n *network) admit(tcp *net.TCPConn, r route) (net.Conn, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.open(r) {
		reset(tcp)
		return nil, fmt.Errorf("the test has cut the connection to %v", r.to)
	}
	c := &conn{TCPConn: tcp, network: n, route: r}
	n.conns[c] = struct{}{}
	return c, nil
}

// open reports whether a route carries connections. REQUIRES: mu is held.
func (n *network) open(r route) bool { return n.up[r.from] && n.up[r.to] && !n.cut[r] }

// reaches reports whether two members can talk to each other.
func (n *network) reaches(from, to Member) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.open(route{from, to})
}

// change runs do under the lock, and then resets the connections whose routes it has closed.
func (n *network) change(do func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	do()
	for c := range n.conns {
		if !n.open(c.route) {
			reset(c.TCPConn)
			delete(n.conns, c)
		}
	}
}

// unplug closes all routes of a member until it listens again.
func (n *network) unplug(m Member) { n.change(func() { n.up[m] = false }) }

func (n *network) partition(side []Member) {
	n.change(func() {
		for other := range Member(len(n.ports)) {
			if slices.Contains(side, other) {
				continue
			}
			for _, m := range side {
				n.cut[route{m, other}], n.cut[route{other, m}] = true, true
			}
		}
	})
}

func (n *network) heal() { n.change(func() { clear(n.cut) }) }

// close breaks all connections and frees the ports.
func (n *network) close() {
	n.change(func() { clear(n.up) })
	for _, p := range n.ports {
		_ = p.socket.Close() // nothing is written to it
	}
	n.accepting.Wait()
}

// reset closes a connection without sending what it has buffered.
func reset(tcp *net.TCPConn) {
	_ = tcp.SetLinger(0) // both fail only if it is closed already
	_ = tcp.Close()
}

// conn is one end of a connection.
type conn struct {
	*net.TCPConn
	network *network
	route   route
}

// Close implements net.Conn.
func (c *conn) Close() error {
	c.network.mu.Lock()
	delete(c.network.conns, c)
	c.network.mu.Unlock()
	return c.TCPConn.Close()
}
