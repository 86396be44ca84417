package closedrpc

import (
	"context"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/closedpb"
	"github.com/flotillakv/flotilla/network"
)

// maxResponse admits the full list of two million regions.
const maxResponse = 64 << 20

// redialPause is how long calls fail at once after a store was unreachable.
const redialPause = 100 * time.Millisecond

var errUnreachable = status.Error(codes.Unavailable, "the store was unreachable a moment ago")

// Stores implements closedtime.Stores. It connects to a store at the first call.
type Stores struct {
	ctx     context.Context
	cluster uint64
	resolve func(ctx context.Context, store uint64) (addr string, err error)
	options []grpc.DialOption

	mu    sync.Mutex
	conns map[uint64]*conn     // by store
	lost  map[uint64]time.Time // by store: when its last connection failed
}

// conn is a connection, and the function that cancels its closing at the end of Stores.ctx.
type conn struct {
	*grpc.ClientConn
	release func() bool
	asking  askStreams
}

// NewStores returns the other stores of a cluster. Their connections are closed when ctx ends.
func NewStores(ctx context.Context, cluster uint64, resolve func(context.Context, uint64) (string, error), options []grpc.DialOption) *Stores {
	options = append([]grpc.DialOption{
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxResponse)),
		grpc.WithInitialWindowSize(2 << 20), // fixed windows spare the pings that measure the bandwidth
		grpc.WithInitialConnWindowSize(2 << 20),
	}, options...)
	return &Stores{ctx: ctx, cluster: cluster, resolve: resolve, options: options, conns: map[uint64]*conn{}, lost: map[uint64]time.Time{}}
}

// Pull implements closedtime.Stores.
func (s *Stores) Pull(ctx context.Context, store uint64, req *closedpb.PullRequest) (*closedpb.PullResponse, error) {
	response := new(closedpb.PullResponse)
	req.Target = &closedpb.Target{ClusterId: s.cluster, StoreId: store}
	return response, s.invoke(ctx, store, closedpb.Pull, req, response)
}

// Ask implements closedtime.Stores.
func (s *Stores) Ask(ctx context.Context, store uint64, req *closedpb.AskRequest) (*closedpb.AskResponse, error) {
	response := new(closedpb.AskResponse)
	req.Target = &closedpb.Target{ClusterId: s.cluster, StoreId: store}
	if req.Wait {
		return response, s.invoke(ctx, store, closedpb.Ask, req, response)
	}
	return response, s.invoke(ctx, store, closedpb.AskInTurn, req, response)
}

func (s *Stores) invoke(ctx context.Context, store uint64, method string, req, response any) error {
	c, err := s.connect(ctx, store)
	if err != nil {
		return err
	}
	if method == closedpb.AskInTurn {
		err = c.asking.exchange(ctx, c.ClientConn, req, response)
	} else {
		err = c.Invoke(ctx, method, req, response)
	}
	switch code := status.Code(err); {
	case code == codes.Unavailable, code == codes.FailedPrecondition, code == codes.DeadlineExceeded && method == closedpb.Pull:
		s.drop(store, c) // the store may have another address now
	}
	return err
}

func (s *Stores) connect(ctx context.Context, store uint64) (*conn, error) {
	s.mu.Lock()
	c, lost := s.conns[store], s.lost[store]
	s.mu.Unlock()
	if c != nil {
		return c, nil
	}
	if time.Since(lost) < redialPause {
		return nil, errUnreachable
	}
	addr, err := s.resolve(ctx, store)
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.conns[store] == nil {
		dialed, err := network.Dial(addr, s.options...)
		if err != nil {
			return nil, err
		}
		s.conns[store] = &conn{ClientConn: dialed, release: context.AfterFunc(s.ctx, func() { _ = dialed.Close() })}
	}
	return s.conns[store], nil
}

func (s *Stores) drop(store uint64, c *conn) {
	s.mu.Lock()
	if s.conns[store] == c {
		delete(s.conns, store)
		s.lost[store] = time.Now()
	}
	s.mu.Unlock()
	if c.release() {
		_ = c.Close() // its other calls fail, as they would anyway
	}
}
