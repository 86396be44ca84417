package process

import (
	"crypto/tls"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// A Link is the way from one process to another: a proxy on a port of its own,
// which the caller is told to be the other's address. The answers to a call come
// back over the same link; calls in the other direction have theirs.
type Link struct {
	to       string
	secure   *tls.Config // see NewTLSLink
	listener net.Listener
	running  sync.WaitGroup
	carried  atomic.Uint64
	delay    atomic.Int64 // of each direction, in nanoseconds

	mu     sync.Mutex
	open   chan struct{} // closed while bytes may pass
	broken bool
	conns  map[net.Conn]bool
}

// NewLink is a healthy link to an address.
func NewLink(to string) (*Link, error) { return NewTLSLink(to, nil) }

// NewTLSLink is like NewLink, for callers that have no setting for TLS. They send plaintext, and the
// link is the client of TLS, unless secure is nil.
func NewTLSLink(to string, secure *tls.Config) (*Link, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	l := newLink(to)
	l.listener, l.secure = listener, secure
	l.running.Go(l.accept)
	return l, nil
}

// newLink returns a link without a port; it gets its connections through carry.
func newLink(to string) *Link {
	l := &Link{to: to, open: make(chan struct{}), conns: map[net.Conn]bool{}}
	close(l.open)
	return l
}

// Address is what callers are told.
func (l *Link) Address() string { return l.listener.Addr().String() }

// Carried is how many bytes callers have sent over the link.
func (l *Link) Carried() uint64 { return l.carried.Load() }

// Hold lets nothing pass, and nobody notices: what is sent meanwhile arrives when
// the link is healed, as it does when the network loses packets for a while.
func (l *Link) Hold() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.isOpen() && !l.broken {
		l.open = make(chan struct{})
	}
}

// Break ends all connections and refuses new ones.
func (l *Link) Break() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.broken = true
	for conn := range l.conns {
		_ = conn.Close() // its pumps end
	}
	l.release()
}

// Heal undoes Hold and Break.
func (l *Link) Heal() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.broken = false
	l.release()
}

// Close ends the link permanently.
func (l *Link) Close() {
	if l.listener != nil {
		_ = l.listener.Close() // nothing listens then, which is what we want
	}
	l.Break()
	l.running.Wait()
}

func (l *Link) isOpen() bool {
	select {
	case <-l.open:
		return true
	default:
		return false
	}
}

func (l *Link) release() {
	if !l.isOpen() {
		close(l.open)
	}
}

// pass waits until the link is not held.
func (l *Link) pass() {
	l.mu.Lock()
	open := l.open
	l.mu.Unlock()
	<-open
}

func (l *Link) accept() {
	for {
		conn, err := l.listener.Accept()
		if err != nil {
			return
		}
		l.carry(conn)
	}
}

func (l *Link) carry(conn net.Conn) {
	if l.adopt(conn) {
		l.running.Go(func() { l.serve(conn) })
	}
}

// adopt takes a connection in, or closes it when the link is broken.
func (l *Link) adopt(conn net.Conn) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.broken {
		_ = conn.Close() // refused
		return false
	}
	l.conns[conn] = true
	return true
}

func (l *Link) drop(conn net.Conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	_ = conn.Close() // perhaps for the second time
	delete(l.conns, conn)
}

func (l *Link) serve(caller net.Conn) {
	defer l.drop(caller)
	l.pass()
	callee, err := net.Dial("tcp", l.to)
	if err != nil || !l.adopt(callee) {
		return
	}
	defer l.drop(callee)
	if l.secure != nil {
		callee = tls.Client(callee, l.secure)
	}
	var back sync.WaitGroup
	back.Go(func() { l.pump(caller, callee, new(atomic.Uint64)) })
	l.pump(callee, caller, &l.carried)
	back.Wait()
}

// pump carries bytes one way until either end closes.
func (l *Link) pump(to, from net.Conn, carried *atomic.Uint64) {
	buffer := make([]byte, 64<<10)
	line := delayLine{to: to}
	for {
		n, err := from.Read(buffer)
		if n > 0 {
			l.pass()
			carried.Add(uint64(n)) // before the receiver can see the bytes
			err = errors.Join(err, line.write(buffer[:n], time.Duration(l.delay.Load())))
		}
		if err != nil {
			line.close()
			l.pass()                        // a held link does not deliver the end of a connection either
			_, _ = to.Close(), from.Close() // the other pump ends too
			return
		}
	}
}
