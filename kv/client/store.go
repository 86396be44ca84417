package client

import (
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/pkg/errors"
	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/kv/client/internal/stream"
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
	conn *grpc.ClientConn
	stream.Lane
}

func dialStore(c *Client, id uint64, addr string) (*store, error) {
	s, o := &store{id: id, addr: addr, client: c}, &c.options
	for range o.Connections {
		conn, err := network.Dial(addr, o.dialOptions()...)
		if err != nil {
			s.close()
			return nil, errors.Wrapf(err, "store %d at %s", id, addr)
		}
		s.lanes = append(s.lanes, &lane{conn: conn, Lane: stream.Lane{
			RPC: tikvpb.NewTikvClient(conn), Client: c.ctx, Patience: o.Patience, Now: o.Env.Now, Watch: c.watch,
		}})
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

func (l *lane) close() {
	l.Fail(ErrClosed)
	_ = l.conn.Close() // closing twice is the only failure
}
