package member

import (
	"context"
	"net"
	"time"

	"go.etcd.io/etcd/server/v3/etcdserver/api/rafthttp"

	"github.com/flotillakv/flotilla/network"
)

// timedConn is a connection between members, on which each read and write has etcd's time-out. etcd's
// own type for that hides the socket from [network.WithRawCalls].
type timedConn struct{ net.Conn }

func (c timedConn) Read(p []byte) (int, error) {
	if err := c.SetReadDeadline(time.Now().Add(rafthttp.ConnReadTimeout)); err != nil {
		return 0, err
	}
	return c.Conn.Read(p)
}

func (c timedConn) Write(p []byte) (int, error) {
	if err := c.SetWriteDeadline(time.Now().Add(rafthttp.ConnWriteTimeout)); err != nil {
		return 0, err
	}
	return c.Conn.Write(p)
}

// timedListener accepts connections of the type timedConn.
type timedListener struct{ net.Listener }

func (l timedListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return timedConn{network.WithRawCalls(c)}, nil
}

// dialTimed returns the dial function for Raft's streams.
func dialTimed(timeout time.Duration) func(ctx context.Context, protocol, addr string) (net.Conn, error) {
	return func(ctx context.Context, _, addr string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()

		c, err := network.DialTCP(ctx, addr)
		if err != nil {
			return nil, err
		}
		return timedConn{network.WithRawCalls(c)}, nil
	}
}
