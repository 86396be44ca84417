package connections

import (
	"sync"

	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/pkg/errors"
	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/kv/client/internal/stream"
	"github.com/flotillakv/flotilla/network"
)

// Store holds the connections to one store at one address, each with its stream.
type Store struct {
	Addr  string
	lanes []*lane

	mu     sync.Mutex
	feeds  *grpc.ClientConn // nil until the first watch
	closed bool
}

type lane struct {
	conn *grpc.ClientConn
	stream.Lane
}

// A flow control window is the most that a store can send in a round trip. Only a stream that is not
// read holds its window in memory. Responses to commands are always read, but a watcher may stall.
const (
	connectionWindow = 16 << 20
	watchWindow      = 4 << 20
)

// connect creates a connection. DialOptions can override its windows.
func (p *Pool) connect(addr string, streamWindow int32) (*grpc.ClientConn, error) {
	windows := []grpc.DialOption{
		grpc.WithInitialWindowSize(streamWindow),
		grpc.WithInitialConnWindowSize(connectionWindow),
	}
	return network.Dial(addr, append(windows, p.DialOptions...)...)
}

func (p *Pool) dial(id uint64, addr string) (*Store, error) {
	s := &Store{Addr: addr}
	for range p.Connections {
		conn, err := p.connect(addr, connectionWindow)
		if err != nil {
			s.close(p.ErrClosed)
			return nil, errors.Wrapf(err, "store %d at %s", id, addr)
		}
		s.lanes = append(s.lanes, &lane{conn: conn, Lane: stream.Lane{
			RPC: tikvpb.NewTikvClient(conn), Client: p.Client, Patience: p.Patience, Now: p.Env.Now, Watch: p.watch,
		}})
	}
	return s, nil
}

// Lane spreads requests over the connections.
func (s *Store) Lane(ticket uint64) *stream.Lane { return &s.lanes[ticket%uint64(len(s.lanes))].Lane }

func (s *Store) close(cause error) {
	for _, l := range s.lanes {
		l.Fail(cause)
		_ = l.conn.Close() // closing twice is the only failure
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed = true; s.feeds != nil {
		_ = s.feeds.Close() // as above
	}
}
