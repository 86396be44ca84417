package client

import (
	"context"
	"sync"
	"time"

	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/pkg/errors"
	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/network"
)

// store holds the connections to one store at one address, each with its stream.
type store struct {
	id     uint64
	addr   string
	client *Client
	lanes  []*lane
}

type lane struct {
	conn  *grpc.ClientConn
	rpc   tikvpb.TikvClient
	watch func(context.Context, watched) // called for each new stream

	mu     sync.Mutex
	stream *stream // nil until first use
}

func dialStore(c *Client, id uint64, addr string) (*store, error) {
	s, o := &store{id: id, addr: addr, client: c}, &c.options
	for range o.Connections {
		conn, err := network.Dial(addr, o.dialOptions()...)
		if err != nil {
			s.close()
			return nil, errors.Wrapf(err, "store %d at %s", id, addr)
		}
		s.lanes = append(s.lanes, &lane{conn: conn, rpc: tikvpb.NewTikvClient(conn), watch: c.watch})
	}
	return s, nil
}

// lane spreads requests over the connections.
func (s *store) lane(ticket uint64) *lane { return s.lanes[ticket%uint64(len(s.lanes))] }

func (s *store) close() {
	for _, l := range s.lanes {
		l.close()
	}
}

// add queues the call on the lane's stream, opening a new stream if necessary.
func (l *lane) add(ctx context.Context, c *call, patience time.Duration, now func() time.Time) *stream {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.stream == nil || !l.stream.add(c) {
		l.stream = openStream(ctx, l.rpc, c, patience, now)
		l.watch(l.stream.ctx, l.stream)
	}
	return l.stream
}

func (l *lane) close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.stream != nil {
		l.stream.fail(ErrClosed)
	}
	_ = l.conn.Close() // closing twice is the only failure
}
