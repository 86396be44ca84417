package feedrpc

import (
	"context"
	"net"

	"google.golang.org/grpc/peer"
)

// Listener returns a listener whose connections the service can close. The gRPC server must use it.
func Listener(l net.Listener) net.Listener { return listener{l} }

type listener struct{ net.Listener }

func (l listener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return conn{c}, nil
}

type conn struct{ net.Conn }

func (c conn) LocalAddr() net.Addr { return localAddr{c.Conn.LocalAddr(), c.Conn} }

// localAddr leads back to its connection, of which gRPC shows a handler only the addresses.
type localAddr struct {
	net.Addr
	conn net.Conn
}

// disconnect closes the connection of a call, and returns the client's address.
func disconnect(call context.Context) string {
	from, known := peer.FromContext(call)
	if !known {
		return ""
	}
	if local, is := from.LocalAddr.(localAddr); is {
		_ = local.conn.Close() // it may be closed already
	}
	return from.Addr.String()
}
