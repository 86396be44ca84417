package process

import (
	"io"
	"net"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestJunctionUsesTheCallersLink(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer listener.Close()

	self, other := &Role{}, &Role{}
	self.pid.Store(int64(os.Getpid()))
	c := &Cluster{callers: callers{roles: []*Role{other, self}}}
	j, err := c.addJunction(self, listener.Addr().String())
	require.NoError(t, err)
	defer j.close()

	deadline := time.Now().Add(time.Minute)
	self.LinksFrom(other)[0].Break()
	self.LinksFrom(nil)[0].Break()
	caller, err := net.Dial("tcp", j.address())
	require.NoError(t, err)
	defer caller.Close()
	require.NoError(t, listener.(*net.TCPListener).SetDeadline(deadline))
	callee, err := listener.Accept()
	require.NoError(t, err)
	defer callee.Close()

	self.LinksFrom(self)[0].Break()
	require.NoError(t, caller.SetDeadline(deadline))
	_, err = caller.Read(make([]byte, 1))
	require.ErrorIs(t, err, io.EOF)
}
