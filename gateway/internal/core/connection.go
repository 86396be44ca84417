package core

import (
	"net"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/gateway/internal/fair"
	"github.com/flotillakv/flotilla/internal/caller"
)

// unknownCallers stands for the application of those who have not logged in. No user or keyspace can
// have this name.
const unknownCallers = "(unknown)"

// connection is a client's connection, below TLS.
type connection struct {
	net.Conn
	all   *Connections
	local *net.TCPAddr

	// These are set before the first request is read.
	keyspace string // of an etcd port
	secure   bool

	identified chan struct{} // closed when the connection gets a share

	mu      sync.Mutex
	spare   *fair.Hold
	share   *share // nil while it has only the spare place
	surplus bool   // its application has had no share for it
	closed  bool
}

// applicationOf returns whose shares a caller uses. That is its user or, without TLS, the keyspace of
// the port. c may be nil.
func (c *connection) applicationOf(who caller.Identity) string {
	switch {
	case who != caller.Identity{} || c == nil:
		return who.User()
	case c.secure:
		return unknownCallers
	}
	return c.keyspace
}

// claim gives the connection a share of the caller's application, unless it has one. A proxy may use
// one connection for several applications, and the first one then counts it. c may be nil.
func (c *connection) claim(who caller.Identity) error {
	application := c.applicationOf(who)
	if c == nil || application == unknownCallers {
		return nil
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if c.share != nil || c.closed {
		return nil
	}

	s := new(c.all.shares.shareFor(application))
	if err := s.take(); err != nil {
		c.becomeSurplus(application)
		return err
	}

	c.spare.Release()
	c.share = s
	close(c.identified)
	s.offer(0, c.revoke)
	return nil
}

// becomeSurplus moves the connection to a spare place of its application, which is taken back without
// grace. So those who leak connections do not delay the handshakes of others. REQUIRES: c.mu.
func (c *connection) becomeSurplus(application string) {
	if c.surplus {
		return
	}
	c.surplus = true

	if spare := new(c.all.spares.For(application)); spare.Try(1) {
		c.spare.Release()
		c.spare = spare
		c.offerSpare(0)
	}
}

// offerSpare lets a newer connection take the spare place. REQUIRES: c.mu.
func (c *connection) offerSpare(grace time.Duration) {
	c.spare.Offer(grace, c.revoke)
	c.spare.MarkStalled()
}

// revoke is called for the sake of another connection, whose mutex may be held. It must therefore not
// wait for that of c.
func (c *connection) revoke() { go c.reject() }

func (c *connection) reject() {
	c.all.o.Rejected()
	c.disconnect()
}

// disconnect ends all calls of the connection. c may be nil.
func (c *connection) disconnect() {
	if c != nil {
		_ = c.Close() // it may be closed already
	}
}

func (c *connection) LocalAddr() net.Addr { return c.local }

func (c *connection) Close() error {
	err := c.Conn.Close()
	c.all.open.Delete(c.local)

	c.mu.Lock()
	defer c.mu.Unlock()

	c.closed = true
	c.spare.Release()
	if c.share != nil {
		c.share.Release()
	}
	return err
}
