// Package storeconn holds the connections on which servers call stores.
//
// A store may restart at another address, and another store may take over the old one. The two
// sides of a call handle this together. The store that is called compares the request with its
// [Identity]. The caller drops a connection on which the store is [Unreachable], so the next call
// looks the address up again, and neither gRPC's nor TCP's back-off delays it.
//
// Raft messages and snapshots use no Pool, because each of their streams has its own connection.
package storeconn

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/network"
)

var (
	// ErrClosed is the error of a pool that is closed.
	ErrClosed = status.Error(codes.Canceled, "the connections to the stores are closed")

	// ErrPaused is the error during Options.RedialPause.
	ErrPaused = status.Error(codes.Unavailable, "the store was unreachable a moment ago")
)

// Options configure a Pool.
type Options struct {
	Dial []grpc.DialOption // with the transport credentials

	// Resolve returns the address of a store. Only Acquire needs it.
	Resolve func(ctx context.Context, store uint64) (addr string, err error)

	// RedialPause is how long Acquire fails at once after a caller has dropped the connection to the
	// store. It is for callers that do not pause between their calls.
	RedialPause time.Duration

	Env env.Env // nil: the real one
}

// Pool keeps one connection to each store, from the first call on. It is safe for concurrent use.
type Pool struct {
	o Options

	mu       sync.Mutex
	conns    map[uint64]*Conn     // by store; nil after Close
	redialAt map[uint64]time.Time // by store: the end of RedialPause
	removed  []*Conn              // until unlock
}

// Conn is a connection to one store. Several callers may share it, so it is closed only when it has
// left the pool and the last of them has released it.
type Conn struct {
	*grpc.ClientConn

	pool  *Pool
	store uint64
	addr  string
	users atomic.Int64 // the callers, and the pool
}

// New returns an empty pool. The caller must close it.
func New(o Options) *Pool {
	if o.Env == nil {
		o.Env = env.Real()
	}
	return &Pool{o: o, conns: map[uint64]*Conn{}, redialAt: map[uint64]time.Time{}}
}

// Acquire returns the connection to a store, which the caller must release. It resolves the address
// only if the pool has no connection.
func (p *Pool) Acquire(ctx context.Context, store uint64) (*Conn, error) {
	if c, err := p.acquireExisting(store); c != nil || err != nil {
		return c, err
	}

	// Resolve may wait for the scheduler, so it runs without the lock.
	addr, err := p.o.Resolve(ctx, store)
	if err != nil {
		return nil, err
	}
	return p.AcquireAt(store, addr)
}

// acquireExisting returns neither a connection nor an error if the caller should dial.
func (p *Pool) acquireExisting(store uint64) (*Conn, error) {
	p.mu.Lock()
	defer p.unlock()

	switch c := p.conns[store]; {
	case c != nil:
		c.users.Add(1)
		return c, nil
	case p.conns == nil:
		return nil, ErrClosed
	case p.o.Env.Now().Before(p.redialAt[store]):
		return nil, ErrPaused
	}
	return nil, nil
}

// AcquireAt is like Acquire for a caller that knows the store's address. It replaces a connection
// to another address.
func (p *Pool) AcquireAt(store uint64, addr string) (*Conn, error) {
	p.mu.Lock()
	defer p.unlock()
	if p.conns == nil {
		return nil, ErrClosed
	}

	if old := p.conns[store]; old != nil && old.addr != addr {
		p.remove(old)
	}

	c := p.conns[store]
	if c == nil {
		dialed, err := network.Dial(addr, p.o.Dial...) // does not wait for the store
		if err != nil {
			return nil, err
		}
		c = &Conn{ClientConn: dialed, pool: p, store: store, addr: addr}
		c.users.Store(1)
		p.conns[store] = c
	}

	c.users.Add(1)
	return c, nil
}

// Release ends the caller's use of the connection. With drop, later callers get a new connection,
// while the running calls of others continue. Most callers pass Unreachable(err).
func (c *Conn) Release(drop bool) {
	if drop {
		c.pool.drop(c)
	}
	c.unref()
}

func (p *Pool) drop(c *Conn) {
	p.mu.Lock()
	defer p.unlock()
	if p.conns[c.store] != c {
		return // the store may have a newer connection, which has not failed
	}

	p.remove(c)
	if p.o.RedialPause > 0 {
		p.redialAt[c.store] = p.o.Env.Now().Add(p.o.RedialPause)
	}
}

// Unreachable reports whether a call has failed without a response from the store that it was meant
// for. FailedPrecondition comes from another store at that address: see Identity.
func Unreachable(err error) bool {
	code := status.Code(err)
	return code == codes.Unavailable || code == codes.DeadlineExceeded || code == codes.FailedPrecondition
}

// Retain drops the connections for which keep returns false. keep must not use the pool.
func (p *Pool) Retain(keep func(store uint64, addr string) bool) {
	p.mu.Lock()
	defer p.unlock()

	for _, c := range p.conns {
		if !keep(c.store, c.addr) {
			p.remove(c)
		}
	}
}

// Close closes the connections in the pool, which ends their running calls.
func (p *Pool) Close() {
	p.mu.Lock()
	defer p.unlock()

	for _, c := range p.conns {
		_ = c.Close() // fails only if it is closed
	}
	p.conns = nil
}

// unlock releases p.mu, and then the pool's share of the connections that it has removed meanwhile.
func (p *Pool) unlock() {
	removed := p.removed
	p.removed = nil
	p.mu.Unlock()

	for _, c := range removed {
		c.unref()
	}
}

// REQUIRES: p.mu, and c is in the pool.
func (p *Pool) remove(c *Conn) {
	delete(p.conns, c.store)
	p.removed = append(p.removed, c)
}

// unref closes the connection after its last user. The caller must not hold the pool's lock: gRPC
// may wait for seconds for a store that does not read, which must not delay the calls of others.
func (c *Conn) unref() {
	if c.users.Add(-1) == 0 {
		_ = c.Close() // fails only if it is closed
	}
}

// ForChecks is the dial option of connections that carry only small checks. With an adaptive window,
// gRPC would send a ping for each response.
var ForChecks = grpc.WithStaticStreamWindowSize(64 << 10)
