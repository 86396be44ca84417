package portmux

import (
	"io"
	"net"
	"sync"
	"time"

	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/internal/rpc/backoff"
	"github.com/flotillakv/flotilla/security/guard"
)

const (
	// SniffTimeout bounds the wait for a client's first bytes.
	SniffTimeout = 10 * time.Second

	// preface begins every HTTP/2 connection, and so every gRPC one, but no HTTP/1 request.
	preface = "PRI"
)

// Mux splits one port into a gRPC and an HTTP listener.
type Mux struct {
	inner net.Listener // its connections make their TLS handshake themselves
	rpc   *subListener
	web   *subListener
	gate  *gate               // nil unless the Mux comes from NewMixed
	admit func(net.Conn) bool // may be nil

	mu        sync.Mutex
	undecided map[net.Conn]bool // nil once closed
}

// New returns a Mux for a port. Connections wait until Run is called.
func New(inner net.Listener) *Mux {
	return &Mux{inner: inner, undecided: make(map[net.Conn]bool), rpc: newSubListener(inner.Addr()), web: newSubListener(inner.Addr())}
}

// NewMixed returns a Mux that can be suspended, and whose HTTP server also speaks HTTP/2 and gRPC.
// Its listener of gRPC gets only the connections that are expected to carry nothing else.
func NewMixed(inner net.Listener) *Mux {
	m := New(inner)
	m.gate = newGate()
	return m
}

// Addr returns the port's address.
func (m *Mux) Addr() net.Addr { return m.inner.Addr() }

// RPC returns the listener of gRPC connections.
func (m *Mux) RPC() net.Listener { return m.rpc }

// Web returns the listener of HTTP connections.
func (m *Mux) Web() net.Listener { return m.web }

// Run accepts until the listener closes.
func (m *Mux) Run() error {
	defer m.Close()
	var deciding sync.WaitGroup
	defer deciding.Wait()
	defer m.Close() // unblocks the goroutines in route
	pause := backoff.Backoff{First: 5 * time.Millisecond, Max: time.Second}
	for {
		conn, err := m.inner.Accept()
		if err != nil {
			if temporary(err) { // no file descriptors, for one
				time.Sleep(pause.Next())
				continue
			}
			return err
		}
		pause.Reset()
		if m.enter(conn) {
			deciding.Go(func() { m.route(conn) })
		}
	}
}

func temporary(err error) bool {
	var t interface{ Temporary() bool }
	return errors.As(err, &t) && t.Temporary()
}

func (m *Mux) enter(conn net.Conn) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.undecided == nil {
		_ = conn.Close() // the port is closed
		return false
	}
	m.undecided[conn] = true
	return true
}

// route passes a connection to the listener of its protocol.
func (m *Mux) route(conn net.Conn) {
	known, err := m.sniff(conn)
	m.mu.Lock()
	delete(m.undecided, conn)
	m.mu.Unlock()
	if err != nil {
		_ = conn.Close() // its protocol is unknown
		return
	}
	if known.conn.SetDeadline(time.Time{}) != nil {
		_ = known.conn.Close() // it is broken
		return
	}
	if known.rpc {
		m.rpc.deliver(known.conn)
		return
	}
	m.web.deliver(known.conn)
}

type sniffed struct {
	conn net.Conn
	rpc  bool
}

// sniff detects the protocol from the first bytes.
func (m *Mux) sniff(conn net.Conn) (sniffed, error) {
	if err := conn.SetDeadline(time.Now().Add(SniffTimeout)); err != nil {
		return sniffed{}, err
	}
	head := make([]byte, len(preface))
	if _, err := io.ReadFull(conn, head); err != nil {
		return sniffed{}, err
	}

	known := sniffed{&rewound{Conn: conn, head: head}, string(head) == preface}
	if known.rpc && m.gate != nil {
		var err error
		if known, err = m.sniffHTTP2(conn, head); err != nil {
			return sniffed{}, err
		}
	}

	if secure, ok := conn.(guard.Secured); ok {
		known.conn = &secured{known.conn, secure}
	}
	return known, nil
}

// Close closes the port and the connections that are not routed yet.
func (m *Mux) Close() {
	_ = m.inner.Close() // again, perhaps
	m.mu.Lock()
	for conn := range m.undecided {
		_ = conn.Close() // not served yet
	}
	m.undecided = nil
	m.mu.Unlock()
	_ = m.rpc.Close()
	_ = m.web.Close()
}

// subListener is the listener of one protocol.
type subListener struct {
	addr   net.Addr
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func newSubListener(addr net.Addr) *subListener {
	return &subListener{addr: addr, conns: make(chan net.Conn), closed: make(chan struct{})}
}

func (l *subListener) deliver(conn net.Conn) {
	select {
	case l.conns <- conn:
	case <-l.closed:
		_ = conn.Close() // the port is closed
	}
}

// Accept implements net.Listener.
func (l *subListener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (l *subListener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

// Addr implements net.Listener.
func (l *subListener) Addr() net.Addr { return l.addr }

// rewound is a connection whose first bytes are read again.
type rewound struct {
	net.Conn
	head []byte
}

func (r *rewound) Read(p []byte) (int, error) {
	if len(r.head) > 0 {
		n := copy(p, r.head)
		r.head = r.head[n:]
		if len(r.head) == 0 {
			r.head = nil // the connection may last for weeks
		}
		return n, nil
	}
	return r.Conn.Read(p)
}

// secured exposes the TLS state, for authorization.
type secured struct {
	net.Conn
	guard.Secured
}
