package grpcapi

import (
	"net"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
)

type oneConn struct {
	net.Listener
	conn net.Conn
}

func (l oneConn) Accept() (net.Conn, error) { return l.conn, nil }

func TestCallsThroughNetHTTPShareTheLimitOfTheirConnection(t *testing.T) {
	raw, _ := net.Pipe()
	conn, err := concealing{oneConn{conn: raw}}.Accept()
	require.NoError(t, err)

	begun := 0
	o := &MixedOptions{Stall: time.Minute, Handler: func(_ any, stream grpc.ServerStream) error {
		if _, ok := ConnectionOf(stream.Context()).BeginStrangerCall(); ok {
			begun++
		}
		return nil
	}}
	for range maxStrangerCalls + 1 {
		serveCall(httptest.NewRecorder(), httptest.NewRequest("POST", "/service/Method", nil), conn.(*concealed), o)
	}
	assert.Equal(t, maxStrangerCalls, begun)
}
