package core

import (
	"context"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/peer"

	"github.com/flotillakv/flotilla/gateway/internal/fair"
	"github.com/flotillakv/flotilla/internal/caller"
	"github.com/flotillakv/flotilla/internal/rpc/linkcheck"
	"github.com/flotillakv/flotilla/security/guard"
)

const (
	// Besides the limit, there is one place in spareRatio for connections that have no share.
	spareRatio  = 8
	leastSpares = 64

	// handshakeGrace is how long a new connection keeps its spare place, however many follow.
	handshakeGrace = 2 * time.Second
)

// Connections divides the connections of all ports among the applications.
//
// A new connection has a spare place until its application is known, which is after the handshake or,
// with a token, at its first request. It then needs a share of that application. Without one, it can
// still serve probes and metrics. Spare places are never lacking for long, because a new connection
// replaces the oldest one that has such a place.
type Connections struct {
	o      ConnectionOptions
	shares *resource
	spares *fair.Pool

	// open maps the local address of a connection to its *connection. The address is a pointer, and
	// the only thing of a connection that both gRPC and net/http pass to their handlers.
	open sync.Map

	anonymousWaiting atomic.Int32 // calls in AwaitSlot
}

// ConnectionOptions configure Connections. All are required.
type ConnectionOptions struct {
	Limit    int
	Reached  func(application, limit string) // as in Options
	Rejected func()                          // called for each connection that is closed because of the limit
}

// NewConnections returns an empty set of connections.
func NewConnections(o ConnectionOptions) *Connections {
	return &Connections{
		o:      o,
		shares: &resource{fair.NewPool(int64(o.Limit)), "connections", linkcheck.LimitConnections, o.Reached},
		spares: fair.NewPool(int64(max(o.Limit/spareRatio, leastSpares))),
	}
}

// ConnectionsWithin returns the limit at which all connections take at most so many descriptors.
func ConnectionsWithin(descriptors int) int {
	return max(descriptors-max(descriptors/(spareRatio+1)+1, leastSpares), 1)
}

// Count returns the number of open connections.
func (cs *Connections) Count() int64 { return cs.shares.Used() + cs.spares.Used() }

// Listen counts the connections of a TCP port.
func (cs *Connections) Listen(l net.Listener) net.Listener {
	open, end := context.WithCancel(context.Background())
	return &countingListener{Listener: l, all: cs, open: open, end: end}
}

type countingListener struct {
	net.Listener
	all  *Connections
	open context.Context
	end  context.CancelFunc
}

func (l *countingListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}

	// Each port has its own share of the spare places, so a flood at one delays no other.
	c := &connection{Conn: conn, all: l.all, local: new(*conn.LocalAddr().(*net.TCPAddr)), identified: make(chan struct{})}
	c.spare = new(l.all.spares.For("the port " + l.Addr().String()))
	if c.spare.Wait(l.open, 1) != nil {
		_ = conn.Close() // nothing was served
		return nil, net.ErrClosed
	}

	l.all.open.Store(c.local, c)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.offerSpare(handshakeGrace)
	return c, nil
}

func (l *countingListener) Close() error {
	l.end()
	return l.Listener.Close()
}

// Identify returns a listener that gives each connection a share of its application, if that is known.
// l must deliver connections of Listen after their handshake. keyspace is that of an etcd port.
//
// With closeSurplus, a connection without a share is closed. A gRPC client would otherwise keep
// sending calls over it, instead of using another gateway.
func (cs *Connections) Identify(l net.Listener, keyspace string, closeSurplus bool) net.Listener {
	return &identifyingListener{l, cs, keyspace, closeSurplus}
}

// Admission returns a function that does the same for one connection, and reports whether it may stay.
// A port calls it before it waits for a client's first request, for which a spare place does not last.
func (cs *Connections) Admission(keyspace string) func(net.Conn) bool {
	return func(conn net.Conn) bool {
		c := cs.find(conn.LocalAddr())
		return c != nil && c.identify(conn, keyspace) == nil
	}
}

// identify claims a share for the application that conn's handshake or port shows.
func (c *connection) identify(conn net.Conn, keyspace string) error {
	var who caller.Identity
	if secure, is := conn.(guard.Secured); is {
		c.secure = true
		if chains := secure.ConnectionState().VerifiedChains; len(chains) > 0 {
			who = caller.Identify(chains[0][0])
		}
	}
	c.keyspace = keyspace
	return c.claim(who)
}

type identifyingListener struct {
	net.Listener
	all          *Connections
	keyspace     string
	closeSurplus bool
}

func (l *identifyingListener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		c := l.all.find(conn.LocalAddr())
		if c != nil { // or it was closed meanwhile
			if c.identify(conn, l.keyspace) == nil || !l.closeSurplus {
				return conn, nil
			}
			c.reject()
		}
		_ = conn.Close() // its layers remember it; TLS cannot block on the closed socket
	}
}

// HasShare reports whether the connection of a call counts toward an application.
func (cs *Connections) HasShare(ctx context.Context) bool {
	c := cs.of(ctx)
	if c == nil {
		return false
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	return c.share != nil
}

// Keep says that the connection of a call must not be closed to make room for another. cs may be nil.
func (cs *Connections) Keep(ctx context.Context) {
	c := cs.of(ctx)
	if c == nil {
		return
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if c.share != nil {
		c.share.Keep()
	}
}

// of returns the connection of a call, or nil if that is closed or was not counted.
func (cs *Connections) of(ctx context.Context) *connection {
	if cs == nil {
		return nil
	}
	if from, is := peer.FromContext(ctx); is {
		return cs.find(from.LocalAddr)
	}
	local, _ := ctx.Value(http.LocalAddrContextKey).(net.Addr)
	return cs.find(local)
}

func (cs *Connections) find(local net.Addr) *connection {
	found, _ := cs.open.Load(local)
	c, _ := found.(*connection)
	return c
}
