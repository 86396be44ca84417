package testcluster

import (
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// port is the address of a member. Its socket stays open while the member is killed: otherwise
// another cluster could take the address.
type port struct {
	network *network
	member  Member
	socket  *net.TCPListener
	current atomic.Pointer[listener] // of the member's last start
}

// acceptPause follows an error of the socket, such as a lack of file descriptors.
const acceptPause = 10 * time.Millisecond

// accept passes connections to the member until the socket is closed.
func (p *port) accept() {
	for {
		tcp, err := p.socket.AcceptTCP()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			time.Sleep(acceptPause)
			continue
		}
		c, err := p.network.admit(tcp, route{anyone, p.member})
		if err != nil {
			continue
		}
		l := p.current.Load()
		select {
		case l.conns <- c:
		case <-l.closed:
			_ = c.Close() // it was never used
		}
	}
}

// listen returns the listener for one start of the member, and opens the member's routes. The
// configured address has no effect.
func (p *port) listen(string) (net.Listener, error) {
	l := &listener{addr: p.socket.Addr(), conns: make(chan net.Conn), closed: make(chan struct{})}
	p.current.Store(l)
	p.network.change(func() { p.network.up[p.member] = true })
	return l, nil
}

// listener is a port as one start of its member sees it.
type listener struct {
	addr    net.Addr
	conns   chan net.Conn
	closed  chan struct{}
	closing sync.Once
}

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (l *listener) Close() error {
	l.closing.Do(func() { close(l.closed) })
	return nil
}

// Addr implements net.Listener.
func (l *listener) Addr() net.Addr { return l.addr }
