package roundtrips

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/test/bufconn"
)

const roundTrip = 30 * time.Millisecond

// network connects servers and clients in memory. Its addresses are only names.
type network struct {
	ports   sync.Map    // of *bufconn.Listener, by address
	distant atomic.Bool // each write arrives after half a round trip
}

func (n *network) listen(addr string) (net.Listener, error) {
	l := bufconn.Listen(64 << 10)
	n.ports.Store(addr, l)
	return &listener{Listener: l, network: n, addr: net.TCPAddrFromAddrPort(netip.MustParseAddrPort(addr))}, nil
}

func (n *network) dial(ctx context.Context, addr string) (net.Conn, error) {
	l, ok := n.ports.Load(addr)
	if !ok {
		return nil, fmt.Errorf("nobody listens at %s", addr)
	}
	return n.delay(l.(*bufconn.Listener).DialContext(ctx))
}

type listener struct {
	net.Listener
	network *network
	addr    net.Addr
}

func (l *listener) Addr() net.Addr            { return l.addr }
func (l *listener) Accept() (net.Conn, error) { return l.network.delay(l.Listener.Accept()) }

// conn delays its writes without blocking the writer.
type conn struct {
	net.Conn
	network *network
	sent    chan packet
	closed  <-chan struct{}
	stop    func()
}

type packet struct {
	data []byte
	due  time.Time
}

func (n *network) delay(inner net.Conn, err error) (net.Conn, error) {
	if err != nil {
		return nil, err
	}

	life, stop := context.WithCancel(context.Background())
	c := &conn{Conn: inner, network: n, sent: make(chan packet, 4096), closed: life.Done(), stop: stop}
	go c.deliver()
	return c, nil
}

func (c *conn) Write(data []byte) (int, error) {
	p := packet{data: bytes.Clone(data), due: time.Now()}
	if c.network.distant.Load() {
		p.due = p.due.Add(roundTrip / 2)
	}

	select {
	case c.sent <- p:
		return len(data), nil
	case <-c.closed:
		return 0, net.ErrClosed
	}
}

func (c *conn) deliver() {
	for {
		select {
		case p := <-c.sent:
			pass(time.Until(p.due))
			_, _ = c.Conn.Write(p.data) // a read reports that the connection has ended
		case <-c.closed:
			return
		}
	}
}

func (c *conn) Close() error {
	c.stop()
	return c.Conn.Close()
}

// pass lets virtual time pass.
func pass(d time.Duration) { time.Sleep(d) } //sleep: the time is virtual
