package security

import (
	"net"
	"sync"
	"sync/atomic"
)

const (
	recordBytes = 16 << 10 // the most that a record of TLS holds
	batchBytes  = 5 * recordBytes
)

var batches = sync.Pool{New: func() any { return new([batchBytes]byte) }}

// records is a connection below TLS, which moves several records in one system call. crypto/tls makes a
// call for each record, and each call may wake the other end. It holds a buffer only while data flows.
type records struct {
	net.Conn

	// coming is how many bytes the writes in progress above TLS have yet to pass down. Encrypted data
	// is longer, so the last record of a write always ends the wait.
	coming atomic.Int64

	// crypto/tls runs one write and one read at a time.
	out, in   *[batchBytes]byte
	unwritten []byte // in out
	unread    []byte // in in
	flowing   bool   // the last read has filled its buffer
}

// expect announces a write above TLS. REQUIRES: the handshake has ended.
func (r *records) expect(bytes int) {
	if bytes > recordBytes {
		r.coming.Add(int64(bytes))
	}
}

// Write implements net.Conn.
func (r *records) Write(p []byte) (int, error) {
	coming := r.coming.Load()
	if coming == 0 && r.out == nil {
		return r.Conn.Write(p)
	}
	last := r.coming.Add(-min(coming, int64(len(p)))) == 0

	if r.out == nil {
		r.out = batches.Get().(*[batchBytes]byte)
		r.unwritten = r.out[:0]
	}
	r.unwritten = append(r.unwritten, p...)
	if !last && len(r.unwritten)+len(p) <= batchBytes {
		return len(p), nil
	}

	_, err := r.Conn.Write(r.unwritten)
	batches.Put(r.out)
	r.out, r.unwritten = nil, nil
	if err != nil {
		return 0, err
	}
	return len(p), nil
}

// Read implements net.Conn.
func (r *records) Read(p []byte) (n int, err error) {
	if r.in == nil && !r.flowing {
		n, err = r.Conn.Read(p)
		r.flowing = n == len(p) && n >= recordBytes/2
		return n, err
	}

	if r.in == nil {
		r.in = batches.Get().(*[batchBytes]byte)
		n, err = r.Conn.Read(r.in[:]) // a socket returns an error only without data
		r.unread, r.flowing = r.in[:n], n >= recordBytes
	}

	n = copy(p, r.unread)
	if r.unread = r.unread[n:]; len(r.unread) == 0 {
		batches.Put(r.in)
		r.in, r.unread = nil, nil
	}
	return n, err
}

// announcing is a connection above TLS, which tells the one below of its writes.
type announcing struct {
	net.Conn
	below *records
}

// Write implements net.Conn.
func (a announcing) Write(p []byte) (int, error) {
	a.below.expect(len(p))
	return a.Conn.Write(p)
}
