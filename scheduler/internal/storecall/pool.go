package storecall

import (
	"context"
	"errors"
	"sync"

	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/scheduler/cluster"
)

var errTermEnded = errors.New("not leader")

// Options are the inputs of a Pool.
type Options struct {
	Stores func() []*cluster.Store // sorted by id
	Dial   []grpc.DialOption       // with the transport credentials
	Env    env.Env
}

// Pool holds the connections to the stores. It opens each with the first call.
type Pool struct {
	o Options

	mu    sync.Mutex
	links map[uint64]*link // nil after the term
}

// link is a connection to one store. Several calls may share it, so it is closed only when the pool
// has dropped it and the last call has ended.
type link struct {
	addr  string
	conn  *grpc.ClientConn
	users int // the running calls, and the pool
}

// New returns a pool that closes its connections when ctx ends.
func New(ctx context.Context, o Options) *Pool {
	p := &Pool{o: o, links: make(map[uint64]*link)}
	context.AfterFunc(ctx, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		for _, l := range p.links {
			_ = l.conn.Close() // ends the running calls too
		}
		p.links = nil
	})
	return p
}

// addresses returns the stores that can be called, and drops the connections to all other stores
// and to old addresses.
func (p *Pool) addresses() map[uint64]string {
	p.mu.Lock()
	defer p.mu.Unlock()
	addrs := make(map[uint64]string)
	for _, s := range p.o.Stores() {
		if s.Registered() && !s.Removed() {
			addrs[s.Meta.Id] = s.Meta.Address
		}
	}
	for id, l := range p.links {
		if addrs[id] != l.addr {
			p.drop(id, l)
		}
	}
	return addrs
}

// acquire returns the connection to a store. The caller must release it.
func (p *Pool) acquire(id uint64, addr string) (*link, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.links == nil {
		return nil, errTermEnded
	}
	l := p.links[id]
	if l == nil {
		conn, err := network.Dial(addr, p.o.Dial...)
		if err != nil {
			return nil, err
		}
		l = &link{addr: addr, conn: conn, users: 1}
		p.links[id] = l
	}
	l.users++
	return l, nil
}

// release ends a call. If the store did not respond, the next call opens a new connection, so that
// neither gRPC's nor TCP's back-off delays it.
func (p *Pool) release(id uint64, l *link, responded bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !responded {
		p.drop(id, l)
	}
	l.leave()
}

// drop removes l from the pool, if it is still there. REQUIRES: p.mu.
func (p *Pool) drop(id uint64, l *link) {
	if p.links[id] == l {
		delete(p.links, id)
		l.leave()
	}
}

func (l *link) leave() {
	if l.users--; l.users == 0 {
		_ = l.conn.Close() // fails only if it is closed
	}
}
