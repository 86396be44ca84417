package portmux

import (
	"errors"
	"net"
	"sync"
	"time"
)

// holdTime is how long a connection waits for Resume. That spares the clients of a starting server an
// error. It is then closed, so that a client behind a load balancer can get another server.
const holdTime = 5 * time.Second

var errSuspended = errors.New("the port is suspended")

// Suspend closes the connections of gRPC, and withholds the server's preface from new ones. Clients
// send their calls only to servers from which they have a preface. HTTP is served as before.
// REQUIRES: m comes from NewMixed.
func (m *Mux) Suspend() {
	g := m.gate
	g.mu.Lock()
	defer g.mu.Unlock()

	if g.passed == nil {
		return
	}
	for conn := range g.passed {
		go conn.Close() // TLS may wait for a client that does not read
	}
	g.passed, g.resumed = nil, make(chan struct{})
}

// Resume ends the effect of Suspend. REQUIRES: m comes from NewMixed.
func (m *Mux) Resume() {
	g := m.gate
	g.mu.Lock()
	defer g.mu.Unlock()

	if g.passed == nil {
		g.passed = make(map[net.Conn]bool)
		close(g.resumed)
	}
}

// gate knows the connections that Suspend must close.
type gate struct {
	mu      sync.Mutex
	passed  map[net.Conn]bool // nil while the port is suspended
	resumed chan struct{}     // closed at the end of the last suspension
}

func newGate() *gate { return &gate{passed: make(map[net.Conn]bool)} }

// tryEnter lets a connection pass, or returns a channel that is closed when it can.
func (g *gate) tryEnter(conn net.Conn) (resumed <-chan struct{}) {
	g.mu.Lock()
	defer g.mu.Unlock()

	if g.passed == nil {
		return g.resumed
	}
	g.passed[conn] = true
	return nil
}

// enter waits until a connection has passed, or until holdTime or the port ends.
func (g *gate) enter(conn net.Conn, closed <-chan struct{}) error {
	timeout := time.After(holdTime)
	for {
		resumed := g.tryEnter(conn)
		if resumed == nil {
			return nil
		}

		select {
		case <-resumed:
		case <-timeout:
			return errSuspended
		case <-closed:
			return net.ErrClosed
		}
	}
}

func (g *gate) leave(conn net.Conn) {
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.passed, conn)
}

// gated is a connection that leaves its gate when it is closed.
type gated struct {
	net.Conn
	leave func()
}

func (c *gated) Close() error {
	c.leave()
	return c.Conn.Close()
}
