package storecall

import (
	"context"
	"errors"

	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/phrase"
	"github.com/flotillakv/flotilla/internal/rpc/storeconn"
	"github.com/flotillakv/flotilla/scheduler/cluster"
)

var errTermEnded = errors.New(phrase.NotLeader)

// Options are the inputs of a Pool.
type Options struct {
	Stores func() []*cluster.Store // sorted by id
	Dial   []grpc.DialOption       // with the transport credentials
	Env    env.Env
}

// Pool holds the connections to the stores. It opens each with the first call.
type Pool struct {
	o     Options
	conns *storeconn.Pool
}

// New returns a pool that closes its connections when ctx ends.
func New(ctx context.Context, o Options) *Pool {
	p := &Pool{o: o, conns: storeconn.New(storeconn.Options{Dial: o.Dial})}
	context.AfterFunc(ctx, p.conns.Close)
	return p
}

// addresses returns the stores that can be called, and drops the connections to all other stores
// and to old addresses.
func (p *Pool) addresses() map[uint64]string {
	addrs := make(map[uint64]string)
	for _, s := range p.o.Stores() {
		if s.Registered() && !s.Removed() {
			addrs[s.Meta.Id] = s.Meta.Address
		}
	}

	p.conns.Retain(func(store uint64, addr string) bool { return addrs[store] == addr })
	return addrs
}
