package server

import (
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/security"
)

const (
	// knockTimeout bounds the wait for a client's first bytes.
	knockTimeout = 10 * time.Second

	// preface begins every HTTP/2 connection, and so every gRPC one, but no HTTP/1 request.
	preface = "PRI"
)

// portMux splits one port into a gRPC and an HTTP listener: tools expect PD's HTTP API on the
// client port.
type doors struct {
	inner net.Listener // its connections make their TLS handshake themselves
	rpc   *lane
	web   *lane

	mu        sync.Mutex
	undecided map[net.Conn]bool // nil once closed
}

func newDoors(inner net.Listener) *doors {
	return &doors{inner: inner, undecided: make(map[net.Conn]bool), rpc: newLane(inner.Addr()), web: newLane(inner.Addr())}
}

// run accepts until the listener closes.
func (d *doors) run() error {
	defer d.close()
	var deciding sync.WaitGroup
	defer deciding.Wait()
	defer d.close() // unblocks the goroutines in route
	pause := 5 * time.Millisecond
	for {
		conn, err := d.inner.Accept()
		if err != nil {
			if temporary(err) { // no file descriptors, for one
				time.Sleep(pause)
				pause = min(2*pause, time.Second)
				continue
			}
			return err
		}
		pause = 5 * time.Millisecond
		if d.enter(conn) {
			deciding.Go(func() { d.show(conn) })
		}
	}
}

func temporary(err error) bool {
	var t interface{ Temporary() bool }
	return errors.As(err, &t) && t.Temporary()
}

func (d *doors) enter(conn net.Conn) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.undecided == nil {
		_ = conn.Close() // the port is closed
		return false
	}
	d.undecided[conn] = true
	return true
}

// route passes a connection to the listener of its protocol.
func (d *doors) show(conn net.Conn) {
	known, err := d.listen(conn)
	d.mu.Lock()
	delete(d.undecided, conn)
	d.mu.Unlock()
	if err != nil {
		_ = conn.Close() // its protocol is unknown
		return
	}
	if known.rpc {
		d.rpc.hand(known.conn)
		return
	}
	d.web.hand(known.conn)
}

type shown struct {
	conn net.Conn
	rpc  bool
}

// sniff detects the protocol from the first bytes.
func (d *doors) listen(conn net.Conn) (shown, error) {
	if err := conn.SetDeadline(time.Now().Add(knockTimeout)); err != nil {
		return shown{}, err
	}
	head := make([]byte, len(preface))
	if _, err := io.ReadFull(conn, head); err != nil {
		return shown{}, err
	}
	if err := conn.SetDeadline(time.Time{}); err != nil {
		return shown{}, err
	}
	again := &rewound{Conn: conn, head: head}
	if secure, ok := conn.(security.Secured); ok {
		return shown{&secured{again, secure}, string(head) == preface}, nil
	}
	return shown{again, string(head) == preface}, nil
}

// close closes the port and the connections that are not routed yet.
func (d *doors) close() {
	_ = d.inner.Close() // again, perhaps
	d.mu.Lock()
	for conn := range d.undecided {
		_ = conn.Close() // not served yet
	}
	d.undecided = nil
	d.mu.Unlock()
	_ = d.rpc.Close()
	_ = d.web.Close()
}

// lane is the listener of one protocol.
type lane struct {
	addr   net.Addr
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func newLane(addr net.Addr) *lane {
	return &lane{addr: addr, conns: make(chan net.Conn), closed: make(chan struct{})}
}

func (l *lane) hand(conn net.Conn) {
	select {
	case l.conns <- conn:
	case <-l.closed:
		_ = conn.Close() // the port is closed
	}
}

// Accept implements net.Listener.
func (l *lane) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (l *lane) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

// Addr implements net.Listener.
func (l *lane) Addr() net.Addr { return l.addr }

// rewound is a connection whose first bytes are read again.
type rewound struct {
	net.Conn
	head []byte
}

func (r *rewound) Read(p []byte) (int, error) {
	if len(r.head) > 0 {
		n := copy(p, r.head)
		r.head = r.head[n:]
		return n, nil
	}
	return r.Conn.Read(p)
}

// secured exposes the TLS state, for authorization.
type secured struct {
	*rewound
	security.Secured
}

// newWeb answers HTTP on the clients' port, with PD's API and nothing else.
func (s *Server) newWeb() *http.Server {
	api := s.statusHandler()
	return &http.Server{
		ReadHeaderTimeout: knockTimeout, ConnContext: security.ConnContext,
		BaseContext: func(net.Listener) context.Context { return s.ctx },
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if !strings.HasPrefix(r.URL.Path, "/pd/api/") {
				http.NotFound(w, r)
				return
			}
			api.ServeHTTP(w, r)
		}),
	}
}
