//go:build !race

package network

import (
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"unsafe"
)

// maxRawBytes bounds the time for which a system call keeps its processor.
const maxRawBytes = 256 << 10

// WithRawCalls returns a connection that reads and writes without notifying Go's scheduler. Package net
// treats each call as one that may block, which wakes the runtime's monitor thread. That takes about a
// tenth of a server's CPU while requests come one at a time. The calls never block on a socket of
// package net.
func WithRawCalls(c net.Conn) net.Conn {
	tcp, is := c.(*net.TCPConn)
	if !is {
		return c
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return c
	}

	r := &rawCalls{Conn: c, reads: rawCall{op: "read", wait: raw.Read}, writes: rawCall{op: "write", wait: raw.Write}}
	r.reads.attempt, r.writes.attempt = r.reads.read, r.writes.write
	return r
}

type rawCalls struct {
	net.Conn
	reads, writes rawCall
}

// rawCall is one direction of a connection. Its fields spare each call the allocation of a closure.
type rawCall struct {
	op      string
	wait    func(attempt func(fd uintptr) (done bool)) error
	attempt func(fd uintptr) (done bool)

	mu    sync.Mutex
	p     []byte
	n     int
	errno syscall.Errno
}

func (r *rawCalls) Write(p []byte) (int, error) { return r.writes.run(r, p) }

func (r *rawCalls) Read(p []byte) (int, error) {
	n, err := r.reads.run(r, p)
	if n == 0 && err == nil && len(p) > 0 {
		err = io.EOF
	}
	return n, err
}

// run returns the same errors as package net.
func (c *rawCall) run(conn net.Conn, p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.p, c.n = p, 0
	err := c.wait(c.attempt)
	c.p = nil

	switch {
	case err != nil:
		err = errors.Unwrap(err)
	case c.errno != 0:
		err = os.NewSyscallError(c.op, c.errno)
	default:
		return c.n, nil
	}
	return c.n, &net.OpError{Op: c.op, Net: "tcp", Source: conn.LocalAddr(), Addr: conn.RemoteAddr(), Err: err}
}

func (c *rawCall) read(fd uintptr) (done bool) {
	for c.call(syscall.SYS_READ, fd); c.errno == syscall.EINTR; {
		c.call(syscall.SYS_READ, fd)
	}
	return c.errno != syscall.EAGAIN
}

func (c *rawCall) write(fd uintptr) (done bool) {
	for c.errno = 0; c.n < len(c.p) && (c.errno == 0 || c.errno == syscall.EINTR); {
		c.call(syscall.SYS_WRITE, fd)
	}
	return c.errno != syscall.EAGAIN
}

func (c *rawCall) call(number, fd uintptr) {
	rest := c.p[c.n:]
	n, _, errno := syscall.RawSyscall(number, fd, uintptr(unsafe.Pointer(&rest[0])), uintptr(min(len(rest), maxRawBytes)))
	if c.errno = errno; errno == 0 {
		c.n += int(n)
	}
}
