package network

import (
	"errors"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

const warnInterval = time.Minute

// process has the connections of all ports of this process: they share its descriptors.
var process = newKeeper(FileLimit, openFiles)

// Listen is net.Listen for TCP. When connections take the descriptors that the process needs for
// files, the longest idle ones are closed; a new connection is always accepted.
func Listen(addr string, log *slog.Logger) (net.Listener, error) {
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return nil, err
	}
	return process.listen(l, log), nil
}

// keeper keeps descriptors free.
type keeper struct {
	limit, open func() int // 0: not known
	began       time.Time
	lowLimit    sync.Once // warns of a low limit

	mu      sync.Mutex
	log     *slog.Logger
	conns   map[*conn]struct{}
	files   int  // as they were counted last
	looking bool // a timer runs for the next count
	warned  time.Time
}

func newKeeper(limit, open func() int) *keeper {
	return &keeper{limit: limit, open: open, began: time.Now(), conns: make(map[*conn]struct{})}
}

func (k *keeper) listen(l net.Listener, log *slog.Logger) net.Listener {
	k.mu.Lock()
	k.log = log
	k.mu.Unlock()
	if limit := k.limit(); limit > 0 && limit < lowLimit {
		k.lowLimit.Do(func() {
			log.Warn("the limit for open files is low: raise it (ulimit -n, LimitNOFILE of systemd)", "limit", limit, "wanted", lowLimit)
		})
	}
	return &listener{l, k}
}

// enter admits a connection, and closes others for it if need be.
func (k *keeper) enter(inner net.Conn) *conn {
	c := &conn{Conn: inner, keeper: k}
	c.note()
	k.mu.Lock()
	k.conns[c] = struct{}{}
	begins := k.state().crowded() && !k.looking
	k.looking = k.looking || begins
	k.mu.Unlock()
	if begins {
		k.look()
	} else {
		k.makeRoom()
	}
	return c
}

// state returns the input of the decision. REQUIRES: mu is held.
func (k *keeper) state() descriptors {
	return descriptors{limit: k.limit(), files: k.files, conns: len(k.conns)}
}

// look counts the open files and makes room. It repeats while there are many connections.
func (k *keeper) look() {
	open := k.open()
	k.mu.Lock()
	k.files = max(0, open-len(k.conns))
	k.looking = k.state().crowded()
	if k.looking {
		time.AfterFunc(k.state().lookInterval(), k.look)
	}
	k.mu.Unlock()
	k.makeRoom()
}

func (k *keeper) makeRoom() {
	k.mu.Lock()
	state := k.state()
	n := state.surplus()
	if n == 0 {
		k.mu.Unlock()
		return
	}
	all := make([]heard, 0, len(k.conns))
	for c := range k.conns {
		all = append(all, heard{c, time.Duration(c.heard.Load()), c.member.Load()})
	}
	silent := longestSilent(all, n)
	for _, h := range silent {
		delete(k.conns, h.conn)
	}
	warn := time.Since(k.warned) > warnInterval
	if warn {
		k.warned = time.Now()
	}
	log := k.log
	k.mu.Unlock()

	for _, h := range silent {
		_ = h.conn.Conn.Close() // the connection is dropped anyway
	}
	if warn {
		log.Warn("idle client connections are closed, to leave descriptors for files: raise the limit for open files (ulimit -n, LimitNOFILE of systemd)",
			"limit", state.limit, "files", state.files, "connections", state.conns)
	}
}

func (k *keeper) forget(c *conn) {
	k.mu.Lock()
	delete(k.conns, c)
	k.mu.Unlock()
}

type listener struct {
	net.Listener
	keeper *keeper
}

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	inner, err := l.Listener.Accept()
	if errors.Is(err, syscall.EMFILE) {
		l.keeper.look() // files have taken the reserve; the caller tries again
	}
	if err != nil {
		return nil, err
	}
	return l.keeper.enter(WithRawCalls(inner)), nil
}

// conn records when it last received data.
type conn struct {
	net.Conn
	keeper *keeper
	heard  atomic.Int64 // time.Duration since the keeper began
	member atomic.Bool
}

// remote is the address of a connection's other end, and leads back to the connection.
type remote struct {
	net.Addr
	conn *conn
}

// KeepMember marks the connection with this remote address as that of a cluster member. Such
// connections are closed after all others.
func KeepMember(a net.Addr) {
	if r, ok := a.(remote); ok {
		r.conn.member.Store(true)
	}
}

// RemoteAddr implements net.Conn.
func (c *conn) RemoteAddr() net.Addr { return remote{c.Conn.RemoteAddr(), c} }

func (c *conn) note() { c.heard.Store(int64(time.Since(c.keeper.began))) }

// Read implements net.Conn.
func (c *conn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 {
		c.note()
	}
	return n, err
}

// Close implements net.Conn.
func (c *conn) Close() error {
	c.keeper.forget(c)
	return c.Conn.Close()
}
