package core

import (
	"context"
	"io"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
)

// port has the layers of a gateway's port. wrap stands for TLS and the choice of a protocol.
type port struct {
	net.Listener
	wrap func(net.Conn) net.Conn
}

func (p port) Accept() (net.Conn, error) {
	conn, err := p.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return p.wrap(conn), nil
}

func listen(t *testing.T, limit int, wrap func(net.Conn) net.Conn) (*Connections, net.Listener) {
	cs := NewConnections(ConnectionOptions{Limit: limit, Reached: func(_, _ string) {}, Rejected: func() {}})
	tcp, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)

	l := cs.Identify(port{cs.Listen(tcp), wrap}, "k", true)
	t.Cleanup(func() { _ = l.Close() })
	return cs, l
}

func dial(t *testing.T, l net.Listener) net.Conn {
	client, err := net.Dial("tcp", l.Addr().String())
	require.NoError(t, err)
	require.NoError(t, client.SetDeadline(time.Now().Add(wait.Deadline)))
	t.Cleanup(func() { _ = client.Close() })
	return client
}

func connect(t *testing.T, l net.Listener) (client net.Conn, call context.Context) {
	client = dial(t, l)
	server, err := l.Accept()
	require.NoError(t, err)
	t.Cleanup(func() { _ = server.Close() })
	return client, context.WithValue(t.Context(), http.LocalAddrContextKey, server.LocalAddr())
}

func requireClosed(t *testing.T, client net.Conn) {
	_, err := client.Read(make([]byte, 1))
	require.ErrorIs(t, err, io.EOF)
}

type closeNoting struct {
	net.Conn
	closed chan<- struct{}
}

func (c closeNoting) Close() error {
	c.closed <- struct{}{}
	return c.Conn.Close()
}

// The upper layers remember their connections, and a rejected client comes back for ever.
func TestARejectedConnectionIsClosedInEveryLayer(t *testing.T) {
	closed := make(chan struct{}, 2)
	_, l := listen(t, 1, func(conn net.Conn) net.Conn { return closeNoting{conn, closed} })
	connect(t, l)

	go func() { _, _ = l.Accept() }() // it ends with the listener
	requireClosed(t, dial(t, l))
	wait.Until(t, "the upper layer is closed", func() bool { return len(closed) == 1 })
}

func TestAKeptConnectionIsNotTakenBack(t *testing.T) {
	cs, l := listen(t, 6, func(conn net.Conn) net.Conn { return conn })
	_, link := connect(t, l)
	cs.Keep(link)
	second, _ := connect(t, l)
	for range 3 {
		connect(t, l)
	}

	other := cs.shares.shareFor("other")
	require.True(t, other.Try(2))
	requireClosed(t, second)
}
